// Package configfile is the reader of all YAML and JSON that people write for Clew. Every file gets the same
// treatment: UTF-8 or UTF-16, any line ends, anchors and merge keys, numbers and booleans with or without quotes, and
// no key twice. An error gives the line and the key, and names causes that an editor does not show, such as a tab or a
// no-break space. Errors do not quote values, because a value may be a secret.
//
// Variables are expanded only if the caller passes [Variables]. That happens in single values after parsing, so a
// variable cannot add a key.
package configfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"
	"regexp"
	"strconv"
	"strings"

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

// maxProblems is how many mistakes are reported at once.
const maxProblems = 20

// problems collects the mistakes of a file.
type problems struct{ errs []error }

func (p *problems) add(line int, format string, args ...any) {
	if len(p.errs) < maxProblems {
		p.errs = append(p.errs, explained(line, format, args...))
	}
}

func (p *problems) err() error { return errors.Join(p.errs...) }

// Each returns the mistakes in an error, which may join several.
func Each(err error) (all []error) {
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok && err != nil {
		return []error{err}
	}
	if ok {
		for _, one := range joined.Unwrap() {
			all = append(all, Each(one)...)
		}
	}
	return all
}

// In puts the name of a file before each mistake in an error, which may be nil.
func In(name string, err error) error {
	all := Each(err)
	for i := range all {
		all[i] = fmt.Errorf("%s: %w", name, all[i])
	}
	return errors.Join(all...)
}

// Parse is [Documents] for a file with one YAML document. The root is nil if the file is empty.
func Parse(file []byte) (*yaml.Node, error) {
	roots, err := Documents(file)
	switch {
	case len(roots) == 0:
		return nil, err
	case len(roots) > 1:
		return nil, explained(0, "more than one document: remove the --- above line %d", roots[1].Line)
	}
	return roots[0], err
}

// Documents returns the roots of the YAML documents in a file. It leaves out empty documents after the first, such as
// the one that a final --- starts. The nodes have no aliases, merge keys or repeated keys, and their number is bounded.
//
// Each mistake in the error is an [*Error]. If the file can be read in spite of them, the roots are returned too, so
// that the caller can report further ones.
func Documents(file []byte) ([]*yaml.Node, error) {
	text, bad := toUTF8(file)
	if bad != nil {
		return nil, bad
	}
	roots, bad := parseYAML(text)
	if bad != nil {
		return nil, adviseQuotes(text, explainYAML(text, bad))
	}
	r := resolver{sizes: map[*yaml.Node]int{}}
	for i, root := range roots {
		if bad := checkSpaces(root, false); bad != nil {
			return nil, bad
		}
		roots[i] = r.resolve(root)
	}
	if r.isTooLarge() {
		return nil, r.err()
	}
	return roots, r.err()
}

// Entries yields the keys and values of a mapping.
func Entries(n *yaml.Node) iter.Seq2[*yaml.Node, *yaml.Node] {
	return func(yield func(key, value *yaml.Node) bool) {
		for i := 0; i+1 < len(n.Content); i += 2 {
			if !yield(n.Content[i], n.Content[i+1]) {
				return
			}
		}
	}
}

const quoteAdvice = `put a value that begins with * or ! in quotes, as in "*-eu"`

var (
	// unquotedSign matches a value that YAML takes for an alias or a tag, and that is hardly meant as one.
	unquotedSign  = regexp.MustCompile(`(?m)([\[,]|[:-] ) *(!|\*(\W|$))`)
	unknownAnchor = regexp.MustCompile(`^unknown anchor '(.*)' referenced`)
	// unquotedVariable matches a value with a variable, whose braces are syntax within { } and [ ].
	unquotedVariable = regexp.MustCompile(`([\[,]|: )[^"'\n]*\$\{`)
)

// adviseQuotes adds a hint to a syntax error that a *, a ! or a variable may have caused.
func adviseQuotes(text []byte, bad *Error) *Error {
	if m := unknownAnchor.FindStringSubmatch(bad.Text); m != nil { // its name may be a password
		before, _, _ := strings.Cut(string(text), "*"+m[1])
		return explained(1+strings.Count(before, "\n"), "no anchor has the name of this alias: define it further up, or %s", quoteAdvice)
	}
	if !bad.Explained && unquotedSign.Match(text) {
		bad.Text += "; " + quoteAdvice
	}
	if strings.HasPrefix(bad.Text, "did not find expected ','") && unquotedVariable.Match(text) {
		bad.Text += `; within { } and [ ], put a value with a variable in quotes, as in "${NAME}"`
	}
	return bad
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
		if len(roots) == 1 && IsNull(roots[0]) {
			roots = nil
		}
		if root := doc.Content[0]; len(roots) == 0 || !IsNull(root) {
			roots = append(roots, root)
		}
	}
}

// IsNull reports whether a node has no value.
func IsNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.Tag == "!!null" }
