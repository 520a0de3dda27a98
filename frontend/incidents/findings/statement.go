package findings

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/differences"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/statements"
	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// This file finds the statement that a finding quotes.

// A sample of statements has up to statementTraces traces, and statementsOfTrace calls of each.
const statementTraces, statementsOfTrace = 100, 100

// statementSample has the share of each statement in a sample of calls, and their durations.
type statementSample struct {
	shares    map[string]float64
	durations map[string][]float64
}

// median returns NaN if the sample lacks the statement.
func (s *statementSample) median(text string) float64 {
	durations := slices.Sorted(slices.Values(s.durations[text]))
	if len(durations) == 0 {
		return math.NaN()
	}
	return durations[len(durations)/2]
}

// findStatement sets the statement of a finding about a database or a cache: the one that has most of the added
// slow, failed or repeated calls. A statement that was always slow or frequent has not added any. It sets none if all
// are affected alike.
func (f *finder) findStatement(ctx context.Context, found *Finding, during period) error {
	g := found.group
	lead := g.lead()
	if !isStore(lead.dependency) || lead.connects() {
		return nil
	}
	added, err := f.addedStatements(ctx, g, during)
	if err != nil || len(added) == 0 {
		return err
	}
	texts := slices.Sorted(maps.Keys(added))
	first := slices.MaxFunc(texts, func(a, b string) int { return cmp.Compare(added[a], added[b]) })
	if first == lead.operation { // a stage that has only its name
		return nil
	}
	if !lead.isCount() && !slices.ContainsFunc(found.Causes, namesStatement) {
		found.statementsAlike, err = f.areAlike(ctx, g, during, added, first)
		if err != nil || found.statementsAlike {
			return err
		}
	}
	found.Statement = first
	found.statementShare = added[first]
	return nil
}

// addedStatements returns the share that each statement has of the calls which a group has added.
func (f *finder) addedStatements(ctx context.Context, g *ranked, during period) (map[string]float64, error) {
	lead := g.lead()
	// usual is the share of the selected calls that there would be anyway.
	selection, usual, stored := "true", lead.before/lead.now, lead.during.StoredCalls/max(lead.now, 1)
	if !lead.isCount() {
		selection = g.fleet.badCalls(lead.condition)
		usual = lead.usual.Share(lead.test) / lead.during.Share(lead.test)
		stored = lead.during.StoredBad(lead.test)
	}
	now, err := f.sampleStatements(ctx, g, selection, during, stored)
	if err != nil || len(now.shares) == 0 || usual >= 1 {
		return nil, err
	}
	before := new(statementSample)
	if usual >= tally.RareShare {
		before, err = f.sampleStatements(ctx, g, selection, g.beforehand(), usual*stored)
		if err != nil {
			return nil, err
		}
	}
	added := map[string]float64{}
	for text, share := range now.shares {
		added[text] = max(share-usual*before.shares[text], 0)
	}
	return asShares(added), nil
}

// areAlike reports whether the other statements are about as often bad as the first, or have slowed down about as much.
// If all take five times as long, only the slowest may be above the bound of a test.
func (f *finder) areAlike(ctx context.Context, g *ranked, during period, added map[string]float64, first string) (bool, error) {
	lead := g.lead()
	now, err := f.sampleStatements(ctx, g, "true", during, lead.during.StoredCalls)
	others := 1 - now.shares[first]
	if err != nil || others < tally.RareShare || now.shares[first] == 0 {
		return false, err
	}
	before := new(statementSample)
	if lead.what() == Slow {
		before, err = f.sampleStatements(ctx, g, "true", g.beforehand(), lead.during.StoredCalls)
		if err != nil {
			return false, err
		}
	}
	badness := func(text string) float64 { return added[text] / now.shares[text] }
	slowdown := func(text string) float64 { return now.median(text) / before.median(text) }
	leastBadness := badness(first) / differences.MinContrast
	leastSlowdown := max(slowdown(first)/2, changes.MinFactor)
	var alike float64
	for _, text := range slices.Sorted(maps.Keys(now.shares)) {
		if text != first && (badness(text) >= leastBadness || slowdown(text) >= leastSlowdown) {
			alike += now.shares[text]
		}
	}
	return alike >= tally.Bulk*others, nil
}

// sampleStatements samples the calls of a group's lead that match a selection. stored is about how many match in the
// time of the group.
func (f *finder) sampleStatements(ctx context.Context, g *ranked, selection string, p period, stored float64) (*statementSample, error) {
	lead := g.lead()
	query := spansOf(lead.senders(), lead.narrowed(cmp.Or(lead.peerFilter, lead.callsByRules()))+" && "+selection) + " | select(" + statements.Fields + ")"
	expected := stored * time.Duration(p.End-p.Start).Minutes() / g.minutes()
	listed, err := f.searchSample(ctx, p, spans.Selection{Query: query, Page: statementTraces, SpansOfTrace: statementsOfTrace}, expected, newerHalf)
	calls, durations := map[string]float64{}, map[string][]float64{}
	for i := range listed.Traces {
		for _, set := range listed.Traces[i].Spansets {
			for j := range set.Spans {
				call := spans.Of(&set.Spans[j])
				text := statements.Of(&call, f.request.Rules.Derived)
				calls[text] += float64(set.Matched) / float64(len(set.Spans))
				durations[text] = append(durations[text], float64(trace.Duration(set.Spans[j].Start, set.Spans[j].End)))
			}
		}
	}
	return &statementSample{asShares(calls), durations}, err
}

// asShares divides counts by their sum. It returns nil if that is 0.
func asShares(counts map[string]float64) map[string]float64 {
	all := tally.Total(slices.Sorted(maps.Values(counts))) // a fixed order gives the same sum every time
	if all == 0 {
		return nil
	}
	for text := range counts {
		counts[text] /= all
	}
	return counts
}

// namesStatement reports whether a cause is the text of a statement.
func namesStatement(c Cause) bool {
	return slices.Contains(semconv.DBQuery, differences.KeyOf(c.Attribute))
}
