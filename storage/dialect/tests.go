package dialect

import (
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage"
)

// A Test looks at one field of a span.
type Test struct {
	Field storage.Field
	// Values has the texts of which the field must have one. Without any, it must only have a value. A "*" at either end
	// stands for any text. An integer is compared in decimal, a Boolean as "true" or "false", and one element of a list
	// is enough.
	Values []string
	// Above, if not empty, is a span attribute with a path. The field must be a folder that contains it.
	Above string
	// Twice asks that the last two elements of a list have one of the values.
	Twice bool
	// Not inverts the result.
	Not bool
}

// The costs of reading a field for the rows of a batch.
const (
	cheap = iota // it has few values, and is stored apart from the spans' attributes
	costly
	mostCostly // it must be decoded
)

func (t *Test) cost() int {
	switch t.Field.Of {
	case storage.OfSpan:
		return costly
	case storage.OfStatusMessage, storage.OfEventName, storage.OfEvent:
		return mostCostly
	}
	return cheap
}

func (t *Test) holdsFor(sent Getter) bool {
	v := sent(t.Field)
	if t.Above != "" {
		return isAbove(v, sent(spanField(t.Above))) != t.Not
	}
	return t.passes(v)
}

// passes is holdsFor for a test of one value.
func (t *Test) passes(v storage.Value) bool { return t.finds(v) != t.Not }

func (t *Test) finds(v storage.Value) bool {
	if len(t.Values) == 0 {
		return v.Type != storage.None
	}
	switch v.Type {
	case storage.Text:
		return v.Text != "" && t.findsText(v.Text)
	case storage.Int:
		return t.findsText(strconv.FormatInt(int64(v.Num), 10))
	case storage.Bool:
		return t.findsText(strconv.FormatBool(v.Num != 0))
	case storage.List:
		if n := len(v.List); t.Twice {
			return n >= 2 && t.finds(v.List[n-2]) && t.finds(v.List[n-1])
		}
		return slices.ContainsFunc(v.List, t.finds)
	}
	return false
}

func (t *Test) findsText(text string) bool {
	for _, pattern := range t.Values {
		if matches(pattern, text) {
			return true
		}
	}
	return false
}

func matches(pattern, text string) bool {
	pattern, anyStart := strings.CutPrefix(pattern, "*")
	pattern, anyEnd := strings.CutSuffix(pattern, "*")
	switch {
	case anyStart && anyEnd:
		return strings.Contains(text, pattern)
	case anyStart:
		return strings.HasSuffix(text, pattern)
	case anyEnd:
		return strings.HasPrefix(text, pattern)
	}
	return text == pattern
}

func isAbove(folder, path storage.Value) bool {
	if folder.Type != storage.Text || path.Type != storage.Text {
		return false
	}
	withoutQuery, _, _ := strings.Cut(path.Text, "?")
	below, found := strings.CutPrefix(withoutQuery, folder.Text)
	return found && len(below) > 1 && below[0] == '/'
}
