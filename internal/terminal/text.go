// Package terminal prints text that others have written, such as the names of spans, so that it cannot control the
// terminal or reorder a line. It also knows how wide the terminal is, and whether it shows colours.
package terminal

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/width"
)

// colourCode matches the sequences with which loggers colour their messages.
var colourCode = regexp.MustCompile(`\x1b\[[0-9;:]*m`)

// Safe returns text as one line without control characters. White space becomes spaces, colours are dropped, and
// anything else that is not visible becomes U+FFFD.
func Safe(text string) string {
	if strings.Contains(text, "\x1b") {
		text = colourCode.ReplaceAllString(text, "")
	}
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.IsSpace(r):
			return ' '
		case isHarmless(r):
			return r
		}
		return utf8.RuneError
	}, text)
}

// isHarmless includes the joiners, which emoji and several scripts need.
func isHarmless(r rune) bool { return unicode.IsGraphic(r) || unicode.Is(unicode.Join_Control, r) }

// Width returns the number of columns that a safe text takes.
func Width(text string) (columns int) {
	for _, r := range text {
		columns += runeWidth(r)
	}
	return columns
}

func runeWidth(r rune) int {
	if r < utf8.RuneSelf {
		return 1
	}
	if unicode.In(r, unicode.Mn, unicode.Me, unicode.Cf) {
		return 0
	}
	kind := width.LookupRune(r).Kind()
	if kind == width.EastAsianWide || kind == width.EastAsianFullwidth {
		return 2
	}
	return 1
}

// Cut shortens a safe text to some columns, and ends it with an ellipsis if it was longer.
func Cut(text string, columns int) string {
	if Width(text) <= columns {
		return text
	}
	for i, r := range text {
		columns -= runeWidth(r)
		if columns < 1 {
			return text[:i] + "…"
		}
	}
	return text
}

// JSON returns a writer that escapes the characters which JSON allows in strings, but which Safe would replace. The
// values stay the same. Each write must hold whole characters, as those of a json.Encoder do.
func JSON(w io.Writer) io.Writer { return jsonWriter{w} }

type jsonWriter struct{ to io.Writer }

func (w jsonWriter) Write(b []byte) (int, error) {
	out := make([]byte, 0, len(b))
	for _, r := range string(b) {
		if r < unicode.MaxASCII || isHarmless(r) {
			out = utf8.AppendRune(out, r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			out = fmt.Appendf(out, `\u%04x`, unit)
		}
	}
	_, err := w.to.Write(out)
	if err != nil {
		return 0, err
	}
	return len(b), nil
}
