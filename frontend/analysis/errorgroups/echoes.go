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
	spans  int
	weight float64
	// echoes has the weights by the origin's group, and then by its service.
	echoes map[string]map[string]float64
	// round has the votes of all groups in the same traces.
	round map[string]*votes
}

// tracer is the state of findEchoes.
type tracer struct {
	*finder
	known      []string // the sorted IDs of all groups
	classifier *errorkind.Worker
	votes      map[string]*votes // by group
	// refusals has the IDs of the origins that are groups of refused spans.
	refusals map[string]bool
	// oneIn is the number of row groups that each searched one stands for.
	oneIn float64
}

// findEchoes sets EchoOf in the groups of the answer. The counts do not depend on it, so a search that fails only
// leaves groups untraced.
func (f *finder) findEchoes(parent context.Context, known []string) error {
	half, cancelHalf := memory.WithHalfTheTime(parent)
	defer cancelHalf()
	ctx, cancel := context.WithTimeout(half, echoTime)
	defer cancel()
	t := &tracer{finder: f, known: known, classifier: new(errorkind.Classifier).Worker(), votes: map[string]*votes{}, oneIn: 1,
		refusals: map[string]bool{}}
	exhausted := map[string]bool{}
	for round := range echoRounds {
		open := map[string]*Group{}
		for _, g := range f.out.Groups {
			if !exhausted[g.ID] && !t.hasVotes(g, enoughTraced) && (round == 0 || len(open) < groupsOfRound) {
				open[g.ID] = g
			}
		}
		if len(open) == 0 {
			break
		}
		all, err := t.sample(ctx, open)
		if err != nil {
			break
		}
		for id := range open {
			exhausted[id] = all
		}
	}
	complete := t.complete()
	for _, g := range f.out.Groups {
		if t.hasVotes(g, minTraced) {
			t.votes[g.ID].apply(g, complete)
			t.markRefusals(g)
		} else {
			f.out.Untraced++
		}
	}
	return parent.Err()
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
	fields := t.selected()
	if t.Apart.needsClasses() { // they take as long as all other fields
		fields += ", span:class"
	}
	// Many small groups would take all rounds, which then read the same traces several times.
	rounds := 1
	if len(open) > groupsOfRound && stored <= joinedRounds*t.traced {
		rounds = joinedRounds
	}
	share := float64(rounds*t.traced) * t.oneIn / float64(stored)
	selection := spans.Selection{
		Query:  fmt.Sprintf("{ %s } && { } | select(%s, resource.service.namespace, %s)", t.narrowed(where), fields, origin.LinkFields),
		Within: storage.TimeRange{Start: uint64(t.Start.UnixNano()), End: uint64(t.End.UnixNano())},
		Sample: spans.ByHash(share, searchedSpans), SpansOfTrace: t.spansOfTrace, Page: tracedPage,
	}
	found, read := map[string]*votes{}, 0
	var cut []storage.Summary
	reader := spans.Reader{Source: t.q, Tenant: t.tenant, MaxTraces: t.MaxTraces}
	_, err = reader.Each(ctx, &selection, func(_ context.Context, page *traceql.SearchAnswer) error {
		if page.Sampled && len(page.Traces) == 0 {
			t.oneIn *= float64(t.traced)
		}
		for i := range page.Traces {
			match := &page.Traces[i]
			t.oneIn = max(t.oneIn, match.OneIn)
			read += match.Spans
			if match.Start < selection.Within.Start || match.End > selection.Within.End {
				cut = append(cut, match.Summary)
			} else {
				t.judge(match, found)
			}
		}
		if read >= rounds*tracedSpans {
			return spans.ErrStop
		}
		return nil
	})
	if err == nil && len(cut) > 0 {
		err = t.judgeCut(ctx, reader, selection, cut, found)
	}
	for id := range open {
		if v, before := found[id], t.votes[id]; v != nil && (before == nil || v.spans > before.spans) {
			t.votes[id] = v
		}
	}
	return share >= 1, err
}

// judgeCut reads again the traces that cross an end of a selection's time range, because a cause may lie beyond it.
func (t *tracer) judgeCut(ctx context.Context, reader spans.Reader, s spans.Selection, cut []storage.Summary, found map[string]*votes) error {
	var ids []trace.ID
	first, last := uint64(max(t.Start.Add(-spanMargin).UnixNano(), 1)), uint64(t.End.Add(spanMargin).UnixNano())
	for i := range cut {
		ids = append(ids, cut[i].ID)
		s.Within.Start = min(s.Within.Start, max(cut[i].Start, first))
		s.Within.End = max(s.Within.End, min(cut[i].End+1, last))
	}
	s.Sample = spans.ByID(ids)
	_, err := reader.Each(ctx, &s, func(_ context.Context, page *traceql.SearchAnswer) error {
		for i := range page.Traces {
			t.judge(&page.Traces[i], found)
		}
		return nil
	})
	return err
}

// judge adds the errors of a trace to the votes of their groups.
func (t *tracer) judge(match *traceql.TraceMatch, found map[string]*votes) {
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
				found[id] = &votes{echoes: map[string]map[string]float64{}, round: found}
			}
			found[id].add(n, origin, n.origin != n && (origin != id || n.probe != nil || n.wrapsOrigin()))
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

func (v *votes) add(n *node, origin string, isEcho bool) {
	v.spans++
	v.weight += 1 + n.Extra
	if !isEcho {
		return
	}
	if v.echoes[origin] == nil {
		v.echoes[origin] = map[string]float64{}
	}
	v.echoes[origin][errorkind.Clip(n.origin.Service, errorkind.MaxText)] += 1 + n.Extra
}

// withCounted returns the votes of a group, scaled to its count. The echoes of complete origins are counted in the
// traces of those, since the group's own sample has too few of a rare origin. The sample divides the rest.
func (v *votes) withCounted(g *Group, complete map[string]*votes) *votes {
	out := &votes{weight: float64(g.Count), echoes: map[string]map[string]float64{}}
	rest := out.weight
	sampled := v.weight
	for id, origin := range complete {
		counted := origin.round[g.ID]
		// The sample has more if the origin also has errors outside Request.Part.
		if counted == nil || counted.weightOf(id) < v.weightOf(id) {
			continue
		}
		out.echoes[id] = counted.echoes[id]
		rest -= counted.weightOf(id)
		sampled -= v.weightOf(id)
	}
	for id, byService := range v.echoes {
		if out.echoes[id] != nil {
			continue
		}
		out.echoes[id] = map[string]float64{}
		for service, weight := range byService {
			out.echoes[id][service] = weight / sampled * max(rest, 0)
		}
	}
	return out
}

func (v *votes) weightOf(origin string) (sum float64) {
	for _, weight := range v.echoes[origin] {
		sum += weight
	}
	return sum
}

// apply divides the count of a group as its votes are divided. The parts never add up to more than the count.
func (v *votes) apply(g *Group, complete map[string]*votes) {
	if v.spans < storedCount(g) {
		g.EchoSample = v.spans
		v = v.withCounted(g, complete)
	}
	weight, given := 0.0, 0
	for _, id := range slices.Sorted(maps.Keys(v.echoes)) {
		byService, origin := v.echoes[id], errorcount.Origin{Group: id}
		most := 0.0
		for _, service := range slices.Sorted(maps.Keys(byService)) {
			weight += byService[service]
			if byService[service] > most {
				origin.Service, most = service, byService[service]
			}
		}
		origin.Count = min(int(math.Round(weight/v.weight*float64(g.Count))), g.Count) - given
		given += origin.Count
		if origin.Count > 0 {
			g.EchoOf = append(g.EchoOf, origin)
		}
	}
	slices.SortFunc(g.EchoOf, func(a, b errorcount.Origin) int { return cmp.Or(b.Count-a.Count, strings.Compare(a.Group, b.Group)) })
}
