package vanished

import (
	"context"
	"slices"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/rollups"
)

// TestOperationRenamedByCorrectedRow checks a ruler that has run all along, and one that starts after the correction.
// Queriers apply their table to the past too, so neither waits for days without calls.
func TestOperationRenamedByCorrectedRow(t *testing.T) {
	span := ptrace.NewSpan()
	span.SetName("request")
	if err := span.Attributes().FromRaw(map[string]any{"target": "tower_http::trace::make_span", "method": "GET", "uri": "/cart", "path": "/shop/basket"}); err != nil {
		t.Fatal(err)
	}
	var rules *derived.Rules
	calls := &workload{operations: func(int) []string { return []string{derived.SpanOperation(rules, span)} }}
	ask := func(ctx context.Context, r *rollups.Request) (*rollups.Answer, error) {
		a, err := calls.ask(ctx, r)
		a.Rules = rules.ID()
		return a, err
	}
	name := Name{Operation, "shop", "GET /cart"}
	warningOf := func(w *Watch, at rollups.Minute) string {
		if _, err := w.Update(t.Context(), ask, rules, at, func() bool { return true }); err != nil {
			t.Fatal(err)
		}
		text, _ := w.Warning(name)
		return text
	}
	running := NewWatch([]Name{name})
	if text := warningOf(running, start); text != "" {
		t.Fatalf("before the correction: %s", text)
	}
	t.Cleanup(derived.CorrectDialectForTest("tower-http gives all requests one name", func(d *dialect.Dialect) {
		d.Means = slices.Clone(d.Means)
		d.Means[0].Key = "path"
	}))
	for _, w := range []*Watch{running, NewWatch([]Name{name})} {
		if text := warningOf(w, start+15); !strings.Contains(text, `"GET /cart" has had no calls`) {
			t.Errorf("the first check after the correction says %q", text)
		}
	}
}

func TestCallsThatHaveEndedWereNotRenamed(t *testing.T) {
	name := Name{Operation, "shop", "GET /cart"}
	calls := &workload{operations: func(int) []string { return []string{"GET /"} }}
	ask := func(ctx context.Context, r *rollups.Request) (*rollups.Answer, error) {
		a, err := calls.ask(ctx, r)
		a.Rules = "present"
		return a, err
	}
	w := NewWatch([]Name{name})
	if _, err := w.Update(t.Context(), ask, nil, start, func() bool { return true }); err != nil {
		t.Fatal(err)
	}
	for before, want := range map[string]string{"": "", "present": "", "other": "other"} {
		if got := w.NamedBy(name, before); got != want {
			t.Errorf("after calls by the rules %q, it is named by %q, want %q", before, got, want)
		}
	}
}
