package configfile

import (
	"bytes"
	"fmt"
	"regexp"
	"sort"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/internal/bom"
)

// toUTF8 returns a file as UTF-8 without a byte order mark, with \n as its line end.
func toUTF8(file []byte) ([]byte, *Error) {
	file = bom.Decode(file)
	file = bytes.ReplaceAll(bytes.ReplaceAll(file, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
	n := 0
	for line := range bytes.Lines(file) {
		n++
		if !utf8.Valid(line) || bytes.IndexByte(line, 0) >= 0 {
			return nil, explained(n, "the text is not UTF-8; save the file as UTF-8")
		}
	}
	return file, nil
}

// oddSpaces is a character class: what looks like a space, or like nothing, but is an ordinary
// character to YAML and JSON. Web pages, chat programs and word processors insert these.
const oddSpaces = `[\x{a0}\x{2000}-\x{200b}\x{202f}\x{205f}\x{2060}\x{3000}\x{feff}]`

var (
	oddSpace = regexp.MustCompile(oddSpaces)
	// misplacedSpace matches an unquoted value in which an odd space stands for indentation, or
	// for the space after a list's dash or before a comment. Inside prose it is legitimate.
	misplacedSpace = regexp.MustCompile(`^-?` + oddSpaces + `| ` + oddSpaces + `+- |` + oddSpaces + `# `)
	// gluedKey matches a key and its value that the parser took for one word.
	gluedKey = regexp.MustCompile(`^[\w./-]+:` + oddSpaces)
	// misplacedTab matches a line with a tab in its indentation or after a list's dash.
	misplacedTab = regexp.MustCompile(`^[ -]*\t`)
)

// oddSpaceError names the first odd space in text.
func oddSpaceError(line int, text string) *Error {
	r, _ := utf8.DecodeRuneInString(oddSpace.FindString(text))
	name := "a Unicode space"
	switch r {
	case '\u00a0', '\u2007', '\u202f':
		name = "a no-break space"
	case '\u200b', '\u2060', '\ufeff':
		return explained(line, "found an invisible zero-width space (%U); delete it", r)
	}
	return explained(line, "found %s (%U), as in text copied from a web page; replace it with an ordinary space", name, r)
}

// checkSpaces finds odd spaces that gave a valid document another meaning than it appears to
// have. It removes those at the end of an unquoted value, where they can mean nothing.
// afterKey says that n is a value on the same line as its key.
func checkSpaces(n *yaml.Node, afterKey bool) *Error {
	if n.Kind == yaml.ScalarNode && n.Style == 0 && oddSpace.MatchString(n.Value) {
		if misplacedSpace.MatchString(n.Value) || !afterKey && gluedKey.MatchString(n.Value) {
			return oddSpaceError(n.Line, n.Value)
		}
		n.Value = strings.TrimRightFunc(n.Value, func(r rune) bool { return unicode.IsSpace(r) || oddSpace.MatchString(string(r)) })
		n.Tag = "" // ShortTag then resolves the trimmed value
		n.Tag = n.ShortTag()
	}
	for i, child := range n.Content {
		if bad := checkSpaces(child, n.Kind == yaml.MappingNode && i%2 == 1 && n.Content[i-1].Line == child.Line); bad != nil {
			return bad
		}
	}
	return nil
}

const fenceAdvice = "found a Markdown code fence (```); remove that line and the closing one"

func isFence(line string) bool { return strings.HasPrefix(strings.TrimSpace(line), "```") }

// explainYAML replaces a syntax error by its cause, if that is a tab, an odd space or a code
// fence. The parser often reports another line than the faulty one, and all three are
// legitimate inside a text. So it blames the first line whose repair changes the parser's verdict.
func explainYAML(text []byte, bad *Error) *Error {
	lines := strings.Split(string(text), "\n")
	var suspects []int
	for i, line := range lines {
		if misplacedTab.MatchString(line) || oddSpace.MatchString(line) || isFence(line) {
			suspects = append(suspects, i)
		}
	}
	first := sort.Search(len(suspects), func(last int) bool {
		var repaired bytes.Buffer
		for i, line := range lines {
			if i <= suspects[last] {
				line = repair(line)
			}
			fmt.Fprintln(&repaired, line)
		}
		_, after := parseYAML(repaired.Bytes()[:repaired.Len()-1])
		return after == nil || *after != *bad
	})
	if first == len(suspects) {
		return bad
	}
	i := suspects[first]
	switch {
	case isFence(lines[i]):
		return explained(i+1, fenceAdvice)
	case misplacedTab.MatchString(lines[i]):
		return explained(i+1, "found a tab; indent with spaces, not with tabs")
	}
	return oddSpaceError(i+1, lines[i])
}

// repair returns a line as its author probably meant it.
func repair(line string) string {
	if isFence(line) {
		return strings.Replace(line, "```", "#", 1)
	}
	return oddSpace.ReplaceAllString(strings.ReplaceAll(line, "\t", "  "), " ")
}
