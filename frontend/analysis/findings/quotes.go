package findings

import (
	"cmp"
	"context"
	"encoding/hex"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/differences"
	"github.com/clewtrace/clew/frontend/analysis/findings/changes"
	"github.com/clewtrace/clew/frontend/analysis/findings/tally"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/statements"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/record"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// This file finds the texts that a finding quotes: a statement, the reason of a proxy, a logged exception and a root cause.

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
	if lead.dependency.Kind != rollups.Database && lead.dependency.Kind != rollups.Cache || lead.connects() {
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
		selection = g.fleet.badCalls(lead.episode)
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
	query := spansOf(lead.senders(), lead.narrowed(cmp.Or(lead.peerFilter, g.fleet.callsByRules(lead.subject)))+" && "+selection) + " | select(" + statements.Fields + ")"
	expected := stored * time.Duration(p.to-p.from).Minutes() / g.minutes()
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

// proxyReason returns what proxies say about the sampled calls of a group: the reasons that many have, commonest first.
func (g *group) proxyReason() string {
	counts := map[string]int{}
	all := 0
	for _, e := range g.episodes() {
		for _, s := range e.origins {
			counts[s.nearestProxyReason()]++
			all++
		}
	}
	reasons := slices.DeleteFunc(slices.Sorted(maps.Keys(counts)), func(reason string) bool {
		return reason == "" || float64(counts[reason]) < minRelevantShare*float64(all)
	})
	slices.SortStableFunc(reasons, func(a, b string) int { return counts[b] - counts[a] })
	return strings.Join(reasons, ", or that ")
}

// nearestProxyReason returns the reason of a span, of a proxy that passes its call on, or of the nearest one above it. A
// cancelled span only says that its caller has left.
func (s *span) nearestProxyReason() string {
	at := s
	for len(at.children) > 0 && at.children[len(at.children)-1].proxy && at.kind == kindClient {
		at = at.children[len(at.children)-1]
	}
	for at.awaited && (at.proxyReason == "" || at.outcome == derived.OutcomeCancelled) {
		at = at.parent
	}
	return at.proxyReason
}

// loggedExceptions selects the records of exceptions. The parent of a record is its span.
const loggedExceptions = `{ ` + record.Exceptions + ` } | select(span:parentID, event.` + semconv.ExceptionMessage + ", event." + semconv.ExceptionType + ")"

// spanKey identifies a span as a search result names it.
type spanKey struct {
	trace trace.ID
	id    string
}

// findLoggedException sets the message of a finding to the exception that most of its failed calls have logged, and
// its example to one of those calls. It changes nothing if they have logged none. query selects the calls.
func (f *finder) findLoggedException(ctx context.Context, found *Finding, query string, during period) error {
	calls, err := f.read(ctx, newSample(found.group.fleet), query, during, found.group.lead().during.StoredErrors, newerHalf)
	if err != nil || len(calls) == 0 {
		return err
	}
	callOf := map[spanKey]*span{}
	var ids []trace.ID
	for _, call := range calls {
		for _, s := range call.mayLogFailure() {
			callOf[spanKey{s.trace, s.id.String()}] = call
		}
		if !slices.Contains(ids, call.trace) {
			ids = append(ids, call.trace)
		}
	}
	reader := spans.Reader{Source: f.source, Tenant: f.tenant.Logs(), OnRead: f.addCompleteness}
	logged, err := reader.First(ctx, spans.Selection{Query: loggedExceptions, Sample: spans.ByID(ids), Page: len(ids), SpansOfTrace: maxJudgedCalls,
		Within: storage.TimeRange{Start: during.from, End: during.to + traceMargin}})
	if err != nil {
		return err
	}
	message, with := commonestText(logged.Traces, semconv.ExceptionMessage, callOf)
	// Messages with IDs in them all differ.
	if kind, ofKind := commonestText(logged.Traces, semconv.ExceptionType, callOf); len(ofKind) > 2*len(with) {
		message, with = kind, ofKind
	}
	if float64(len(with)) >= minExplained*float64(len(calls)) {
		found.Message = message
		found.Example = with[0].example()
	}
	return nil
}

// addException reads the stack trace of the exception with a finding's message, in the trace of its example. That has
// its type, and what it wraps: frameworks wrap all kinds of failures in one exception. withRecords has it look in log
// records too.
func (f *finder) addException(ctx context.Context, found *Finding, withRecords bool, during period) error {
	if found.Message == "" || found.Example == nil {
		return nil
	}
	var id trace.ID
	if _, err := hex.Decode(id[:], []byte(found.Example.TraceID)); err != nil {
		return err
	}
	const stack = "event." + semconv.ExceptionStack
	stacks := spans.Selection{Query: "{ " + stack + " != nil } | select(" + stack + ")", Sample: spans.ByID([]trace.ID{id}), Page: 1,
		SpansOfTrace: maxJudgedCalls, Within: storage.TimeRange{Start: during.from - min(during.from, traceMargin), End: during.to + traceMargin}}
	tenants := []tenant.ID{f.tenant}
	if withRecords {
		tenants = append(tenants, f.tenant.Logs())
	}
	for _, of := range tenants {
		read, err := spans.Reader{Source: f.source, Tenant: of, OnRead: f.addCompleteness}.First(ctx, stacks)
		if err != nil {
			return err
		}
		found.quoteStacks(read.Traces)
		if found.RootCause != "" {
			break
		}
	}
	return nil
}

// quoteStacks takes what says more than Message from the first selected stack traces whose outermost exception has it.
func (f *Finding) quoteStacks(read []traceql.TraceMatch) {
	if len(read) == 0 || len(read[0].Spansets) == 0 {
		return
	}
	message := strings.TrimSuffix(f.Message, "…")
	for _, s := range read[0].Spansets[0].Spans {
		for _, a := range s.Attributes {
			outer := errorkind.InStack(a.Value.S)
			isSame := strings.Contains(outer.Type+": "+outer.Message, message) || outer.Message != "" && strings.Contains(message, outer.Message)
			if !isSame {
				continue
			}
			name := outer.Type[strings.LastIndex(outer.Type, ".")+1:]
			if outer.Message != "" && strings.HasPrefix(message, outer.Message) && name != "Error" && !strings.Contains(message, name) {
				f.exception = cmp.Or(f.exception, name)
			}
			root := errorkind.RootCause(a.Value.S)
			_, said, _ := strings.Cut(root, ": ")
			if root != "" && !strings.Contains(message, cmp.Or(said, root)) {
				f.RootCause = root
				return
			}
		}
	}
}

// mayLogFailure returns the spans in which the exception of a failed call may be logged: those of its service inside
// it, and those around it, whose handlers catch the exception.
func (s *span) mayLogFailure() (found []*span) {
	for inside := range s.below {
		if inside.service == s.service {
			found = append(found, inside)
		}
	}
	for ; !s.isOuter(); s = s.parent {
		found = append(found, s.parent)
	}
	return found
}

// commonestText returns the value of an attribute that the records of most calls have, and those calls.
func commonestText(records []traceql.TraceMatch, key string, callOf map[spanKey]*span) (text string, calls []*span) {
	with := map[string][]*span{}
	for i := range records {
		for _, set := range records[i].Spansets {
			for j := range set.Spans {
				r := spans.Of(&set.Spans[j])
				call, value := callOf[spanKey{records[i].ID, r.AsText("span:parentID")}], r.AsText(key)
				if call != nil && value != "" && !slices.Contains(with[value], call) {
					with[value] = append(with[value], call)
				}
			}
		}
	}
	for _, value := range slices.Sorted(maps.Keys(with)) {
		if len(with[value]) > len(calls) {
			text, calls = value, with[value]
		}
	}
	return text, calls
}
