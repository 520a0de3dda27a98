package formats

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/spanlimit"
)

// FuzzLimitJSON puts any text beside enough commas that the request is scanned. What is JSON must keep its meaning.
func FuzzLimitJSON(f *testing.F) {
	for _, seed := range []string{`1`, `"a\"],\\"`, `{"a": [1, {"b": null}, []], "c": {}}`, ` [ ] `, `[1`, `"`, `"\`, `}`, ``, `{"a"}`} {
		f.Add(seed)
	}
	commas := `"` + strings.Repeat(",", spanlimit.MaxParts) + `"`
	f.Fuzz(func(t *testing.T, value string) {
		span := `{"name":` + commas + `,"other":` + value + `}`
		for _, doc := range []string{`[` + span + `]`, `{"resourceSpans":[{"resource":` + value + `,"scopeSpans":[{"spans":[` + span + `]}]}]}`} {
			budget := spanlimit.NewBudget(0)
			out, err := LimitJSON([]byte(doc), &budget)
			if !json.Valid([]byte(value)) {
				continue
			}
			if err != nil || !reflect.DeepEqual(decoded([]byte(doc)), decoded(out)) {
				t.Errorf("%v, dropped %v", err, budget.Dropped)
			}
		}
	})
}

func decoded(doc []byte) (v any) {
	d := json.NewDecoder(bytes.NewReader(doc))
	d.UseNumber()
	if err := d.Decode(&v); err != nil {
		return err
	}
	return v
}

func TestLimitJSONRefusesWhatHasNoSpans(t *testing.T) {
	many := strings.Repeat("{},", 200_000)
	for _, doc := range []string{`{"resourceSpans":[{"scopeSpans":[{"spans":[` + many, `{"other":[` + many + `{}]}`, strings.Repeat("[", 200_000)} {
		budget := spanlimit.NewBudget(0)
		if _, err := LimitJSON([]byte(doc), &budget); err == nil {
			t.Errorf("%.50s is accepted", doc)
		}
	}
}
