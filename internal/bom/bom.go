// Package bom reads texts that may begin with a byte order mark, as Windows tools write them.
package bom

import (
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const markOfUTF8 = "\ufeff"

// Decode returns a text without its byte order mark, and as UTF-8 if the mark is that of UTF-16. Only UTF-16 is copied.
// Invalid UTF-8 stays invalid, so that callers can refuse it.
func Decode[T string | []byte](text T) T {
	head := string(text[:min(len(text), len(markOfUTF8))])
	if head == markOfUTF8 {
		return text[len(markOfUTF8):]
	}
	if head < "\xfe" || len(text)%2 != 0 { // not UTF-16
		return text
	}
	decoded, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), []byte(text))
	if err != nil {
		return text
	}
	return T(decoded)
}
