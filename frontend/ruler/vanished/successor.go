package vanished

import (
	"math"
	"strings"

	"github.com/clewtrace/clew/storage/derived"
)

// successor is the operation that has most likely replaced another one, or the zero value.
type successor struct {
	operation string
	likeness  int
	calls     float64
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
	for _, c := range candidates {
		score := likeness(words, c.words)
		if c.operation == renamed {
			score = math.MaxInt
		}
		if score > s.likeness || score > 0 && score == s.likeness && c.calls > s.calls {
			*s = successor{c.operation, score, c.calls}
		}
	}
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
