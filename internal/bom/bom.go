// Package bom reads texts that may begin with a byte order mark, as Windows tools write them.
package bom

import (
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode returns a text without its byte order mark, and as UTF-8 if the mark is that of UTF-16. Input without a mark is
// returned as it is, and is not copied. Invalid UTF-8 stays invalid, so that callers can refuse it.
func Decode[T string | []byte](text T) T {
	if len(text) == 0 || text[0] < 0xef { // no mark begins so
		return text
	}
	if text[0] != 0xef && len(text)%2 != 0 { // not UTF-16, whatever it begins with
		return text
	}
	decoded, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), []byte(text))
	if err != nil {
		return text
	}
	return T(decoded)
}
