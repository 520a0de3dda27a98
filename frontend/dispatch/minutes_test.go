package dispatch_test

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/querier/traceqltest"
	"github.com/clewtrace/clew/storage/redact"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/testseed"
	"github.com/clewtrace/clew/storage/trace"
)

// callsIn counts who calls whom by looking at every span, after whole traces were made of
// all that was pushed.
func callsIn(t *testing.T, pushes [][]byte, from, to uint64) []frontend.Dependency {
	t.Helper()
	traces, err := trace.AssembleAll(pushes...)
	if err != nil {
		t.Fatal(err)
	}
	out := []frontend.Dependency{}
	for _, tr := range traces {
		var failed []bool
		for _, rs := range tr.Data().ResourceSpans().All() {
			for _, ss := range rs.ScopeSpans().All() {
				for _, s := range ss.Spans().All() {
					failed = append(failed, s.Status().Code() == ptrace.StatusCodeError)
				}
			}
		}
		for i, parent := range tr.Parents() {
			s := &tr.Spans[i]
			if parent == trace.NoParent || s.Start <= from || s.Start > to {
				continue
			}
			caller, called := tr.Service(&tr.Spans[parent]), tr.Service(s)
			if caller == called {
				continue
			}
			at := slices.IndexFunc(out, func(d frontend.Dependency) bool { return d.Parent == caller && d.Child == called })
			if at < 0 {
				at = len(out)
				out = append(out, frontend.Dependency{Parent: caller, Child: called})
			}
			if out[at].Calls++; failed[i] {
				out[at].Errors++
			}
		}
	}
	slices.SortFunc(out, func(a, b frontend.Dependency) int {
		return strings.Compare(a.Parent+"\x00"+a.Child, b.Parent+"\x00"+b.Child)
	})
	return out
}

// TestDependencies compares what one process and several queriers count with brute force:
// for spans that came more than once, and traces whose parts lie in blocks and in memory.
// Readers of some namespaces see the same, as services and the tree are for everybody.
func TestDependencies(t *testing.T) {
	seed, found := testseed.New(t), 0
	f := frontend.New(frontend.DefaultConfig(), frontend.Options{})
	for round := range 12 {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		set := traceqltest.RandomSet(rng)
		pushes := set.OTLP()
		in := put(t, rng, pushes)
		for name, q := range map[string]frontend.TraceQL{"one process": ask(in), "several queriers": several(t, rng, in)} {
			for range 4 {
				end := traceqltest.Now + uint64(rng.IntN(20))*uint64(time.Second)
				back := time.Duration(1+rng.IntN(20)) * time.Second
				if rng.IntN(2) == 0 {
					end, back = traceqltest.Now+uint64(time.Hour), 2*time.Hour
				}
				want := callsIn(t, pushes, end-uint64(back), end)
				for who, reader := range map[string]*redact.Reader{"everything": nil, "n1": redact.Parse("n1")} {
					got, err := f.Dependencies(redact.NewContext(t.Context(), reader), q, tenant.Single, end, back)
					if err != nil || !got.Complete() || got.Lookback != back {
						t.Fatalf("%s: %v, %+v", name, err, got)
					}
					if !reflect.DeepEqual(got.List, want) {
						t.Fatalf("round %d, %s, a reader of %s, %s before %d:\ngot  %+v\nwant %+v\n%v", round, name, who, back, end, got.List, want, set)
					}
				}
				found += len(want)
			}
		}
	}
	if found == 0 {
		t.Error("no service called another in all rounds")
	}
}
