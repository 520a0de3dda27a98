package querier_test

import (
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
	"github.com/clewtrace/clew/storage/trace"
)

// redacted returns what a namespace-restricted user sees of a span.
func (s *oSpan) redacted(namespaces ...string) *oSpan {
	out := &oSpan{trace: s.trace, id: s.id, parent: s.parent, service: s.service, name: s.name, kind: s.kind, status: s.status, start: s.start, end: s.end}
	for _, a := range s.resource {
		if a.key == "k8s.namespace.name" {
			if slices.Contains(namespaces, a.text()) {
				return s
			}
			out.resource = append(out.resource, a)
		}
	}
	return out
}

// checkLimited queries as a namespace-restricted user. The answers must equal those for spans that were
// stored already redacted.
func checkLimited(t *testing.T, rng *rand.Rand, where string, q anyQuerier, all []*oSpan) {
	t.Helper()
	ctx := redact.NewContext(t.Context(), redact.Parse("n1"))
	var spans []*oSpan
	byID := map[trace.ID][]*oSpan{}
	for _, s := range all {
		s = s.redacted("n1")
		spans = append(spans, s)
		byID[s.trace] = append(byID[s.trace], s)
	}
	for range 6 {
		query, limit := randomQuery(rng)
		got, c, err := q.Search(ctx, tenant.Single, query, limit)
		if err != nil || !c.Complete() || c.Bytes != 0 || c.Gets != 0 {
			t.Fatalf("%s, limited: %v, %+v", where, err, c)
		}
		want := oracleSearch(spans, query, limit)
		if len(got) != len(want) || len(got) > 0 && !reflect.DeepEqual(got, want) {
			t.Errorf("%s, limited: %+v limit %d\ngot  %+v\nwant %+v", where, *query, limit, got, want)
			return
		}
	}
	for id, want := range byID {
		got, _, err := q.Trace(ctx, tenant.Single, id, storage.TimeRange{})
		if err != nil {
			t.Fatal(err)
		}
		same, err := trace.Assemble(encode(t, want))
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(linesOf(got), linesOf(same)) {
			t.Errorf("%s, limited: trace %s\ngot  %s\nwant %s", where, id, linesOf(got), linesOf(same))
		}
	}
}

// linesOf formats each span in full, sorted.
func linesOf(t *trace.Trace) (out []string) {
	for _, rs := range trace.Decode(t).ResourceSpans().All() {
		for _, ss := range rs.ScopeSpans().All() {
			for _, s := range ss.Spans().All() {
				out = append(out, textOf(rs, ss, s))
			}
		}
	}
	slices.Sort(out)
	return out
}

// textOf is a span as JSON, with its resource and scope.
func textOf(rs ptrace.ResourceSpans, ss ptrace.ScopeSpans, s ptrace.Span) string {
	one := ptrace.NewTraces()
	r := one.ResourceSpans().AppendEmpty()
	copySorted := func(from, to pcommon.Map) {
		to.Clear()
		for _, key := range slices.Sorted(maps.Keys(from.AsRaw())) {
			v, _ := from.Get(key)
			v.CopyTo(to.PutEmpty(key))
		}
	}
	copySorted(rs.Resource().Attributes(), r.Resource().Attributes())
	r.SetSchemaUrl(rs.SchemaUrl())
	to := r.ScopeSpans().AppendEmpty()
	ss.Scope().CopyTo(to.Scope())
	to.SetSchemaUrl(ss.SchemaUrl())
	s.CopyTo(to.Spans().AppendEmpty())
	copySorted(s.Attributes(), to.Spans().At(0).Attributes())
	b, err := (&ptrace.JSONMarshaler{}).MarshalTraces(one)
	if err != nil {
		panic(err) // of a trace that was decoded
	}
	return string(b)
}
