package errorgroups

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/origin"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace"
)

// An error is an echo if it only repeats a failure below it in its trace. Groups are counted span by span, so which
// of their errors are echoes comes from a sample of whole traces. The first round samples all errors. Each further
// round samples the groups that have too few so far, which are rarer, at a higher rate.
const (
	echoRounds, groupsOfRound = 4, 24
	// The first round may do the work of joinedRounds, if that covers all errors.
	joinedRounds = 3
	// A group needs no further round once enoughTraced of its errors were judged, and has no echoes unless
	// minTraced were, or all.
	enoughTraced, minTraced = 30, 5
	// A round searches about searchedSpans spans, and reads up to tracedSpans, in pages of tracedPage traces.
	searchedSpans, tracedSpans, tracedPage = 2_000_000, 50_000, 500
	// echoTime is how long the answer waits for all rounds.
	echoTime = 4 * time.Second
)

// votes are the judged errors of one group.
type votes struct {
	spans int
	// traces has those of the first minTraced.
	traces []trace.ID
	// byBlock is set if they suffice however few they are, because they include one of each block that has any.
	byBlock bool
	// read has them as they were read, and scaled by the number of traces that each stands for.
	read, scaled weights
	// round has the votes of all groups in the same traces.
	round map[string]*votes
}

// weights divide some errors by their origins.
type weights struct {
	all float64
	// echoes has the weights by the origin's group, and then by its service.
	echoes map[string]map[string]float64
}

// tracer finds the echoes among the errors of a request.
type tracer struct {
	*finder
	known      []string // the sorted IDs of all groups
	classifier *errorkind.Worker
	votes      map[string]*votes // by group
	// refusals has the IDs of the origins that are groups of refused spans.
	refusals map[string]bool
	// exhausted has the IDs of the groups of which no larger sample can be had.
	exhausted map[string]bool
	// blocks is the traceql.TraceFilter.Blocks of all rounds, so that only the first waits for the store.
	blocks map[string]float64
	// inBlocks says where the errors are, by name, if blocks leaves some out.
	inBlocks []errorcount.BlockErrors
	// oneIn is the number of errors that each searched one stands for.
	oneIn float64

	rounds int // so far
	took   time.Duration
	failed bool
}

func (f *finder) newTracer(counted *errorcount.Answer) *tracer {
	t := &tracer{finder: f, known: counted.Known, classifier: new(errorkind.Classifier).Worker(), votes: map[string]*votes{}, oneIn: 1,
		refusals: map[string]bool{}, exhausted: map[string]bool{}}
	// Few errors are all read. No querier knows in which blocks those with logged exceptions are.
	if counted.Spans > joinedRounds*f.traced && len(f.joined) == 0 {
		c := chooseBlocks(counted.Blocks, f.drawn)
		t.blocks, t.oneIn = c.oneIn, float64(counted.Spans)/float64(max(counted.Spans-c.leftOut, 1))
		if c.leftOut > 0 {
			t.inBlocks = slices.SortedFunc(slices.Values(counted.Blocks), func(a, b errorcount.BlockErrors) int { return cmp.Compare(a.Name, b.Name) })
		}
	}
	return t
}

// trace runs further rounds, which prefer the first groups. It does not use their states. The counts do not depend on it,
// so a search that fails only leaves groups untraced.
func (t *tracer) trace(parent context.Context, groups []*Group, rounds int) {
	ctx, done := t.withTimeLeft(parent)
	defer done()
	for end := t.rounds + rounds; t.rounds < end && !t.failed; t.rounds++ {
		open := t.nextGroups(groups)
		if len(open) == 0 {
			return
		}
		all, err := t.sample(ctx, open)
		t.failed = err != nil
		for id := range open {
			t.exhausted[id] = all
		}
	}
}

// withTimeLeft returns a context with the rest of echoTime. The time until done counts against that.
func (t *tracer) withTimeLeft(parent context.Context) (_ context.Context, done func()) {
	half, cancelHalf := memory.WithHalfTheTime(parent)
	ctx, cancel := context.WithTimeout(half, echoTime-t.took)
	began := time.Now()
	return ctx, func() {
		cancel()
		cancelHalf()
		t.took += time.Since(began)
	}
}

// nextGroups returns the groups of the next round. From the third round on, those that would stay untraced come first.
func (t *tracer) nextGroups(groups []*Group) map[string]*Group {
	open := map[string]*Group{}
	addBelow := func(least int) {
		for _, g := range groups {
			if !t.exhausted[g.ID] && !t.hasVotes(g, least) && (t.rounds == 0 || len(open) < groupsOfRound) {
				open[g.ID] = g
			}
		}
	}
	if t.rounds >= 2 {
		addBelow(minTraced)
	}
	if len(open) == 0 {
		addBelow(enoughTraced)
	}
	return open
}

// setEchoes sets EchoOf in the groups of the answer.
func (t *tracer) setEchoes() {
	complete := t.complete()
	for _, g := range t.out.Groups {
		if v := t.votes[g.ID]; t.hasVotes(g, minTraced) || v != nil && v.byBlock {
			v.apply(g, complete)
			t.markRefusals(g)
		} else {
			t.out.Untraced++
		}
	}
}

// complete returns the votes of the groups whose traces were all read. A narrowed request has none, because an
// origin may have further errors outside it.
func (t *tracer) complete() map[string]*votes {
	if t.inRequests(everySpan) != everySpan {
		return nil
	}
	all := map[string]*votes{}
	for _, g := range t.out.Groups {
		if t.hasVotes(g, storedCount(g)) {
			all[g.ID] = t.votes[g.ID]
		}
	}
	return all
}

func storedCount(g *Group) int { return cmp.Or(g.StoredCount, g.Count) }

func (t *tracer) hasVotes(g *Group, least int) bool {
	v := t.votes[g.ID]
	return v != nil && v.spans >= min(least, storedCount(g))
}

// sample judges a uniform sample of the errors of some groups. The errors of other groups in those traces are no
// uniform sample, and do not count. all is true if no larger sample can be had.
func (t *tracer) sample(ctx context.Context, open map[string]*Group) (all bool, err error) {
	where := t.anyError()
	stored := 0
	if len(open) <= groupsOfRound {
		where += " && " + anyOf(open)
	}
	for _, g := range open {
		stored += storedCount(g)
	}
	// Many small groups would take all rounds, which then read the same traces several times.
	rounds := 1
	if len(open) > groupsOfRound && stored <= joinedRounds*t.traced {
		rounds = joinedRounds
	}
	share := float64(rounds*t.traced) * t.oneIn / float64(stored)
	selection := t.tracesWith(where)
	selection.Sample = spans.ByHash(share, searchedSpans)
	selection.Sample.Blocks = t.blocks
	found, read := map[string]*votes{}, 0
	var early, late []cutTrace
	_, err = t.traceReader().Each(ctx, &selection, func(_ context.Context, page *traceql.SearchAnswer) error {
		if t.blocks == nil && page.Sampled && len(page.Traces) == 0 {
			t.oneIn *= float64(t.traced)
		}
		for i := range page.Traces {
			match := &page.Traces[i]
			if t.blocks == nil {
				t.oneIn = max(t.oneIn, match.OneIn)
			}
			read += match.Spans
			switch cut := (cutTrace{match.ID, match.Start, match.End, match.OneIn}); {
			case cut.start < selection.Within.Start:
				early = append(early, cut)
			case cut.end > selection.Within.End:
				late = append(late, cut)
			default:
				t.judge(match, match.OneIn, found)
			}
		}
		if read >= rounds*tracedSpans {
			return spans.ErrStop
		}
		return nil
	})
	for _, cut := range [][]cutTrace{early, late} { // apart, or the search would ask all blocks in between
		if err == nil && len(cut) > 0 {
			err = t.judgeCut(ctx, selection, cut, found)
		}
	}
	for id := range open {
		if v, before := found[id], t.votes[id]; v != nil && (before == nil || v.spans > before.spans) {
			t.votes[id] = v
		}
	}
	return share >= 1, err
}

// tracesWith selects the whole traces that have a span with a condition.
func (t *tracer) tracesWith(where string) spans.Selection {
	fields := t.selected()
	if t.Apart.needsClasses() { // they take as long as all other fields
		fields += ", span:class"
	}
	return spans.Selection{
		Query:  fmt.Sprintf("{ %s } && { } | select(%s, resource.service.namespace, %s)", t.narrowed(where), fields, origin.LinkFields),
		Within: storage.TimeRange{Start: uint64(t.Start.UnixNano()), End: uint64(t.End.UnixNano())}, SpansOfTrace: t.spansOfTrace, Page: tracedPage,
	}
}

// traceReader reports no gaps, because the counts do not depend on it.
func (t *tracer) traceReader() spans.Reader {
	return spans.Reader{Source: t.q, Tenant: t.tenant, MaxTraces: t.MaxTraces}
}

// cutTrace is a trace of the sample that crosses an end of the time range.
type cutTrace struct {
	id         trace.ID
	start, end uint64
	oneIn      float64
}

// judgeCut reads some traces again, because a cause may lie beyond the time range.
func (t *tracer) judgeCut(ctx context.Context, s spans.Selection, cut []cutTrace, found map[string]*votes) error {
	oneIn := map[trace.ID]float64{}
	first, last := uint64(max(t.Start.Add(-spanMargin).UnixNano(), 1)), uint64(t.End.Add(spanMargin).UnixNano())
	s.Within = storage.TimeRange{Start: last, End: first}
	for _, c := range cut {
		oneIn[c.id] = c.oneIn
		s.Within.Start = min(s.Within.Start, max(c.start, first))
		s.Within.End = max(s.Within.End, min(c.end+1, last))
	}
	s.Sample = spans.ByID(slices.Collect(maps.Keys(oneIn)))
	_, err := t.traceReader().Each(ctx, &s, func(_ context.Context, page *traceql.SearchAnswer) error {
		for i := range page.Traces {
			t.judge(&page.Traces[i], oneIn[page.Traces[i].ID], found)
		}
		return nil
	})
	return err
}

// judge adds the errors of a trace to the votes of their groups. oneIn is as in traceql.TraceMatch.
func (t *tracer) judge(match *traceql.TraceMatch, oneIn float64, found map[string]*votes) {
	if len(match.Spansets) != 1 || match.Spansets[0].Matched > len(match.Spansets[0].Spans) {
		return
	}
	for _, n := range t.nodesOf(match.ID, match.Spansets[0].Spans) {
		if !n.hasError() || n.probe == n || !t.isCounted(n) {
			continue
		}
		origin, voted := t.groupOf(n.origin.class()), map[string]bool{}
		if n.origin.isRefusal && !t.isKnown(origin) {
			t.refusals[origin] = true
		}
		for _, class := range n.classes {
			id := t.groupOf(class)
			if voted[id] {
				continue
			}
			voted[id] = true
			if found[id] == nil {
				found[id] = &votes{round: found}
			}
			v, isEcho := found[id], n.origin != n && (origin != id || n.probe != nil || n.wrapsOrigin())
			if v.spans++; v.spans <= minTraced {
				v.traces = append(v.traces, match.ID)
			}
			v.read.add(n, origin, isEcho, 1)
			v.scaled.add(n, origin, isEcho, max(oneIn, 1))
		}
	}
}

// isCounted reports whether the request selects a span.
func (t *tracer) isCounted(n *node) bool {
	inRange := n.Start >= uint64(t.Start.UnixNano()) && n.Start < uint64(t.End.UnixNano())
	if t.WithProxies != nil {
		return inRange && t.WithProxies.Has(rollups.Node{Name: n.Service, Namespace: n.namespace})
	}
	return inRange && (t.Service == "" || n.Service == t.Service) && (t.Namespace == nil || n.namespace == *t.Namespace)
}

// groupOf returns the ID of the group that has the errors of a kind.
func (t *tracer) groupOf(c *errorkind.Class) string {
	if t.isKnown(c.FamilyID) && !t.isKnown(c.ID) {
		return c.FamilyID
	}
	return c.ID
}

func (t *tracer) isKnown(id string) bool {
	_, known := slices.BinarySearch(t.known, id)
	return known
}

func (t *tracer) markRefusals(g *Group) {
	for i := range g.EchoOf {
		g.EchoOf[i].Refused = t.refusals[g.EchoOf[i].Group]
	}
}

func (w *weights) add(n *node, origin string, isEcho bool, times float64) {
	weight := (1 + n.Extra) * times
	w.all += weight
	if isEcho {
		w.addEcho(origin, errorkind.Clip(n.origin.Service, errorkind.MaxText), weight)
	}
}

func (w *weights) addEcho(origin, service string, weight float64) {
	if w.echoes == nil {
		w.echoes = map[string]map[string]float64{}
	}
	if w.echoes[origin] == nil {
		w.echoes[origin] = map[string]float64{}
	}
	w.echoes[origin][service] += weight
}

func (w *weights) of(origin string) (sum float64) {
	for _, weight := range w.echoes[origin] {
		sum += weight
	}
	return sum
}

// withCounted returns the votes of a group, scaled to its count. The echoes of complete origins are counted in the
// traces of those, since the group's own sample has too few of a rare origin. The sample divides the rest.
func (v *votes) withCounted(g *Group, complete map[string]*votes) weights {
	out := weights{all: float64(g.Count), echoes: map[string]map[string]float64{}}
	rest := out.all
	sampled := v.scaled.all
	for id, origin := range complete {
		counted := origin.round[g.ID]
		// The sample has more if the origin also has errors outside Request.Part.
		if counted == nil || counted.read.of(id) < v.read.of(id) {
			continue
		}
		out.echoes[id] = counted.read.echoes[id]
		rest -= counted.read.of(id)
		sampled -= v.scaled.of(id)
	}
	for id, byService := range v.scaled.echoes {
		if out.echoes[id] != nil {
			continue
		}
		for service, weight := range byService {
			out.addEcho(id, service, weight/sampled*max(rest, 0))
		}
	}
	return out
}

// apply divides the count of a group as its votes are divided. The parts never add up to more than the count.
func (v *votes) apply(g *Group, complete map[string]*votes) {
	w := v.read
	if v.spans < storedCount(g) {
		g.EchoSample = v.spans
		w = v.withCounted(g, complete)
	}
	weight, given := 0.0, 0
	for _, id := range slices.Sorted(maps.Keys(w.echoes)) {
		byService, origin := w.echoes[id], errorcount.Origin{Group: id}
		most := 0.0
		for _, service := range slices.Sorted(maps.Keys(byService)) {
			weight += byService[service]
			if byService[service] > most {
				origin.Service, most = service, byService[service]
			}
		}
		origin.Count = min(int(math.Round(weight/w.all*float64(g.Count))), g.Count) - given
		given += origin.Count
		if origin.Count > 0 {
			g.EchoOf = append(g.EchoOf, origin)
		}
	}
	slices.SortFunc(g.EchoOf, func(a, b errorcount.Origin) int { return cmp.Or(b.Count-a.Count, strings.Compare(a.Group, b.Group)) })
}
