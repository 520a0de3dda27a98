package peer

import (
	"strings"
	"testing"
)

func TestCompare(t *testing.T) {
	parse := func(data string) []answer {
		a, err := parseAnswer([]byte(`{"data":[` + data + `]}`))
		if err != nil {
			t.Fatal(err)
		}
		return []answer{a}
	}
	const (
		trace = `{"traceID":"a","spans":[{"spanID":"1"},{"spanID":"2"}]}`
		nine  = `"1","2","3","4","5","6","7","8","9",`
	)
	for _, c := range []struct{ ours, theirs, note, err string }{
		{trace, `{"traceID":"a","spans":[{"spanID":"2"},{"spanID":"1"}]}`, "", ""},
		{trace, `{"traceID":"a","spans":[{"spanID":"2"}]}`, "", "other spans"},
		{trace, ``, "", "only 0 of 1"},
		{``, trace, "", "only 0 of 1"},
		{nine + `"x"`, nine + `"y"`, " (9 of 10 results are the same)", ""},
	} {
		note, err := compare(parse(c.ours), parse(c.theirs))
		if note != c.note || (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%s against %s: %q, %v; want %q, %q", c.ours, c.theirs, note, err, c.note, c.err)
		}
	}
}
