// Package redactiontest redacts attributes by brute force. It shares no code with package redaction.
package redactiontest

import (
	"math/rand/v2"
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/trace"
)

// Rule is a redaction.Rule whose traces are listed.
type Rule struct {
	redaction.Attribute
	Traces        []trace.ID
	StartedBefore uint64
}

// Rules is a list of rules.
type Rules []Rule

// RandomRule returns a rule for one of the keys. It selects some of the traces, or the spans before one of
// the times, or both.
func RandomRule(rng *rand.Rand, keys []string, traces []trace.ID, times []uint64) Rule {
	scopes := []storage.FieldOf{redaction.AnyScope, redaction.AnyScope, redaction.AnyScope, storage.OfSpan, storage.OfSpan,
		storage.OfResource, storage.OfScope, storage.OfEvent, storage.OfLink}
	r := Rule{Scope: scopes[rng.IntN(len(scopes))], Key: keys[rng.IntN(len(keys))]}
	how := rng.IntN(5)
	if how >= 2 {
		r.StartedBefore = times[rng.IntN(len(times))]
	}
	for _, id := range traces {
		if how <= 2 && rng.IntN(2) == 0 {
			r.Traces = append(r.Traces, id)
		}
	}
	return r
}

// List returns the rules for the code under test.
func (l Rules) List() (out redaction.List) {
	for _, r := range l {
		rule := redaction.Rule{Attribute: r.Attribute, StartedBefore: r.StartedBefore}
		if r.Traces != nil {
			rule.Traces = redaction.IDs(r.Traces...)
		}
		out = append(out, rule)
	}
	return out
}

// Apply returns OTLP TracesData without the redacted attributes. Each span gets its own resource and scope.
func (l Rules) Apply(t testing.TB, otlp []byte) []byte {
	t.Helper()
	in, err := (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(otlp)
	if err != nil {
		t.Fatal(err)
	}
	out := ptrace.NewTraces()
	for _, resource := range in.ResourceSpans().All() {
		for _, scope := range resource.ScopeSpans().All() {
			for _, span := range scope.Spans().All() {
				r := out.ResourceSpans().AppendEmpty()
				resource.Resource().CopyTo(r.Resource())
				r.SetSchemaUrl(resource.SchemaUrl())
				s := r.ScopeSpans().AppendEmpty()
				scope.Scope().CopyTo(s.Scope())
				s.SetSchemaUrl(scope.SchemaUrl())
				span.CopyTo(s.Spans().AppendEmpty())
				for _, rule := range l {
					rule.apply(r.Resource(), s.Scope(), s.Spans().At(0))
				}
			}
		}
	}
	b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(out)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func (r *Rule) apply(resource pcommon.Resource, scope pcommon.InstrumentationScope, span ptrace.Span) {
	if uint64(span.StartTimestamp()) >= r.StartedBefore && !slices.Contains(r.Traces, trace.ID(span.TraceID())) {
		return
	}
	remove := func(of storage.FieldOf, m pcommon.Map) {
		if r.Scope == of || r.Scope == redaction.AnyScope {
			m.RemoveIf(func(key string, _ pcommon.Value) bool { return key == r.Key })
		}
	}
	remove(storage.OfResource, resource.Attributes())
	remove(storage.OfScope, scope.Attributes())
	remove(storage.OfSpan, span.Attributes())
	for _, e := range span.Events().All() {
		remove(storage.OfEvent, e.Attributes())
	}
	for _, link := range span.Links().All() {
		remove(storage.OfLink, link.Attributes())
	}
}
