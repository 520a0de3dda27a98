// Package flushed is the flush journal: an ingester's own record of which portions are flushed.
//
// The manifest has the same information, but an operator can delete it, rebuild it or restore an
// older one. WAL segments are deleted whole, so they still hold flushed records for some time.
// Without the journal, replay would bring removed data back.
//
// A portion enters the journal only after a manifest has covered it. A lost entry therefore never
// loses spans; it only leaves the decision to the manifest again. The journal is a file beside the
// WAL, not a kind of WAL record, so that releases which do not know it can still read the WAL.
package flushed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/statefile"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// keepBuilt is how long an ingester keeps entries for its own flushes, for replicas that were down at
	// the time. A manifest keeps an idle stream for the same time.
	keepBuilt = 7 * 24 * time.Hour
	// maxEntries bounds the journal after a compaction. The oldest entries go first.
	maxEntries = 100_000
	// compactSlack is how many lines the file may have beyond twice what its last compaction left.
	compactSlack = 256
	// syncEvery is how often Run writes new entries.
	syncEvery = time.Second
)

// WAL is the part of the WAL that a Journal needs.
type WAL interface {
	// Next is the position of the next record.
	Next() wal.Position
	// Oldest is a position below which no record can be replayed any more.
	Oldest() wal.Position
}

// Role says whether an ingester built a portion or only held a replica of it.
type Role bool

// A builder's entries outlive its WAL records, because replicas ask about them.
const (
	Builder Role = true
	Replica Role = false
)

// Journal is safe for concurrent use. Only Sync and Run wait for the disk.
type Journal struct {
	disk   vfs.FS
	name   string
	log    WAL
	logger *slog.Logger

	// writing holds a token while the file is written, and guards the next three fields.
	writing   chan struct{}
	lines     int  // in the file
	compacted int  // entries that the last compaction left
	rewrite   bool // the file is missing, damaged or outdated, so nothing may be appended

	mu      sync.Mutex
	index   map[portion.Stream]block.Intervals // union of entries and pending
	entries []*entry                           // oldest first; they never change
	pending map[pendingKey]*entry              // not handed to the disk yet
	dirty   bool                               // the file differs from entries
}

type pendingKey struct {
	portion.Stream
	Role
}

// Open reads the journal in dir. It writes nothing.
func Open(disk vfs.FS, dir string, log WAL, logger *slog.Logger) (*Journal, error) {
	j := &Journal{disk: disk, name: path.Join(dir, fileName), log: log, logger: logger, writing: make(chan struct{}, 1), pending: map[pendingKey]*entry{}}
	raw, err := statefile.Read(disk, j.name)
	if j.rewrite = err != nil; err != nil && !errors.Is(err, fs.ErrNotExist) {
		logger.Warn("cannot read the flush journal; the manifests alone decide what is replayed", "file", j.name, "err", err)
	}
	var damaged int
	if j.entries, damaged, err = decode(raw); err != nil {
		return nil, fmt.Errorf("%s: %w", j.name, err)
	}
	if damaged > 0 {
		j.rewrite, j.dirty = true, true
		logger.Warn("skipped damaged or half-written lines of the flush journal; the manifests alone decide about their spans", "file", j.name, "lines", damaged)
	}
	next := log.Next()
	for _, e := range j.entries {
		e.Below = min(e.Below, next) // it is higher if it was written without this WAL
	}
	j.lines = len(j.entries)
	j.compacted = j.compact(log.Oldest())
	return j, nil
}

// Add records that a manifest has covered some portions. Sync makes that durable. The entry
// lasts as long as the WAL segments that exist now. The WAL moves live records to later segments,
// so add portions after their records were dropped, even if they were added before.
func (j *Journal) Add(of portion.Set, role Role) {
	below := j.log.Next()
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(of.Seqs) == 0 {
		return
	}
	e := j.pending[pendingKey{of.Stream, role}]
	if e == nil {
		e = &entry{Format: format, Tenant: of.Tenant, Coverage: of.Coverage()}
		j.pending[pendingKey{of.Stream, role}] = e
	}
	if e.Below = below; role == Builder {
		e.BuiltAt = time.Now().Unix()
	}
	addAll(&e.Intervals, of.Seqs)
	j.addToIndex(of)
}

func addAll(to *block.Intervals, seqs block.Intervals) {
	for _, v := range seqs {
		to.Add(v.From, v.To)
	}
}

func (j *Journal) addToIndex(of portion.Set) {
	seqs := j.index[of.Stream]
	addAll(&seqs, of.Seqs)
	j.index[of.Stream] = seqs
}

// Has reports whether a portion is flushed.
func (j *Journal) Has(id portion.ID) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.index[id.Stream].Contains(id.Seq)
}

// Among returns the flushed portions of a set.
func (j *Journal) Among(of portion.Set) block.Intervals {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.index[of.Stream].Intersect(of.Seqs)
}

// BuiltSince returns the synced entries that this ingester has flushed itself since a time.
func (j *Journal) BuiltSince(t time.Time) (out []portion.Set) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, e := range j.entries {
		if e.BuiltAt >= t.Unix() {
			out = append(out, portion.Covered(e.Tenant, &e.Coverage))
		}
	}
	return out
}

// Forget removes the entries of some tenants, so that replay recovers their spans. Call it before
// the journal is used. Sync makes it durable.
func (j *Journal) Forget(which func(tenant.ID) bool) {
	before := len(j.entries)
	j.entries = slices.DeleteFunc(j.entries, func(e *entry) bool { return which(e.Tenant) })
	if len(j.entries) < before {
		j.rewrite, j.dirty = true, true
		j.compacted = j.compact(j.log.Oldest())
	}
}

// Sync returns when everything that was added before is durable. After an error the entries stay
// in memory, and the next call writes them.
func (j *Journal) Sync(ctx context.Context) error {
	select {
	case j.writing <- struct{}{}:
		defer func() { <-j.writing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	oldest := j.log.Oldest()
	j.mu.Lock()
	if len(j.pending) == 0 && !j.dirty {
		j.mu.Unlock()
		return nil
	}
	from := len(j.entries)
	for _, e := range j.pending {
		j.entries = append(j.entries, e)
	}
	clear(j.pending)
	write := statefile.Append
	if j.lines += len(j.entries) - from; j.rewrite || j.lines > 2*j.compacted+compactSlack {
		j.compacted = j.compact(oldest)
		write, from, j.lines = statefile.Replace, 0, j.compacted
	}
	entries := j.entries[from:]
	j.mu.Unlock()

	err := write(j.disk, j.name, encode(entries))
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.rewrite, j.dirty = err != nil, err != nil; err != nil {
		return fmt.Errorf("write the flush journal: %w", err)
	}
	return nil
}

// compact merges a builder's entries by stream, drops the entries that nobody can need, and
// returns how many are left. Nothing is pending, and the caller holds mu.
func (j *Journal) compact(oldest wal.Position) int {
	var kept []*entry
	built := map[portion.Stream]*entry{}
	for _, e := range j.entries {
		stream := portion.Covered(e.Tenant, &e.Coverage).Stream
		switch sum := built[stream]; {
		case e.BuiltAt == 0:
			kept = append(kept, e)
		case sum == nil:
			first := *e
			first.Intervals = slices.Clone(e.Intervals)
			built[stream], kept = &first, append(kept, &first)
		default:
			addAll(&sum.Intervals, e.Intervals)
			sum.Below, sum.BuiltAt = max(sum.Below, e.Below), max(sum.BuiltAt, e.BuiltAt)
		}
	}
	expired := time.Now().Add(-keepBuilt).Unix()
	kept = slices.DeleteFunc(kept, func(e *entry) bool { return e.Below <= oldest && e.BuiltAt < expired })
	slices.SortStableFunc(kept, func(a, b *entry) int { return cmp.Compare(a.Below, b.Below) })
	j.entries = slices.Clone(kept[max(0, len(kept)-maxEntries):])
	j.index = map[portion.Stream]block.Intervals{}
	for _, e := range j.entries {
		j.addToIndex(portion.Covered(e.Tenant, &e.Coverage))
	}
	return len(j.entries)
}

// Run syncs the journal until ctx ends. A failure stops nothing else: a full disk gets its space
// back only if flushed WAL records are dropped all the same.
func (j *Journal) Run(ctx context.Context) {
	failing := false
	for range wait.Every(ctx, syncEvery) {
		err := j.Sync(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			j.logger.Warn("cannot write the flush journal; retrying every second", "file", j.name, "err", err)
		}
		failing = err != nil
	}
}
