package corrections

import (
	"strings"
	"time"

	"github.com/clewtrace/clew/storage/manifest"
)

// The compactor stores an object once it is due, and queries then ask for it. They do without one that is missing.

// MinRows is the number of spans from which a block is worth some further objects. However small it is, reading it
// from a bucket takes several round trips, and fetching an object takes one. Only tests change it.
var MinRows uint64 = 5_000

// LargeRows is MinRows for the kinds whose size hardly depends on the number of spans: samples, and summaries of days.
// It is also the MinRows of 0.6.0. Only tests change it.
var LargeRows uint64 = 100_000

// MinAge is the age by which a span's hour and the following hour have been compacted. Until then, each merge
// changes the digests of the nearby blocks.
const MinAge = 3 * time.Hour

// MergeAge is the time after which a block has been merged with the others of its hour, if it ever is.
const MergeAge = 70 * time.Minute

// IsOutOfWindow reports whether the edge deltas and summaries of a block are those of its out-of-window part. That is so
// if it has no other, as when old spans were imported.
func IsOutOfWindow(e *manifest.Entry) bool { return e.Normal.Traces == 0 && e.OutOfWindow.Traces > 0 }

// PartOf returns the part of a block that its edge deltas and summaries cover.
func PartOf(e *manifest.Entry) *manifest.Part {
	if IsOutOfWindow(e) {
		return &e.OutOfWindow
	}
	return &e.Normal
}

// Due reports whether a block's edge deltas are worth computing and fetching.
func Due(e *manifest.Entry, now time.Time) bool {
	p := PartOf(e)
	return p.Rows >= MinRows && p.MinStart < uint64(max(now.Add(-MinAge).UnixNano(), 0))
}

// SummariesDue reports whether some summaries of a block are. Spans that are loaded late do not wait for MergeAge,
// because many of their blocks are never merged.
func SummariesDue(e *manifest.Entry, now time.Time) bool {
	p := PartOf(e)
	newest := time.Unix(0, int64(min(uint64(e.Committed), p.MaxStart)))
	return p.Rows >= MinRows && (e.Level >= manifest.HourLevel || now.Sub(newest) > MergeAge)
}

// MaySummarize reports whether a cluster stores the summaries of a block once they are due. 0.6.0 looks for those of a
// tenant only while it has a large normal part, so others would outlive their blocks after a rollback.
func MaySummarize(e *manifest.Entry, mayMigrate bool) bool {
	return PartOf(e).Rows >= MinRows && (mayMigrate || e.Normal.Rows >= LargeRows)
}

// StaysWhole reports whether shards leave a block undivided for the sake of its summaries. All shards must decide
// alike, so these are the blocks that 0.6.0 summarizes.
func StaysWhole(e *manifest.Entry, now time.Time) bool {
	const unmergedAge = 2 * time.Hour
	return e.Normal.Rows >= LargeRows && (e.Level >= manifest.HourLevel || now.Sub(time.Unix(0, e.Committed)) > unmergedAge)
}

// Due reports whether the object of the kind that is named after a block is worth computing and fetching.
func (k Kind) Due(e *manifest.Entry, now time.Time) bool {
	switch {
	case (k.IsDay() || k.isSample()) && e.Normal.Rows < LargeRows:
		return false
	case k.IsSummary():
		return SummariesDue(e, now)
	}
	return Due(e, now)
}

// isSample reports whether the kind is a sample of a block's spans. That of a small block would have much of it.
func (k Kind) isSample() bool {
	return strings.HasPrefix(string(k), "own-calls") || strings.HasPrefix(string(k), "own-usage")
}
