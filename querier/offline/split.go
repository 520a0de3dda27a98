package offline

import (
	"context"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

// spanBytes estimates the memory of a span while its trace is joined.
const spanBytes = 8 << 10

// addCandidates appends the split traces of a batch that may match, unless they were handled before.
func (s *selector) addCandidates(ctx context.Context, list []split.Trace, source int32, b *view.Batch) ([]split.Trace, error) {
	if b.Split == nil {
		return list, nil
	}
	maybe, err := s.program.MayMatch(ctx, b.Spans, b.Split)
	if err != nil || len(maybe) == 0 {
		return list, err
	}
	rows, err := b.Spans.Traces(ctx)
	if err != nil {
		return nil, err
	}
	for _, at := range maybe {
		if t := split.TraceAt(rows, at, source); s.isPending(&t) {
			list = append(list, t)
		}
	}
	return list, nil
}

// addStraddling is addCandidates for the traces of a source that may match because of spans outside the time range.
func (s *selector) addStraddling(ctx context.Context, list []split.Trace, source int32) ([]split.Trace, error) {
	more, err := s.set.Straddling(ctx, []int32{source}, s.program, s.isPending)
	return append(list, more...), checked(s.set, err)
}

// isPending reports whether a split trace is asked for, and was not handled before.
func (s *selector) isPending(t *split.Trace) bool {
	_, handled := s.joined[t.ID]
	return !handled && (s.only == nil || s.only[t.ID])
}

// addWithCopies appends the traces of a source that may match only once their copies are merged.
func (s *selector) addWithCopies(ctx context.Context, list []split.Trace, source int32) ([]split.Trace, error) {
	found, err := s.set.TracesWithCopies(ctx, []int32{source})
	if err = checked(s.set, err); err != nil {
		return nil, err
	}
	return append(list, slices.DeleteFunc(found[0], func(t split.Trace) bool { return !s.isPending(&t) })...), nil
}

// selectMerged passes on those of some merged spans that are selected.
func (s *selector) selectMerged(ctx context.Context, list []view.Merged) error {
	traces := map[trace.ID]*wholeTrace{}
	for _, m := range list {
		w := &wholeTrace{retentionWeight: m.Weight}
		for _, span := range Spans(m.OTLP) {
			w.fragments.Add(&span)
		}
		traces[m.ID] = w
	}
	return s.selectIn(ctx, traces)
}

// selectSplit joins traces, a few at a time, and passes on their selected spans. It does not use Set.Join,
// because that gives columns, from which the original OTLP cannot be restored.
func (s *selector) selectSplit(ctx context.Context, list []split.Trace) error {
	list, err := split.Distinct(ctx, list)
	if err == nil {
		err = checked(s.set, s.set.Split.Locate(ctx, list))
	}
	most := int(s.env.MaxMemoryBytes) / spanBytes
	for len(list) > 0 && err == nil {
		n, spans := 1, list[0].AllSpans()
		for ; n < len(list) && spans+list[n].AllSpans() <= most; n++ {
			spans += list[n].AllSpans()
		}
		err, list = s.join(ctx, list[:n]), list[n:]
	}
	return err
}

// wholeTrace is a trace whose fragments were joined.
type wholeTrace struct {
	fragments       Request
	spans           []Span // in the order of the rows of a batch
	retentionWeight uint32
}

func (s *selector) join(ctx context.Context, list []split.Trace) error {
	ctx, done := memory.Step(ctx)
	defer done()
	traces, err := s.readFragments(ctx, list)
	if err != nil {
		return err
	}
	return s.selectIn(ctx, traces)
}

// selectIn passes on the selected spans of traces whose fragments were read.
func (s *selector) selectIn(ctx context.Context, traces map[trace.ID]*wholeTrace) error {
	var all [][]byte
	for _, w := range traces {
		otlp := w.fragments.Take()
		t, err := trace.AssembleFor(ctx, otlp)
		if err != nil {
			return err
		}
		w.spans, all = inRowOrder(t), append(all, otlp)
	}
	set, err := columns.Assemble(all...)
	if err != nil {
		return err
	}
	batches, err := set.Batches(ctx)
	if err != nil {
		return err
	}
	for _, b := range batches {
		m, err := s.match(ctx, &view.Batch{Spans: b})
		if err != nil {
			return err
		}
		for _, at := range m.traces {
			w := traces[m.IDs[at]]
			if rows := int(m.First[at+1] - m.First[at]); rows != len(w.spans) {
				return fmt.Errorf("cannot join trace %s: it has %d spans, but %d rows", m.IDs[at], len(w.spans), rows)
			}
			if err := s.add(m, at, w.spans, w.retentionWeight); err != nil {
				return err
			}
		}
	}
	return nil
}

// readFragments reads all fragments of located traces, and charges them to ctx.
func (s *selector) readFragments(ctx context.Context, list []split.Trace) (map[trace.ID]*wholeTrace, error) {
	traces, held := map[trace.ID]*wholeTrace{}, memory.Of(ctx)
	var in split.BySource
	for k := range list {
		w := new(wholeTrace)
		for _, f := range list[k].Fragments() {
			in.Add(f, k)
			w.retentionWeight = max(w.retentionWeight, s.set.View(f.Source).Weight())
			s.joined[list[k].ID] = max(s.joined[list[k].ID], s.position[f.Source])
		}
		traces[list[k].ID] = w
	}
	err := s.set.ReadN(ctx, in.Sources, 1, func(ctx context.Context, k int, _ storage.Source) error {
		p, err := s.openPart(ctx, s.set, in.Sources[k])
		if err != nil {
			return err
		}
		byBatch, err := p.ByBatch(ctx, in.Ordinals[k])
		for n := 0; n < len(byBatch) && err == nil; n++ {
			if len(byBatch[n]) > 0 {
				err = readInto(ctx, traces, p, n, byBatch[n], held)
			}
		}
		return err
	})
	return traces, checked(s.set, err)
}

// readInto adds the fragments that batch n has of some traces.
func readInto(ctx context.Context, traces map[trace.ID]*wholeTrace, p *part, n int, wanted []uint32, held *memory.Account) error {
	ctx, done := memory.Step(ctx)
	defer done()
	rows, err := storage.TraceIDsOf(ctx, p.Batches[n])
	if err != nil {
		return err
	}
	return p.eachTrace(ctx, n, wanted, func(at uint32, spans []Span) error {
		to := &traces[rows.IDs[at]].fragments
		before := to.size
		for i := range spans {
			to.Add(&spans[i])
		}
		return held.Charge(2 * int64(to.size-before)) // once as OTLP, and once as columns
	})
}

// inRowOrder returns the spans of a trace in the order that every storage.Batch has.
func inRowOrder(t *trace.Trace) []Span {
	var l trace.Linker
	nodes := t.Nodes(nil)
	order, _ := l.Preorder(nodes, l.Parents(nodes, t.Less), t.Less)
	spans := make([]Span, len(order))
	for row, i := range order {
		scope := &t.Scopes[t.Spans[i].Scope]
		spans[row] = Span{Resource: t.Resources[scope.Resource].Raw, Scope: scope.Raw, Raw: t.Spans[i].Raw}
	}
	return spans
}
