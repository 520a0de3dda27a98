// Package attrname reads the names of attributes as TraceQL writes them. TraceQL's parser and the settings that hide
// attributes share it, so that a name means the same in both.
package attrname

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// EndsKey reports whether a key ends before a character, unless that is in quotes.
func EndsKey(c rune) bool { return unicode.IsSpace(c) || strings.ContainsRune("{}()=~!<>&|^,", c) }

// ScanKey reads the key with which a text begins, and returns where it ends, or else where the mistake is. Parts of a
// key can be in double quotes.
func ScanKey(text string) (key string, at int, err error) {
	var out strings.Builder
	for at < len(text) {
		c, size := utf8.DecodeRuneInString(text[at:])
		switch {
		case EndsKey(c):
			return out.String(), at, nil
		case c != '"':
			out.WriteRune(c)
			at += size
		default:
			if at, err = scanQuoted(&out, text, at); err != nil {
				return "", at, err
			}
		}
	}
	return out.String(), at, nil
}

func scanQuoted(out *strings.Builder, text string, begin int) (at int, err error) {
	for i := begin + 1; i < len(text); i++ {
		switch text[i] {
		case '"':
			return i + 1, nil
		case '\\':
			i++
			if i == len(text) || text[i] != '"' && text[i] != '\\' {
				return i - 1, errors.New("in the name of an attribute only `\\\"` and `\\\\` are escapes")
			}
		}
		out.WriteByte(text[i])
	}
	return begin, errors.New("the quoted name is not closed: add `\"`")
}

// Scopes are the words before a key. The empty one stands for all.
var Scopes = []string{"", "span", "resource", "event", "link", "instrumentation"}

var (
	quotedPart = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)
	// foreignSyntax matches what a query takes for a part of a key, but people write for a list, a pattern or quotes.
	foreignSyntax = regexp.MustCompile(`[;'\x60‘’“”„?+\[\]\\\p{Cf}]|^\.|\.\.|[.:$]$`)
)

// Parse reads one whole name, such as span.http.route or ."card number", for a setting that hides an attribute. There a
// misread name would do nothing, and nobody would notice. So a key needs quotes if it looks like another syntax.
func Parse(text string) (scope, key string, err error) {
	scope, written, hasDot := strings.Cut(strings.TrimRightFunc(text, unicode.IsSpace), ".")
	key, end, err := ScanKey(written)
	switch {
	case strings.TrimSpace(scope) != scope:
		return "", "", errors.New("has a space before the key")
	case !hasDot || !slices.Contains(Scopes, scope):
		return "", "", errors.New("does not begin with a scope in lower case or with a dot, and built-in fields cannot be hidden")
	case err != nil:
		return "", "", err
	case end < len(written):
		return "", "", errors.New(`is more than one name; a key with spaces or signs needs quotes, as in span."card number"`)
	case key == "":
		return "", "", errors.New("has no key")
	}
	if sign := foreignSyntax.FindString(quotedPart.ReplaceAllString(written, "x")); sign != "" {
		return "", "", fmt.Errorf(`%+q would be a part of the key; if it is, put the key in double quotes, as in span."card number"`, sign)
	}
	return scope, key, nil
}

// Format returns the name of a key in a scope, with quotes if Parse needs them.
func Format(scope, key string) string {
	plain := scope + "." + key
	if _, read, err := Parse(plain); err == nil && read == key {
		return plain
	}
	return scope + `."` + strings.NewReplacer(`"`, `\"`, `\`, `\\`).Replace(key) + `"`
}
