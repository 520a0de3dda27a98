package columns

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// Part is a storage.Source for either the normal traces or the out-of-window traces of a Set.
//
// A trace becomes out of window when one of its spans arrives with an out-of-window time. The two parts of
// an open Set divide the traces as they were when Parts was called. A query that reads one part after the
// other therefore cannot miss a trace that leaves the window in between.
type Part struct {
	s           *Set
	outOfWindow bool
	rows        uint32 // of the Set when Parts was called
}

// Parts returns the two sources of the Set.
func (s *Set) Parts() [2]storage.Source {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return [2]storage.Source{&Part{s, false, s.nrows}, &Part{s, true, s.nrows}}
}

// has reports whether the trace belongs to this part.
func (p *Part) has(t *Trace) bool {
	return (t.OutOfWindow && t.outOfWindowSince < p.rows) == p.outOfWindow
}

var _ storage.Outliner = (*Part)(nil)

// Name implements storage.Source.
func (p *Part) Name() string {
	if p.outOfWindow {
		return p.s.name + " (out of window)"
	}
	return p.s.name
}

// Release implements storage.Source. A Set lives as long as it is referenced.
func (p *Part) Release() {}

// Bounds implements storage.Source. The bounds of an open Set cover the spans that were appended before
// the call. They may be wider than necessary.
func (p *Part) Bounds() (b storage.Bounds, ok bool) {
	s := p.s
	s.mu.RLock()
	defer s.mu.RUnlock()
	t := s.bounds[0]
	if p.outOfWindow {
		if !s.bounds[1].any {
			return b, false
		}
		// A trace out of window may hold normal spans too.
		if t.any {
			t.add(s.bounds[1].minStart, s.bounds[1].maxEnd)
			t.add(s.bounds[1].maxStart, s.bounds[1].maxEnd)
		} else {
			t = s.bounds[1]
		}
	}
	if !t.any {
		return b, false
	}
	return storage.Bounds{
		MinStart: t.minStart, MaxStart: t.maxStart, MaxEnd: t.maxEnd,
		MaxTraceStart: t.maxStart, Spans: int(s.nrows), Traces: s.traces.n,
	}, true
}

// Fragment implements storage.Source.
func (p *Part) Fragment(ctx context.Context, dst []byte, id trace.ID) ([]byte, bool, error) {
	s := p.s
	s.mu.RLock()
	defer s.mu.RUnlock()
	t, ok := s.traces.find(&id)
	if !ok || !p.has(s.traces.at(t)) {
		return dst, false, nil
	}
	var e Emitter
	out, err := s.appendTrace(ctx, &e, dst, t)
	return out, err == nil, err
}

// Locate implements storage.Source.
func (p *Part) Locate(_ context.Context, ids []trace.ID) ([]storage.Location, error) {
	s := p.s
	s.mu.RLock()
	defer s.mu.RUnlock()
	out := make([]storage.Location, len(ids))
	for i := range ids {
		if t, ok := s.traces.find(&ids[i]); ok {
			if tr := s.traces.at(t); p.has(tr) {
				out[i] = storage.Location{Ordinal: t, Start: tr.Start, End: tr.End, Found: true}
			}
		}
	}
	return out, nil
}

// Operations implements storage.Source.
func (p *Part) Operations(ctx context.Context, add func(service, name string, kind uint8)) error {
	var s *Set
	var own storage.Bitmap
	if err := p.s.readSettled(ctx, func() { s, own = p.s.freezeLocked(), p.tracesLocked() }); err != nil {
		return err
	}
	counted := storage.FullBitmap(s.NumOps())
	if s.replaced != nil || own != nil { // only rows that do not count here may have an operation
		clear(counted)
		for r := range s.nrows {
			if row := s.Row(r); !s.replaced.has(r) && (own == nil || own.Has(int(row.Trace))) {
				counted.Set(int(row.Op))
			}
		}
	}
	for i := range counted.Each {
		op := s.Op(uint32(i))
		add(op.Service, op.Name, uint8(op.Kind))
	}
	return nil
}

// tracesLocked returns the traces of the part, or nil if it has all of the Set.
func (p *Part) tracesLocked() storage.Bitmap {
	s := p.s
	if !p.outOfWindow && !s.bounds[1].any {
		return nil
	}
	own := storage.NewBitmap(s.traces.n)
	for t := range s.traces.n {
		if p.has(s.traces.at(uint32(t))) {
			own.Set(t)
		}
	}
	return own
}

// Services calls add for the service of each resource that has spans. It is much faster than Operations if
// span names contain IDs.
func (p *Part) Services(add func(service string)) {
	s := p.s.freeze()
	seen := make([]bool, len(s.services))
	for _, op := range s.ops {
		if !seen[op.resource] {
			seen[op.resource] = true
			add(s.services[op.resource])
		}
	}
}

// Summaries implements storage.Source.
func (p *Part) Summaries(ctx context.Context, ordinals []uint32) ([]storage.Summary, error) {
	out := make([]storage.Summary, len(ordinals))
	if err := p.s.summarize(ctx, ordinals, func(i int, sum storage.Summary, _ *summarizer) { out[i] = sum }); err != nil {
		return nil, err
	}
	return out, nil
}

// Outlines implements storage.Outliner.
func (p *Part) Outlines(ctx context.Context, ordinals []uint32, _ bool) ([]storage.Outline, error) {
	out := make([]storage.Outline, len(ordinals))
	err := p.s.summarize(ctx, ordinals, func(i int, sum storage.Summary, w *summarizer) {
		o := &out[i]
		o.Summary, o.IDs, o.Parents = sum, slices.Clone(w.ids), slices.Clone(w.lost)
		if w.root != nil {
			o.RootStart = w.root.Start
		}
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

// summarize calls yield with the index and the summary of each of some traces, in any order.
func (s *Set) summarize(ctx context.Context, ordinals []uint32, yield func(i int, sum storage.Summary, w *summarizer)) error {
	var withCopies []int
	w := summarizer{s: s}
	s.mu.RLock()
	for i, t := range ordinals {
		if i%1024 == 0 && ctx.Err() != nil {
			break
		}
		if w.distinctRows(context.Background(), s.traces.at(t).Last) {
			withCopies = append(withCopies, i)
		} else {
			yield(i, w.sum(s, t), &w)
		}
	}
	s.mu.RUnlock()
	for k := 0; k < len(withCopies) && ctx.Err() == nil; k++ {
		i := withCopies[k]
		s.mergeCopies(ordinals[i], func() {
			w.services = nil // the Set may have got further services
			w.distinctRows(context.Background(), s.traces.at(ordinals[i]).Last)
			yield(i, w.sum(s, ordinals[i]), &w)
		})
	}
	return ctx.Err()
}

// summarizer is the scratch space of summaries.
type summarizer struct {
	orderer
	ids  []trace.SpanID // sorted
	lost []trace.SpanID // parent IDs that are not in ids
	root *Row           // or nil
	// services maps a service number to 1 + its index in the current summary.
	services []int32
}

// earlier orders rows for choosing the root of a trace. See storage.Summary.
func (s *Set) earlier(a, b *Row) bool {
	x, y := s.Op(a.Op), s.Op(b.Op)
	return cmp.Or(cmp.Compare(a.Start, b.Start), bytes.Compare(a.SpanID[:], b.SpanID[:]), cmp.Compare(x.Service, y.Service), cmp.Compare(x.Name, y.Name)) < 0
}

// sum summarizes trace t, whose distinct rows w has.
func (w *summarizer) sum(s *Set, t uint32) storage.Summary {
	tr := s.traces.at(t)
	sum := storage.Summary{ID: tr.ID, Start: tr.Start, End: tr.End, Spans: len(w.rows)}
	w.ids, w.lost, w.root = w.ids[:0], w.lost[:0], nil
	for _, r := range w.rows {
		row := s.Row(r)
		w.ids = append(w.ids, row.SpanID)
		service := w.service(s, &sum, row)
		if service.Spans++; row.Status == storage.StatusError {
			sum.Errors++
			service.Errors++
		}
		if row.Parent.IsZero() && (w.root == nil || s.earlier(row, w.root)) {
			w.root = row
		}
	}
	if w.root != nil {
		sum.HasRoot = true
		sum.RootService, sum.RootName = s.serviceOf(w.root.Op), strings.Clone(s.nameOf(w.root.Op))
	}
	slices.SortFunc(w.ids, func(a, b trace.SpanID) int { return bytes.Compare(a[:], b[:]) })
	for _, r := range w.rows {
		if row := s.Row(r); !row.Parent.IsZero() {
			_, found := slices.BinarySearchFunc(w.ids, row.Parent, func(a, b trace.SpanID) int { return bytes.Compare(a[:], b[:]) })
			if !found {
				w.lost = append(w.lost, row.Parent)
			}
		}
	}
	sum.Orphans = len(w.lost)
	slices.SortFunc(sum.Services, func(a, b storage.ServiceCount) int { return cmp.Compare(a.Name, b.Name) })
	return sum
}

// service returns the summary's entry for a row's service, and adds the entry if necessary.
func (w *summarizer) service(s *Set, sum *storage.Summary, row *Row) *storage.ServiceCount {
	if w.services == nil {
		w.services = make([]int32, len(s.serviceIndex))
	}
	at, name := &w.services[s.serviceNums[row.Resource]], s.services[row.Resource]
	if *at == 0 || int(*at) > len(sum.Services) || sum.Services[*at-1].Name != name { // unset, or left over from an earlier summary
		sum.Services = append(sum.Services, storage.ServiceCount{Name: name})
		*at = int32(len(sum.Services))
	}
	return &sum.Services[*at-1]
}
