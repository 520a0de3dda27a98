package wire

import (
	"context"
	"strings"

	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
)

// withRules precedes Request.What if the answer depends on the tenant's derived.Rules. A process that would
// ignore the rules, or cannot parse span:operation or span:weight, does not know such a name, and sends columns instead.
const withRules = "with rules: "

// withEnvironments takes the place of withRules if the request has span:environment, which 0.3.0 cannot parse.
const withEnvironments = "with environments: "

// withClasses takes the place of both if the request has span:class, which 0.4.0 cannot parse.
const withClasses = "with classes: "

// withOutcomes takes the place of all three if the request has span:outcome or span:code, which 0.5.0 cannot parse.
const withOutcomes = "with outcomes: "

// formatWithoutRules selects the generation for a request without rules, as 0.3.0 sends and understands it.
const formatWithoutRules = 4

// withRulesOf returns the request with the rules of a context, if its answer depends on them.
func (r *Request) withRulesOf(ctx context.Context) *Request {
	rules := derived.FromContext(ctx)
	weighs := r.What == Edges || r.What == WeightedMetrics || r.What == WeightedCount
	query, _ := traceql.ParseSent(r.Query) // it is nil if there is no text, and the receiver reports an invalid one
	weighs = weighs || query != nil && query.ReadsWeights()
	used := scan.DerivedIn(query, &r.Field)
	hasDerivedField := used != derived.Parts{}
	hasStages := r.What == Edges && !rules.Earlier()
	if !hasDerivedField && !hasStages && (!weighs || rules.String() == "") {
		return r
	}
	out := *r
	out.What, out.Rules, out.RulesID = withRules+r.What, rules.String(), rules.ID()
	if used.Environments {
		out.What = withEnvironments + r.What
	}
	if used.Facts {
		out.What = withClasses + r.What
	}
	if used.Outcomes {
		out.What = withOutcomes + r.What
	}
	return &out
}

// OpenRules removes the rules from a request that was received, and returns a context that has them. It
// returns storage.ErrNotEvaluated if this release would compute other operations or weights from them.
func (r *Request) OpenRules(ctx context.Context) (context.Context, error) {
	what, has := strings.CutPrefix(r.What, withRules)
	for _, prefix := range []string{withEnvironments, withClasses, withOutcomes} {
		if !has {
			what, has = strings.CutPrefix(r.What, prefix)
		}
	}
	if !has {
		return derived.NewContext(ctx, (*derived.Rules)(nil).ForFormat(formatWithoutRules)), nil
	}
	rules, err := derived.ParseID(r.Rules, r.RulesID)
	if err != nil {
		return nil, storage.ErrNotEvaluated
	}
	r.What = what
	return derived.NewContext(ctx, rules), nil
}
