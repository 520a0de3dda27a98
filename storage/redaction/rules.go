package redaction

import (
	"bytes"
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// Rule removes an attribute from the spans of some traces, and from all spans that start before some time.
// What it selects depends on the span alone, and not on when the span arrived or where it is stored.
type Rule struct {
	Attribute
	Traces        TraceSet // nil: none
	StartedBefore uint64   // in nanoseconds since the Unix epoch
}

// TraceSet is an immutable set of traces, which may be too large for memory. It is safe for concurrent use.
type TraceSet interface {
	// Has returns the indexes of those of ids that are in the set. nil means none. ids may be in any order.
	Has(ctx context.Context, ids []trace.ID) (storage.Bitmap, error)
	// InSource reports whether a source may hold a trace of the set.
	InSource(ctx context.Context, src storage.Source) (bool, error)
}

// IDs returns a TraceSet in memory.
func IDs(ids ...trace.ID) TraceSet {
	return sortedIDs(slices.SortedFunc(slices.Values(ids), compareIDs))
}

type sortedIDs []trace.ID

func compareIDs(a, b trace.ID) int { return bytes.Compare(a[:], b[:]) }

func (s sortedIDs) Has(_ context.Context, ids []trace.ID) (storage.Bitmap, error) {
	out := storage.NewBitmap(len(ids))
	for i := range ids {
		if _, ok := slices.BinarySearchFunc(s, ids[i], compareIDs); ok {
			out.Set(i)
		}
	}
	return out, nil
}

func (s sortedIDs) InSource(ctx context.Context, src storage.Source) (bool, error) {
	places, err := src.Locate(ctx, s)
	return slices.ContainsFunc(places, func(at storage.Location) bool { return at.Found }), err
}

// List is the rules that apply to some spans. An empty list redacts nothing.
type List []Rule

// Covers reports whether a rule removes a field from some spans.
func (l List) Covers(f storage.Field) bool {
	return slices.ContainsFunc(l, func(r Rule) bool { return r.Is(f) })
}

// Affects reports whether a source may hold an attribute that must be removed. If it does not, it can be read
// and kept as it is. For a block, ask both parts.
func (l List) Affects(ctx context.Context, src storage.Source) (bool, error) {
	bounds, ok := src.Bounds()
	if !ok {
		return false, nil
	}
	return l.affects(ctx, src, bounds.MinStart)
}

// AffectsBatches is Affects for the batches of a live source, which may have grown beyond its bounds.
func (l List) AffectsBatches(ctx context.Context, src storage.Source, batches []storage.Batch) (bool, error) {
	minStart := ^uint64(0)
	for _, b := range batches {
		minStart = min(minStart, b.Times().MinStart)
	}
	return l.affects(ctx, src, minStart)
}

func (l List) affects(ctx context.Context, src storage.Source, minStart uint64) (bool, error) {
	var selecting List
	for _, r := range l {
		selects := minStart < r.StartedBefore
		if !selects && r.Traces != nil {
			var err error
			if selects, err = r.Traces.InSource(ctx, src); err != nil {
				return false, err
			}
		}
		if selects {
			selecting = append(selecting, r)
		}
	}
	if len(selecting) == 0 {
		return false, nil
	}
	names, err := storage.NamesOf(ctx, src)
	return slices.ContainsFunc(names, selecting.Covers), err
}

// Rows returns the rows of some traces that a rule selects. first has the first row of each trace, followed
// by the number of rows. times encloses the rows. starts returns the start of each row, and is called only
// if times does not settle the question.
func (r *Rule) Rows(ctx context.Context, ids []trace.ID, first []uint32, times storage.Times, starts func() ([]int64, error)) (storage.Bitmap, error) {
	n := int(first[len(ids)])
	rows := storage.NewBitmap(n)
	if times.MaxStart < r.StartedBefore {
		rows.SetRange(0, n)
		return rows, nil
	}
	if times.MinStart < r.StartedBefore {
		list, err := starts()
		if err != nil {
			return nil, err
		}
		for row, start := range list {
			if uint64(start) < r.StartedBefore {
				rows.Set(row)
			}
		}
	}
	if r.Traces != nil {
		traces, err := r.Traces.Has(ctx, ids)
		if err != nil {
			return nil, err
		}
		for at := range traces.Each {
			rows.SetRange(int(first[at]), int(first[at+1]))
		}
	}
	return rows, nil
}

// RowsOf is Rows for a batch.
func (r *Rule) RowsOf(ctx context.Context, b storage.Batch) (storage.Bitmap, error) {
	t := &storage.TraceRows{First: []uint32{uint32(b.Rows())}}
	if r.Traces != nil {
		var err error
		if t, err = storage.TraceIDsOf(ctx, b); err != nil {
			return nil, err
		}
	}
	return r.Rows(ctx, t.IDs, t.First, b.Times(), func() ([]int64, error) {
		c, err := b.Column(ctx, storage.Field{Of: storage.OfStart})
		if err != nil {
			return nil, err
		}
		return c.Ints(), nil
	})
}

// choice is a List whose trace sets were asked about some traces. It needs no I/O for their spans.
type choice struct {
	rules  List
	traces []map[trace.ID]bool // by rule
}

func (l List) choose(ctx context.Context, ids []trace.ID) (*choice, error) {
	c := &choice{l, make([]map[trace.ID]bool, len(l))}
	for n, r := range l {
		if r.Traces == nil {
			continue
		}
		has, err := r.Traces.Has(ctx, ids)
		if err != nil {
			return nil, err
		}
		c.traces[n] = map[trace.ID]bool{}
		for at := range has.Each {
			c.traces[n][ids[at]] = true
		}
	}
	return c, nil
}

// rulesOf appends a byte for each rule: 1 if it selects the encoded span, and otherwise 0.
func (c *choice) rulesOf(dst, span []byte) []byte {
	id, start := idAndStart(span)
	for n := range c.rules {
		if dst = append(dst, 0); start < c.rules[n].StartedBefore || c.traces[n][id] {
			dst[len(dst)-1] = 1
		}
	}
	return dst
}

// attributes returns the attributes of the rules that rulesOf has found.
func (c *choice) attributes(rules []byte) (list []Attribute) {
	for n, selects := range rules {
		if selects != 0 {
			list = append(list, c.rules[n].Attribute)
		}
	}
	return list
}
