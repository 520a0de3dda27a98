package wal

import (
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/clewtrace/clew/internal/vfs"
)

// Inspection describes the contents of a WAL that was opened read-only.
type Inspection struct {
	Header   Header
	Segments []SegmentInfo // oldest first
	Report   Report
	// Synced is the highest position below which some record says that everything was durable. Next is the
	// position of the next record.
	Synced, Next Position
	// SpareBytes is the size of the spare file, which waits to be reused.
	SpareBytes int64
}

// SegmentInfo describes one segment.
type SegmentInfo struct {
	Name    string
	Bytes   int64 // file size
	Tail    int64 // bytes after the last record, from a torn write or an earlier use of the file
	Base    Position
	End     Position // position after the last record
	Records int      // number of valid records
	Damaged bool
}

// maxInspections is how many times Inspect reads a WAL whose files keep changing before it trusts the
// damage that it found.
const maxInspections = 5

// Inspect reads the WAL in dir as Open and Replay do. It takes no lock and changes nothing, so a process
// may have the WAL open. It calls fn for every record, as Replay does. It calls reset before the first
// record, and again whenever it starts over because segments were deleted meanwhile.
func Inspect(ctx context.Context, fs vfs.FS, dir string, reset func(), fn func(Record) error) (*Inspection, error) {
	for try := 1; ; try++ {
		before, err := fs.ReadDir(dir)
		if err != nil {
			return nil, fmt.Errorf("inspect WAL %s: %w", dir, err)
		}
		reset()
		found, err := inspectOnce(ctx, fs, dir, fn)
		if err != nil {
			return nil, fmt.Errorf("inspect WAL %s: %w", dir, err)
		}
		after, err := fs.ReadDir(dir)
		if len(found.Report.Damaged) == 0 || try == maxInspections || err == nil && slices.Equal(before, after) {
			return found, nil
		}
	}
}

func inspectOnce(ctx context.Context, fs vfs.FS, dir string, fn func(Record) error) (*Inspection, error) {
	var opts Options
	opts.setDefaults()
	l := newLog(fs, dir, opts, nil)
	l.readOnly = true
	if err := l.load(); err != nil {
		return nil, err
	}
	found := &Inspection{Next: l.next}
	if st, err := fs.Stat(path.Join(dir, spareName)); err == nil {
		found.SpareBytes = st.Size
	}
	segs := slices.Clone(l.segs)
	rep, err := l.Replay(ctx, fn)
	if err != nil {
		return nil, err
	}
	found.Header, found.Report = l.opts.Header, rep
	for _, s := range segs {
		found.Synced = max(found.Synced, s.syncedEnd)
		found.Segments = append(found.Segments, SegmentInfo{Name: s.name, Bytes: s.disk, Tail: s.disk - s.size, Base: s.base, End: s.end,
			Records: len(s.recs), Damaged: s.damaged})
	}
	return found, nil
}
