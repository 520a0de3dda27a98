// Package validtext relates text that is not valid UTF-8 to what clients see of it.
//
// Spans keep their bytes. An answer has U+FFFD in their place, for each invalid byte or for each run of them, depending on
// its encoder. A client that sends such a text back must find the span, so in a query a run of U+FFFD stands for any run
// of U+FFFD and invalid bytes.
package validtext

import (
	"bytes"
	"regexp"
	"strings"
	"unicode/utf8"
)

const replacement = string(utf8.RuneError)

// JSON repairs the output of an encoder that copies the bytes of strings. It returns b if that is valid.
func JSON(b []byte) []byte {
	if utf8.Valid(b) {
		return b
	}
	return bytes.ToValidUTF8(b, []byte(replacement))
}

// MayBeRepaired reports whether the text of a query may stand for other bytes than its own.
func MayBeRepaired(asked string) bool { return strings.Contains(asked, replacement) }

// Matches reports whether the text of a query stands for a stored text.
func Matches(asked, stored string) bool {
	return asked == stored || MayBeRepaired(asked) && Collapse(asked) == Collapse(stored)
}

// Collapse replaces each run of U+FFFD and invalid bytes by one U+FFFD.
func Collapse(s string) string {
	wasInvalid := false
	return strings.Map(func(r rune) rune {
		isRepeat := wasInvalid && r == utf8.RuneError
		wasInvalid = r == utf8.RuneError
		if isRepeat {
			return -1
		}
		return r
	}, s)
}

// Regexp repairs a regular expression that quotes a stored text, so that it compiles and matches that text.
func Regexp(pattern string) string { return strings.Map(func(r rune) rune { return r }, pattern) }

// Pattern returns a regular expression for the texts that Matches accepts, if MayBeRepaired holds. Package regexp reads
// an invalid byte as U+FFFD.
func Pattern(asked string) string {
	return strings.ReplaceAll(regexp.QuoteMeta(Collapse(asked)), replacement, replacement+"+")
}
