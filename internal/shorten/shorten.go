// Package shorten cuts texts that are too long, and never within a character. Some results are stored or hashed, so they
// must not change.
package shorten

import "strings"

// Prefix returns the valid UTF-8 in the first n bytes of a text.
func Prefix(text string, n int) string { return strings.ToValidUTF8(text[:min(len(text), n)], "") }

// Bytes returns a text of at most n bytes as it is. Of a longer one it returns the Prefix and an ellipsis.
func Bytes(text string, n int) string {
	if len(text) <= n {
		return text
	}
	return Prefix(text, n) + "…"
}

// Runes is Bytes for a limit in characters.
func Runes(text string, n int) string {
	for end := range text {
		if n == 0 {
			return Bytes(text, end)
		}
		n--
	}
	return text
}
