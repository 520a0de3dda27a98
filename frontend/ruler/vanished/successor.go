package vanished

import (
	"math"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/derived"
)

// successor is the operation that has most likely replaced another one, or the zero value.
type successor struct {
	operation string
	likeness  int
	calls     float64
	// hadName is set if an earlier release gave this or another candidate the name of the other operation.
	hadName bool
}

// candidate is an operation that has calls.
type candidate struct {
	operation string
	words     []string
	calls     float64
}

func newCandidate(operation string, calls float64) candidate {
	return candidate{operation, wordsOf(operation), calls}
}

// wordsOf splits an operation into words and segments of a path.
func wordsOf(operation string) []string {
	return strings.FieldsFunc(strings.ToLower(operation), func(r rune) bool { return r == ' ' || r == '/' })
}

// consider replaces the successor of an operation by a better candidate. Of equally good ones it takes the busiest.
// New rules put placeholders into an operation or take them out, and a tenant's pattern often matches the old name.
func (s *successor) consider(old string, candidates []candidate, rules *derived.Rules) {
	words, renamed := wordsOf(old), rules.OperationOfName(old)
	former := rules.FormerRenames([]string{old})
	for _, c := range candidates {
		score := likeness(words, c.words)
		s.hadName = s.hadName || score > 0 && hadName(former, c.operation, old)
		if c.operation == renamed {
			score = math.MaxInt
		}
		if score > s.likeness || score > 0 && score == s.likeness && c.calls > s.calls {
			*s = successor{c.operation, score, c.calls, s.hadName}
		}
	}
}

// hadName reports whether the spans of an operation may have had a former name. It makes up their own name.
func hadName(former derived.Renames, operation, name string) bool {
	spanName := strings.ReplaceAll(operation, "{id}", "47110")
	return slices.Contains(former.OfSpans(spanName, operation, []string{name}), name)
}

// likeness returns the number of equal words, or 0 unless all others are placeholders on one side.
func likeness(a, b []string) (equal int) {
	for i := range min(len(a), len(b)) {
		switch {
		case a[i] == b[i]:
			equal++
		case isCatchAll(a[i]) || isCatchAll(b[i]):
			return equal
		case !fills(a[i], b[i]) && !fills(b[i], a[i]):
			return 0
		}
	}
	if len(a) != len(b) {
		return 0
	}
	return equal
}

func isCatchAll(word string) bool { return strings.HasPrefix(strings.TrimPrefix(word, "{"), "*") }

// fills reports whether a word has the text around the placeholders of a template.
func fills(word, template string) bool {
	if strings.HasPrefix(template, ":") {
		return true
	}
	open, end := strings.Index(template, "{"), strings.LastIndex(template, "}")
	return open >= 0 && end > open && strings.HasPrefix(word, template[:open]) && strings.HasSuffix(word, template[end+1:])
}
