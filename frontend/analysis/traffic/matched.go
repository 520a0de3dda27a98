package traffic

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// MatchedEntries reports for each entry of rules.Roles, and then for each of rules.Outcomes, whether it is the first match
// of some spans in the minutes [from, to). The result is nil if they have no spans.
func MatchedEntries(ctx context.Context, source rollups.Source, id tenant.ID, rules Rules, from, to rollups.Minute) ([]bool, error) {
	q := &reading{Reader: NewReader(source, rules, from, to), ctx: ctx, tenant: id}
	req := q.wholeRange(ByOperation)
	a, err := q.storedOperations(*req)
	if err != nil || len(a.Series) == 0 {
		return nil, err
	}
	if err := q.learnFrom(req, a.Series); err != nil {
		return nil, err
	}
	if len(q.failed) > 0 {
		return nil, errors.New("some spans could not be read")
	}
	// With its index for a role, each entry shows where it has matched.
	q.rules.Roles = slices.Clone(rules.Roles)
	for i := range q.rules.Roles {
		q.rules.Roles[i].Role = derived.Role(strconv.Itoa(i))
	}
	matched := make([]bool, len(rules.Roles)+len(rules.Outcomes))
	applied := map[*limits.OutcomeRule]bool{}
	for _, s := range a.Series {
		p := q.partOf(s)
		applied[q.decideOutcome(&p, q.habitsOf(CallerOf(&p.Key)))] = true
		if i, err := strconv.Atoi(string(p.ruled)); err == nil {
			matched[i] = true
		}
	}
	for i := range rules.Outcomes {
		matched[len(rules.Roles)+i] = applied[&rules.Outcomes[i]]
	}
	return matched, nil
}
