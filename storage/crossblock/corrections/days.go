package corrections

import (
	"cmp"
	"context"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// The kinds of the summaries of a day; see package days. They depend on all blocks of the day, and are named after
// one of them.
const (
	DayOperations Kind = "day-operations1"
	DayEdges      Kind = "day-edges1"
)

// IsDay reports whether objects of the kind are summaries of days.
func (k Kind) IsDay() bool { return k == DayOperations || k == DayEdges }

// DayLength is a day in nanoseconds. A block belongs to the UTC day in which its last span starts.
const DayLength = uint64(24 * time.Hour)

// CompareAnchors orders the blocks of a day. Its summaries are named after the first greatest one, its anchor. That
// is the large block that begins last, so that a day is not due while it still gets spans.
func CompareAnchors(a, b *manifest.Entry) int {
	x, y := &a.Normal, &b.Normal
	return cmp.Or(cmp.Compare(min(x.Rows, LargeRows), min(y.Rows, LargeRows)), cmp.Compare(x.MinStart, y.MinStart))
}

// MaxDayBytes is the maximum size of the summary of a day. A store can read an object of this size whole.
const MaxDayBytes = 60 << 20

// MaxBytes returns the size of the largest object of a kind that is stored.
func (k Kind) MaxBytes() int {
	if k.IsDay() {
		return MaxDayBytes
	}
	return MaxBytes
}

// ReadRange returns a part of what Put was given, or backend.ErrNotFound. Unlike Read it verifies nothing, so the
// parts need their own checksums.
func ReadRange(ctx context.Context, store backend.Store, id tenant.ID, n Name, offset, length int64) ([]byte, error) {
	return store.ReadRange(ctx, n.Key(id), headerBytes+offset, length)
}
