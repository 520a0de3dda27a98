package filter

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf16"

	"github.com/jaegertracing/jaeger-idl/query/expression/v1"
)

// maxWord is the longest word that can be searched for, in UTF-16 code units.
const maxWord = 255

func inWord(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) || unicode.IsMark(r) }

// search returns a full-text predicate that matches if the text contains all words, and for a phrase
// consecutively. A word is a run of letters, digits and marks. Matching ignores case, and uses no stemming
// or stop words.
func search(phrase bool, ref reference, l *listTerm) (predicate, error) {
	if _, ok := ref.(*attribute); !ok {
		return nil, fmt.Errorf("applies to attributes, not to fields")
	}
	if l == nil || len(l.Values) == 0 || l.Type != "" && l.Type != string(expression.ValueTypeString) {
		return nil, fmt.Errorf("wants a list of words as its second arg")
	}
	m := &textMatch{l: ref}
	for _, w := range l.Values {
		if w == "" || strings.ContainsFunc(w, func(r rune) bool { return !inWord(r) }) || len(utf16.Encode([]rune(w))) > maxWord {
			return nil, fmt.Errorf("%.100q: want one word, of letters and digits, not longer than %d", w, maxWord)
		}
		m.patterns = append(m.patterns, `(?i:.*`+w+`.*)`)
	}
	want := l.Values
	m.test = func(text string) bool {
		has := strings.FieldsFunc(text, func(r rune) bool { return !inWord(r) })
		if phrase {
			for i := range max(0, len(has)-len(want)+1) {
				if slices.EqualFunc(has[i:i+len(want)], want, strings.EqualFold) {
					return true
				}
			}
			return false
		}
		return !slices.ContainsFunc(want, func(w string) bool {
			return !slices.ContainsFunc(has, func(h string) bool { return strings.EqualFold(h, w) })
		})
	}
	return m, nil
}
