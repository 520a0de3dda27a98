package wire

import (
	"context"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
)

// rulesPrefixes precede Request.What if the answer depends on the tenant's derived.Rules. All mean the same. Release
// 0.6.0 sends the first whose fields the request has, and otherwise the last.
var rulesPrefixes = []struct {
	text   string
	fields []traceql.Intrinsic
}{
	{withTraceScope, nil},
	{"with outcomes: ", []traceql.Intrinsic{traceql.SpanOutcome, traceql.SpanCode, traceql.SpanCallOutcome}},
	{"with classes: ", []traceql.Intrinsic{traceql.SpanClass}},
	{"with environments: ", []traceql.Intrinsic{traceql.SpanEnvironment}},
	{"with rules: ", nil},
}

// withTraceScope is for a query with a field trace.KEY. Release 0.6.0 cannot parse that, and declines an unknown What.
const withTraceScope = "with the trace scope: "

// withRulesOf returns the request with the rules of a context, if its answer depends on them. The default weights
// need none, because they follow from the span's trace state alone.
func (r *Request) withRulesOf(ctx context.Context) (*Request, error) {
	rules, err := derived.FromContext(ctx)
	if err != nil {
		return nil, err
	}
	query, _ := traceql.ParseSent(r.Query) // it is nil if there is no text, and the receiver reports an invalid one
	hasOwnWeights := query != nil && query.ReadsWeights() && rules.String() != ""
	hasDerivedField := scan.DerivedIn(query, &r.Field) != derived.Parts{}
	fields := traceql.Fields(query, &r.Field)
	hasTraceScope := slices.ContainsFunc(fields, func(f *traceql.Field) bool { return f.Scope == traceql.ScopeTrace })
	if r.What != Edges && !hasDerivedField && !hasOwnWeights && !hasTraceScope {
		return r, nil
	}
	out := *r
	out.Rules, out.RulesID = rules.String(), rules.ID()
	for _, prefix := range rulesPrefixes {
		out.What = prefix.text + r.What
		if hasTraceScope || slices.ContainsFunc(fields, func(f *traceql.Field) bool { return slices.Contains(prefix.fields, f.Intrinsic) }) {
			break
		}
	}
	return &out, nil
}

// OpenRules removes the rules from a request that was received, and returns a context that has them. It
// returns storage.ErrNotEvaluated if this process would compute something else than the sender.
func (r *Request) OpenRules(ctx context.Context) (context.Context, error) {
	for _, prefix := range rulesPrefixes {
		if what, has := strings.CutPrefix(r.What, prefix.text); has {
			rules, err := derived.ParseID(r.Rules, r.RulesID)
			if err != nil {
				return nil, storage.ErrNotEvaluated
			}
			r.What = what
			return derived.NewContext(ctx, rules), nil
		}
	}
	if r.What == Edges { // without rules, release 0.6.0 means the edges of block format 4
		return nil, storage.ErrNotEvaluated
	}
	return derived.NewContext(ctx, nil), nil
}
