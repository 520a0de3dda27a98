package search

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// Enumeration lists all matching traces, however many there are. It may take longer than a snapshot is
// valid, so it proceeds in rounds, each with a new snapshot. A round searches some blocks that no earlier
// round has searched, newest first. The round that runs out of such blocks also searches the ingesters. By
// then every source of one snapshot has been searched, so merges and uploads in between lose no trace.
type Enumeration struct {
	// IDs, if not nil, are the traces to look for, in ascending order. Otherwise a program selects them.
	IDs []trace.ID
	// Within is the time range in which a trace must have a span that the program returns.
	Within storage.TimeRange
	// Overlapping, if not zero, keeps only the traces that overlap this time range.
	Overlapping storage.TimeRange
	// Skip reports whether a part of a block need not be searched. It may be nil.
	Skip func(PartKey) bool
	// Found gets matches, in any order and perhaps repeatedly. Calls do not overlap. An error ends the round.
	Found func(context.Context, []trace.ID) error
	// A round starts no further blocks after the time For, or after blocks with MaxTraces traces if that is
	// not 0.
	For       time.Duration
	MaxTraces int
	// LiveAnyway makes a round search the ingesters even if blocks remain.
	LiveAnyway bool
}

// PartKey identifies a part of a block.
type PartKey [16]byte

// Round is the result of one round of an Enumeration.
type Round struct {
	// Searched and Failed are the parts that the round has tried.
	Searched, Failed []PartKey
	// Last means that no untried block remains, and that the ingesters were asked.
	Last bool
	// Missing names what could not be read. MissingLive reports that some of it is no block of the manifest.
	Missing     []storage.FailedSource
	MissingLive bool
	// SpansLeft of Spans are in sources that no round has tried.
	Spans, SpansLeft int64
}

type enumerator struct {
	*Enumeration
	set        *view.Set
	columns    *columnFinder     // nil for IDs
	withCopies map[trace.ID]bool // of the sources that are being searched
	inRange    []int32
	// whole means that a match depends on all fragments of a trace. A missing source could then cause a
	// wrong match, so nothing is reported after a failure.
	whole bool
	// unsettled means that the last sources must be searched again, because a missing fragment of one of
	// their matches may be the one that overlaps the time range.
	unsettled bool

	mu       sync.Mutex // serializes Found, and guards foundErr
	foundErr error
}

// Enumerate runs one round. program is the compiled query. Both are nil if e has IDs.
func Enumerate(ctx context.Context, set *view.Set, e *Enumeration, query *traceql.Query, program *engine.Program) (*Round, error) {
	began, n, out := time.Now(), &enumerator{Enumeration: e, set: set}, new(Round)
	set.RequireChecks() // outdated rows can both hide a match and cause a wrong one
	sources, err := set.WithSpansIn(ctx, e.Within, snapshot.Encloses)
	if err != nil {
		return nil, err
	}
	var filter *snapshot.ValueFilter
	if program != nil {
		varying := varyingFields(query.Pipeline)
		n.columns, n.whole, filter = newColumnFinder(set, program), !program.PerSpan(), set.NewValueFilter(program.Wanted())
		n.columns.mayLoseMatch, n.inRange = varying > 0, sources
		keepBlocksWithCopies(filter, set, sources, varying, nil)
	}
	var live, blocks []int32
	for _, i := range sources {
		switch out.Spans += int64(set.Sources[i].Bounds.Spans); {
		case !set.Sources[i].InManifest():
			live = append(live, i)
		case e.Skip == nil || !e.Skip(n.keyOf(i)):
			blocks = append(blocks, i)
		}
	}
	for traces := 0; len(blocks) > 0; {
		group := blocks[:max(1, set.AtOnceWith(ctx, blocks[:min(len(blocks), set.Concurrency)], matchBytes+split.TraceBytes))]
		blocks = blocks[len(group):]
		unfiltered, err := filter.Skip(ctx, slices.Clone(group), len(group))
		if err == nil {
			err = n.search(ctx, unfiltered, group)
		}
		if err != nil {
			return nil, err
		}
		for _, i := range group {
			if traces += set.Sources[i].Bounds.Traces; set.Sources[i].Failed || n.unreliable() || n.unsettled {
				out.Failed = append(out.Failed, n.keyOf(i))
			} else {
				out.Searched = append(out.Searched, n.keyOf(i))
			}
		}
		if time.Since(began) >= e.For || e.MaxTraces > 0 && traces >= e.MaxTraces {
			break
		}
	}
	if out.Last = len(blocks) == 0; out.Last || e.LiveAnyway {
		if err := n.search(ctx, live, live); err != nil {
			return nil, err
		}
		live = nil
	}
	for _, i := range slices.Concat(blocks, live) {
		out.SpansLeft += int64(set.Sources[i].Bounds.Spans)
	}
	out.Missing, out.MissingLive = n.missing()
	return out, nil
}

func (n *enumerator) keyOf(i int32) PartKey {
	part, _ := n.set.Sources[i].BlockKey()
	key := PartKey(part.Block)
	if part.OutOfWindow {
		key[0] ^= 0x80 // no block is made so far in the future
	}
	return key
}

func (n *enumerator) unreliable() bool { return n.whole && !n.set.Completeness.Complete() }

func (n *enumerator) missing() (all []storage.FailedSource, live bool) {
	c, blocks := &n.set.Completeness, 0
	if all = slices.Clone(c.Failed); c.Replaying {
		all = append(all, storage.FailedSource{Name: "recent spans", Reason: "an ingester is replaying its WAL"})
	}
	for i := range n.set.Sources {
		if src := &n.set.Sources[i]; src.Failed && src.InManifest() {
			blocks++
		}
	}
	return all, len(all) > blocks
}

// search reports the matches in a group of sources, of which the value filter has left some.
func (n *enumerator) search(ctx context.Context, sources, group []int32) (err error) {
	n.unsettled = false
	var candidates []split.Trace
	if n.columns != nil {
		if candidates, err = n.onlyJudgedWhole(ctx, sources, group); err != nil {
			return err
		}
	}
	if sources = n.set.Working(sources); len(sources)+len(candidates) == 0 {
		return nil
	}
	if n.columns == nil {
		n.set.FreeMemory(ctx)
	} else {
		defer clear(n.columns.matched)
		if err := n.columns.prepare(ctx, sources); err != nil || n.unreliable() {
			return err
		}
	}
	unsure := make([][]split.Trace, len(sources))
	reading, _ := snapshot.RowGroupsEach(ctx, len(sources))
	err = n.set.Read(reading, sources, func(step context.Context, k int, _ storage.Source) (err error) {
		v := n.set.View(sources[k])
		if n.columns != nil {
			unsure[k], err = n.searchColumns(step, v, func(ids []trace.ID) { n.report(ctx, ids) })
			return err
		}
		ids, err := v.Find(step, n.IDs)
		n.report(ctx, ids)
		return err
	})
	if err == nil && n.foundErr == nil {
		err = n.verify(ctx, append(slices.Concat(unsure...), candidates...))
	}
	if n.foundErr != nil {
		return n.foundErr
	}
	return err
}

// onlyJudgedWhole returns the traces of a group whose fragments do not show whether they match: those with differing
// copies, which it also sets as withCopies, and the straddling ones. The value filter has left some sources of the group.
func (n *enumerator) onlyJudgedWhole(ctx context.Context, sources, group []int32) (list []split.Trace, err error) {
	var found [][]split.Trace
	if n.columns.mayLoseMatch {
		found, err = n.set.FindTracesWithCopies(ctx, sources, n.inRange)
	} else {
		err = n.set.FindOutdated(ctx, sources)
	}
	if err != nil {
		return nil, err
	}
	list, n.withCopies = slices.Concat(found...), map[trace.ID]bool{}
	for k := range list {
		n.withCopies[list[k].ID] = true
	}
	straddling, err := n.columns.straddling(ctx, group, nil)
	return append(list, straddling...), err
}

// report keeps an error of Found apart, because it must not count as the failure of a source.
func (n *enumerator) report(ctx context.Context, ids []trace.ID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(ids) > 0 && n.foundErr == nil {
		n.foundErr = n.Found(ctx, ids)
	}
}

// searchColumns reports the traces that match by their spans in one source. It returns those that cannot be
// judged without their other fragments.
func (n *enumerator) searchColumns(ctx context.Context, v view.View, report func([]trace.ID)) (unsure []split.Trace, err error) {
	found, err := n.columns.match(ctx, v, math.MaxInt)
	if err != nil {
		return nil, err
	}
	for _, m := range found {
		if len(m.traces) == 0 {
			continue
		}
		rows, err := m.Spans.Traces(ctx)
		if err != nil {
			return nil, err
		}
		sure := make([]trace.ID, 0, len(m.traces))
		for _, at := range m.traces {
			t := split.TraceAt(rows, at, v.Source)
			if t.Unsure = m.Split != nil && m.Split.Has(int(at)); t.Unsure || n.withCopies[t.ID] || !n.overlaps(&t) {
				unsure = append(unsure, t)
			} else {
				sure = append(sure, t.ID)
			}
		}
		report(sure)
	}
	return unsure, nil
}

func (n *enumerator) overlaps(t *split.Trace) bool {
	return snapshot.Extent{From: t.Start, To: t.End}.In(n.Overlapping)
}

// verify reports the traces that match on all of their fragments.
func (n *enumerator) verify(ctx context.Context, list []split.Trace) error {
	list, err := oncePerTrace(ctx, list)
	if err == nil {
		err = n.set.Split.Locate(ctx, list)
	}
	if err != nil || len(list) == 0 {
		return err
	}
	list, err = n.columns.verify(ctx, slices.DeleteFunc(list, func(t split.Trace) bool { return !n.overlaps(&t) }))
	n.unsettled = n.Overlapping != (storage.TimeRange{}) && !n.set.Completeness.Complete()
	if err != nil || n.unreliable() {
		return err
	}
	ids := make([]trace.ID, len(list))
	for k := range list {
		ids[k] = list[k].ID
	}
	n.report(ctx, ids)
	return nil
}
