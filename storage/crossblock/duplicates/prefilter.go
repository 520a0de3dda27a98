package duplicates

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
)

// prefilter returns the traces in which a span of each source has the same start time. It settles all
// other traces without reading span IDs: they have no duplicates, have a cached result, or are too large.
func (c *Comparison) prefilter(ctx context.Context, list []Shared) (out []Shared, err error) {
	c.prepare(ctx, list, comparedFirst)
	check := storage.NewCancelCheck(ctx)
	for _, s := range list {
		a, b := c.Earlier.fragment(s.Earlier), c.Later.fragment(s.Later)
		spans := int(a.to-a.from) + int(b.to-b.from)
		if err := check.Step(1 + spans/16); err != nil {
			return nil, err
		}
		if !a.overlaps(&b) {
			continue
		}
		if spans > c.MaxSpans {
			c.out.tooLarge = append(c.out.tooLarge, *a.trace)
			continue
		}
		both := c.pairOf(&a, &b)
		if found, ok := c.Index.cachedCopies(both); ok {
			c.record(s, a.trace, found)
			continue
		}
		if c.startsA, err = c.Earlier.appendStarts(ctx, c.startsA[:0], &a); err != nil {
			return nil, &SideError{false, err}
		}
		if c.startsB, err = c.Later.appendStarts(ctx, c.startsB[:0], &b); err != nil {
			return nil, &SideError{true, err}
		}
		if haveCommon(c.startsA, c.startsB) {
			out = append(out, s)
		} else {
			c.Index.cacheCopies(both, traceCopies{})
		}
	}
	return out, nil
}

// overlaps reports whether two fragments belong to the same trace and overlap in time.
func (f *fragment) overlaps(o *fragment) bool {
	return *f.trace == *o.trace && f.end >= o.start && o.end >= f.start
}

func (c *Comparison) pairOf(a, b *fragment) fragmentPair {
	return fragmentPair{c.Earlier.keyOf(a), c.Later.keyOf(b)}
}

// haveCommon reports whether two sorted lists have a number in common.
func haveCommon(a, b []int64) bool {
	if len(a) > len(b) {
		a, b = b, a
	}
	for _, n := range a {
		at, found := slices.BinarySearch(b, n)
		if found {
			return true
		}
		b = b[at:]
	}
	return false
}
