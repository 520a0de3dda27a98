package findings

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/clewtrace/clew/analysis/differences"
	"github.com/clewtrace/clew/analysis/spans"
	"github.com/clewtrace/clew/analysis/statements"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
)

// A sample of statements has up to statementTraces traces, and statementsOfTrace calls of each.
const statementTraces, statementsOfTrace = 100, 100

// minUsualShare is the share of the selected calls from which it matters what the usual ones run.
const minUsualShare = 0.05

// findStatement sets the statement of a finding about a database or a cache: the one that has most of the added
// slow, failed or repeated calls. A statement that was always slow or frequent has not added any.
func (f *finder) findStatement(ctx context.Context, found *Finding, during period) error {
	g := found.group
	lead := g.lead()
	if lead.dependency.Kind != rollups.Database && lead.dependency.Kind != rollups.Cache || lead.connects() {
		return nil
	}
	calls := cmp.Or(lead.peerFilter, lead.callsByRules())
	// usual is the share of the selected calls that there would be anyway.
	usual, stored := lead.before/lead.now, lead.during.StoredCalls/max(lead.now, 1)
	if !lead.isCount() {
		calls += " && " + lead.badCalls()
		usual, stored = lead.usual.share(lead.test)/lead.during.share(lead.test), lead.during.storedBad(lead.test)
	}
	query := spansOf(lead.spanService(), calls) + " | select(" + statements.Fields + ")"
	stored *= float64(during.to-during.from) / 1e9 / (60 * g.minutes())
	now, err := f.statementShares(ctx, query, during, stored)
	if err != nil || len(now) == 0 || usual >= 1 {
		return err
	}
	var before map[string]float64
	if usual >= minUsualShare {
		earlier := g.beforehand()
		before, err = f.statementShares(ctx, query, earlier, usual*stored*float64(earlier.to-earlier.from)/float64(during.to-during.from))
		if err != nil {
			return err
		}
	}
	var all, most float64
	for _, text := range slices.Sorted(maps.Keys(now)) {
		added := max(now[text]-usual*before[text], 0)
		all += added
		if added > most && text != "" {
			found.Statement, most = shortened(text), added
		}
	}
	found.statementShare = most / all
	return nil
}

// statementShares returns the share of each statement in a sample of the spans that match a query.
func (f *finder) statementShares(ctx context.Context, query string, p period, expected float64) (map[string]float64, error) {
	traces, err := f.searchSample(ctx, p, spans.Selection{Query: query, Page: statementTraces, SpansOfTrace: statementsOfTrace}, expected)
	shares := map[string]float64{}
	var all float64
	for i := range traces {
		for _, set := range traces[i].Spansets {
			for j := range set.Spans {
				call := spans.Of(&set.Spans[j])
				weight := float64(set.Matched) / float64(len(set.Spans))
				shares[statements.Of(&call, derived.FromContext(ctx))] += weight
				all += weight
			}
		}
	}
	for text := range shares {
		shares[text] /= all
	}
	return shares, err
}

// statementSentence says how many of the affected calls run the statement of a finding.
func statementSentence(f *Finding) string {
	calls := "additional calls"
	if f.Kind != Calls {
		calls = "additional " + adjectiveOf(f.Kind) + " calls"
	}
	if f.statementShare >= 0.9 {
		return fmt.Sprintf("Nearly all of the %s run %q.", calls, f.Statement)
	}
	return fmt.Sprintf("About %s of the %s run %q.", percent(f.statementShare), calls, f.Statement)
}

// namesStatement reports whether a cause is the text of a statement.
func namesStatement(c Cause) bool {
	return slices.Contains(semconv.DBQuery, differences.KeyOf(c.Attribute))
}
