package derived

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/dialect"
)

func mustCompile(t *testing.T, c Config) *Rules {
	t.Helper()
	rules, err := Compile(c)
	if err != nil {
		t.Fatal(err)
	}
	return rules
}

func TestIDs(t *testing.T) {
	newKeys := mustCompile(t, Config{EnvironmentAttribute: "resource.k8s.cluster.name", SamplingRatios: map[string]float64{"shop": 0.25}})
	for rules, want := range map[*Rules]string{
		nil:     FactsID() + "/1/1",
		newKeys: FactsID() + "/2-" + digest("", "", "shop", "0.25") + "/1-" + digest("k8s.cluster.name"),
	} {
		if rules.ID() != want || DialectsIn(want) != dialect.Current().ID() || DialectsIn("3/1/1") != 0 {
			t.Errorf("the ID is %s with the dialects %d, want %s", rules.ID(), DialectsIn(want), want)
		}
		back, err := ParseID(rules.String(), want)
		if err != nil || back.ID() != want || back.EnvironmentKeys()[0] != rules.EnvironmentKeys()[0] {
			t.Errorf("%s %s is parsed as %s: %v", want, rules, back, err)
		}
		for _, other := range []string{"1/1", "3/1/1", "4.99/1/1"} {
			if _, err := ParseID(rules.String(), other); err == nil {
				t.Errorf("the ID %s is accepted", other)
			}
		}
	}
	if shared := newKeys.Shared(nil); shared.ID() != (*Rules)(nil).ID() || shared.Mixed() != (Parts{Weights: true, Environments: true}) {
		t.Errorf("shared: %s %+v", shared.ID(), shared.Mixed())
	}
}

func TestCorrectedRowChangesTheID(t *testing.T) {
	var rules *Rules
	span := newSpans().add(t, "request", attrs{"target": "tower_http::trace::make_span", "method": "GET", "uri": "/cart", "path": "/basket"}, nil)
	before, weights := rules.ID(), rules.WeightsID()
	t.Cleanup(CorrectDialectForTest("tower-http gives all requests one name", func(d *dialect.Dialect) {
		d.Means = slices.Clone(d.Means)
		d.Means[0].Key = "path"
	}))
	if got := SpanOperation(rules, span); got != "GET /basket" {
		t.Errorf("the operation is %q", got)
	}
	if DialectsIn(rules.ID()) == DialectsIn(before) || DialectsIn(rules.OperationsID()) != rules.Dialects() || rules.WeightsID() != weights {
		t.Errorf("the ID was %s, and is %s", before, rules.ID())
	}
	if _, err := ParseID("", before); err == nil {
		t.Error("the ID of the former table is accepted")
	}
}

func TestMissingRulesAreAnError(t *testing.T) {
	b, _ := spansOfLines(t, "Server GET").batch(t)
	_, ofOperations := Operations(t.Context(), b)
	_, ofWeights := ReadWeights(t.Context(), b)
	_, ofEnvironments := Environments(t.Context(), b)
	for i, err := range []error{ofOperations, ofWeights, ofEnvironments} {
		if !errors.Is(err, ErrNoRules) {
			t.Errorf("function %d returns %v", i, err)
		}
	}
	if rules, err := FromContext(NewContext(t.Context(), nil)); rules != nil || err != nil {
		t.Errorf("the defaults come back as %v, %v", rules, err)
	}
}

func TestEnvironments(t *testing.T) {
	const key, old = "deployment.environment.name", "deployment.environment"
	examples := []struct {
		resource  attrs
		want, own string
	}{
		{attrs{key: "prod"}, "prod", ""},
		{attrs{key: "prod", old: "test", "cluster": "eu"}, "prod", "eu"},
		{attrs{key: "", old: "prod"}, "prod", ""},
		{attrs{key: int64(3), old: "test"}, "test", ""},
		{attrs{old: "<other>", "cluster": "<unknown>"}, "(other)", "(unknown)"},
		{attrs{key: "x" + strings.Repeat("ü", 100)}, "x" + strings.Repeat("ü", 63) + "…", ""},
		{nil, "", ""},
	}
	own := mustCompile(t, Config{EnvironmentAttribute: "cluster"})
	for set := 1; set < 1<<len(examples); set++ { // each subset, because a batch with one value has a shortcut
		all := newSpans()
		var added []int
		for i, e := range examples {
			if set>>i&1 == 1 {
				all.add(t, "a", attrs{key: "of the span"}, e.resource)
				added = append(added, i)
			}
		}
		b, places := all.batch(t)
		for _, rules := range []*Rules{nil, own} {
			c, err := Environments(NewContext(t.Context(), rules), b)
			if err != nil {
				t.Fatal(err)
			}
			numbers := map[string]int{}
			for row, place := range places {
				e, resource := examples[added[place]], pcommon.NewResource()
				resource.Attributes().FromRaw(e.resource)
				want := e.want
				if rules != nil {
					want = e.own
				}
				if got := c.Value(c.Number(row)).Text; got != want || environmentOf(rules, resource) != want {
					t.Fatalf("%v by %s: %q in a batch and %q alone, want %q", e.resource, rules, got, environmentOf(rules, resource), want)
				}
				if n, seen := numbers[want]; seen && n != c.Number(row) {
					t.Fatalf("%q has two numbers", want)
				}
				numbers[want] = c.Number(row)
			}
			checkColumn(t, c, len(places))
		}
	}
}

// checkColumn checks that all ways to read a column agree with Number.
func checkColumn(t *testing.T, c storage.Column, rows int) {
	t.Helper()
	numbers, all := make([]int32, rows), storage.NewBitmap(rows)
	c.Numbers(numbers)
	all.SetRange(0, rows)
	for value := range c.Values() {
		set, selected := make([]uint8, c.Values()), storage.NewBitmap(rows)
		set[value] = 1
		c.Select(set, all, selected)
		for row := range rows {
			if int(numbers[row]) != c.Number(row) || selected.Has(row) != (c.Number(row) == value) {
				t.Fatalf("row %d has the value %d, but Numbers gives %v, and value %d selects %v", row, c.Number(row), numbers, value, selected)
			}
		}
	}
}

func TestRatiosAboveOne(t *testing.T) {
	for text, refused := range map[string]bool{"150%": true, "20/1": true, "100%": false, "3/3": false} {
		_, err := ParseRatio(text)
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "at most 100%") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func environmentOf(r *Rules, resource pcommon.Resource) string {
	return r.EnvironmentOf(func(key string) storage.Value {
		v, ok := resource.Attributes().Get(key)
		if !ok {
			return storage.Value{}
		}
		return storage.Value{Type: storage.Text, Text: v.Str()}
	})
}
