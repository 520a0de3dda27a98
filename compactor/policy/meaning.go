package policy

import (
	"slices"
	"strings"
	"sync"

	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/retention"
)

// meanings returns a retention.Configured.MeaningOf, by the rules with which a thinning would judge the tenant's spans now.
func (k *Keeper) meanings() func(query string) string {
	rules := sync.OnceValue(func() *derived.Rules { // most tenants never need them
		return k.Rules(k.ID.Owner())
	})
	return func(query string) string { return meaningOf(query, rules) }
}

// meaningOf returns the IDs of the functions that compute the derived fields of a query. The result is only compared, so
// the IDs may have any form.
func meaningOf(query string, rules func() *derived.Rules) string {
	q, err := traceql.Parse(query)
	if err != nil { // thinning reports that
		return ""
	}
	var ids []string
	used := scan.DerivedIn(q.Pipeline)
	if used.Operations {
		ids = append(ids, "operations "+rules().OperationsID())
	}
	if used.Facts {
		ids = append(ids, "facts "+derived.FactsID())
	}
	if used.Weights {
		ids = append(ids, "weights "+rules().WeightsID())
	}
	if used.Environments {
		ids = append(ids, "environments "+rules().EnvironmentsID())
	}
	return strings.Join(ids, ", ")
}

// MeansOtherwise reports whether a recorded rule of a policy would have another meaning if spans were judged by some rules.
func MeansOtherwise(p *retention.Policy, rules *derived.Rules) bool {
	differs := func(r retention.Rule) bool {
		return r.Meaning != "" && r.Meaning != meaningOf(r.Query, func() *derived.Rules { return rules })
	}
	return slices.ContainsFunc(p.Lists, func(l retention.Rules) bool { return slices.ContainsFunc(l.List, differs) })
}
