package duplicates

import (
	"cmp"
	"context"
	"iter"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/trace"
)

// SideError is a read error that records which of the two sources failed.
type SideError struct {
	Later bool
	Err   error
}

func (e *SideError) Error() string { return e.Err.Error() }
func (e *SideError) Unwrap() error { return e.Err }

// chunkSpans is roughly how many spans, from both sides together, are compared at once.
const chunkSpans = 128 << 10

// ComparisonBytes estimates the most memory for comparing two sources that have so many traces and spans together.
func ComparisonBytes(traces, spans int) int64 {
	const traceBytes, spanBytes = 100, 150
	return 1 + int64(traces)*traceBytes + int64(min(spans, chunkSpans))*spanBytes
}

// Comparison compares traces that two sources share.
type Comparison struct {
	Earlier, Later *Spans
	Index          *Index // caches results for traces in live columns; may be nil
	// MaxSpans limits the spans of a trace in both sources together. Larger traces are not compared.
	MaxSpans int
	// Shard selects the traces to compare. The zero value selects all.
	Shard storage.Shard

	out Copies
	// The spans of Earlier and of Later, respectively, whose ID and start match a span on the other side.
	originals  []span
	candidates []candidate

	// Scratch space.
	a, b             []span
	startsA, startsB []int64
}

// candidate is a possible duplicate, with the indexes of its trace.
type candidate struct {
	Shared
	span
	equal bool
	// differs has its copies among the originals, if none equals it.
	differs []Differing
}

// Run returns the duplicate spans in the given traces. A source's error is returned as a *SideError.
func (c *Comparison) Run(ctx context.Context, list []Shared) (*Copies, error) {
	defer c.Earlier.Close()
	defer c.Later.Close()
	if !c.Shard.All() {
		list = slices.DeleteFunc(slices.Clone(list), func(s Shared) bool { return !c.Shard.Has(c.Later.fragment(s.Later).trace) })
	}
	list, err := c.prefilter(ctx, list)
	if err != nil {
		return nil, err
	}
	c.prepare(ctx, list, comparedThen)
	for len(list) > 0 {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		n := 0
		for ; n < len(list) && len(c.originals)+len(c.candidates) < chunkSpans; n++ {
			if err := c.add(ctx, list[n]); err != nil {
				return nil, err
			}
		}
		list = list[n:]
		if err := c.confirm(ctx); err != nil {
			return nil, err
		}
	}
	if len(c.out.traces) == 0 && len(c.out.tooLarge) == 0 && len(c.out.differing) == 0 {
		return nil, nil
	}
	slices.SortFunc(c.out.traces, func(a, b copied) int { return cmp.Compare(a.trace, b.trace) })
	return new(c.out), nil // &c.out would keep both sources in memory
}

// add collects the possible duplicates of one trace.
func (c *Comparison) add(ctx context.Context, s Shared) (err error) {
	a, b := c.Earlier.fragment(s.Earlier), c.Later.fragment(s.Later)
	if c.a, err = c.Earlier.appendSpans(ctx, c.a[:0], &a); err != nil {
		return &SideError{false, err}
	}
	if c.b, err = c.Later.appendSpans(ctx, c.b[:0], &b); err != nil {
		return &SideError{true, err}
	}
	before := len(c.candidates)
	c.originals = slices.AppendSeq(c.originals, alsoIn(c.a, c.b))
	for p := range alsoIn(c.b, c.a) {
		c.candidates = append(c.candidates, candidate{Shared: s, span: p})
	}
	if len(c.candidates) == before {
		c.Index.cacheCopies(c.pairOf(&a, &b), traceCopies{})
	}
	return nil
}

// alsoIn yields the spans of list whose ID and start also occur in others. Both lists must be sorted.
func alsoIn(list, others []span) iter.Seq[span] {
	return func(yield func(span) bool) {
		for _, p := range list {
			for len(others) > 0 && compareSpans(others[0], p) < 0 {
				others = others[1:]
			}
			if len(others) > 0 && compareSpans(others[0], p) == 0 && !yield(p) {
				return
			}
		}
	}
}

// record adds a trace to the result.
func (c *Comparison) record(s Shared, id *trace.ID, found traceCopies) {
	for _, d := range found.differing {
		d.Trace, d.Earlier.Place, d.Later.Place = *id, s.Earlier, s.Later
		c.out.differing = append(c.out.differing, d)
	}
	spans := found.equal
	if len(spans) == 0 {
		return
	}
	t := copied{hash: traceindex.Hash(id), trace: s.Later, first: s.Earlier}
	if !isAll(spans) {
		t.from = uint32(len(c.out.spans))
		c.out.spans = append(c.out.spans, spans...)
		t.to = uint32(len(c.out.spans))
	}
	c.out.traces = append(c.out.traces, t)
}

// confirm records the candidates that really are duplicates.
func (c *Comparison) confirm(ctx context.Context) error {
	list := c.candidates
	if len(list) == 0 {
		return nil
	}
	defer func() { c.originals, c.candidates = c.originals[:0], list[:0] }()
	err := c.markEqual(ctx)
	if err == nil {
		err = c.markDiffering(ctx)
	}
	if err != nil {
		return err
	}
	for from, to := 0, 0; from < len(list); from = to {
		s := list[from].Shared
		first, f := c.Earlier.fragment(s.Earlier), c.Later.fragment(s.Later)
		var found traceCopies
		for to = from; to < len(list) && list[to].Shared == s; to++ {
			p := &list[to]
			if found.differing = append(found.differing, p.differs...); p.equal {
				found.equal = append(found.equal, p.row-f.from)
			}
		}
		if slices.Sort(found.equal); len(found.equal) == int(f.to-f.from) {
			found.equal = allSpans
		}
		c.Index.cacheCopies(c.pairOf(&first, &f), found)
		c.record(s, f.trace, found)
	}
	return nil
}
