// Package configfile reads the YAML and JSON files that people write for Clew. Every file gets
// the same treatment: UTF-8 or UTF-16, any line ends, numbers and booleans with or without
// quotes. An error gives the line and names causes that an editor does not show, such as a tab
// or a no-break space. Errors do not quote values, because a value may be a secret.
package configfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"

	"go.yaml.in/yaml/v3"
)

// ErrEmpty is returned by [Decode] for a file that has only blank lines and comments.
var ErrEmpty = errors.New("the file is empty")

// Error is a mistake in a file.
type Error struct {
	Line int // from 1; 0 if it is not known
	Text string
	// Explained is true if Text names the cause and the remedy. Otherwise Text is the parser's
	// own message, and the caller may add a hint.
	Explained bool
}

func (e *Error) Error() string {
	if e.Line == 0 {
		return e.Text
	}
	return fmt.Sprintf("line %d: %s", e.Line, e.Text)
}

func explained(line int, format string, args ...any) *Error {
	return &Error{Line: line, Text: fmt.Sprintf(format, args...), Explained: true}
}

// Parse returns the root of a file with one YAML document, or nil if the file is empty.
func Parse(file []byte) (*yaml.Node, error) {
	roots, err := Documents(file)
	switch {
	case err != nil || len(roots) == 0:
		return nil, err
	case len(roots) > 1:
		return nil, explained(0, "more than one document: remove the --- above line %d", roots[1].Line)
	}
	return roots[0], nil
}

// Documents returns the roots of the YAML documents in a file. It leaves out empty documents
// after the first, such as the one that a final --- starts. The error is an [*Error].
func Documents(file []byte) ([]*yaml.Node, error) {
	text, bad := toUTF8(file)
	if bad != nil {
		return nil, bad
	}
	roots, bad := parseYAML(text)
	if bad != nil {
		return nil, explainYAML(text, bad)
	}
	for _, root := range roots {
		if bad := checkSpaces(root, false); bad != nil {
			return nil, bad
		}
	}
	return roots, nil
}

var parserPrefix = regexp.MustCompile(`^yaml: (?:line (\d+): )?`)

func parseYAML(text []byte) (roots []*yaml.Node, _ *Error) {
	for d := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var doc yaml.Node
		if err := d.Decode(&doc); errors.Is(err, io.EOF) {
			return roots, nil
		} else if err != nil {
			bad := &Error{Text: err.Error()}
			if m := parserPrefix.FindStringSubmatch(bad.Text); m != nil {
				bad.Line, _ = strconv.Atoi(m[1]) // the parser leaves out line 1
				bad.Text = bad.Text[len(m[0]):]
			}
			return nil, bad
		}
		if len(roots) == 1 && isNull(roots[0]) {
			roots = nil
		}
		if root := doc.Content[0]; len(roots) == 0 || !isNull(root) {
			roots = append(roots, root)
		}
	}
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.Tag == "!!null" }
