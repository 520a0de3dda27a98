// Package wal implements an ingester's write-ahead log: one sequence of records for all tenants, stored in
// segment files. It knows nothing about spans. Package portionlog defines the records, and cmd/clew
// inspects them.
//
//	0000000000000001.log   header | record | record | …   sealed
//	000000000401a3f0.log   header | record | …            active: the writer appends
//
//	header   the WAL's identity, and where all earlier segments end
//	record   head (position, length, CRCs) | data
//
// The WAL uses group commit without a timer. One goroutine writes. As soon as an fsync returns, it writes
// and fsyncs all waiting records. A caller appends a record, continues its work, and waits for the Commit
// before it acknowledges.
//
// A second goroutine, the cleaner, deletes segments that have no needed records. If only a few records of
// a segment are needed, it first appends them again. Each segment's header lists all earlier segments and
// proves where they end, and a deletion is recorded before it is done. This lets replay detect lost data.
package wal

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/versions"
)

// Position identifies a record. Positions increase strictly over the life of the WAL, across restarts, and
// are never reused. A record keeps its Position when cleaning moves it.
type Position uint64

// Kind is the type of a record. The user of the WAL defines its meaning.
type Kind uint8

// ErrClosed reports an append to a closed WAL.
var ErrClosed = errors.New("WAL is closed")

// Options configures a WAL. A zero field takes the default given in its comment.
type Options struct {
	SegmentBytes int64 // record bytes at which a segment is sealed; 64 MiB, at least 128
	MaxBytes     int64 // disk budget of all segments; 8 GiB
	MinFree      int64 // space to leave free on the disk; 256 MiB
	QueueBytes   int64 // bytes that may wait for the disk; 64 MiB
	Header       Header
	// Version returns the format version for new segments, which another release may have to read. If it
	// is nil, the newest version is used.
	Version    func() int
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

func (o *Options) setDefaults() {
	def := func(v *int64, d int64) {
		if *v == 0 {
			*v = d
		}
	}
	def(&o.SegmentBytes, 64<<20)
	// If one deletion record could fill a segment, every deletion would cause another.
	o.SegmentBytes = max(o.SegmentBytes, 128)
	def(&o.MaxBytes, 8<<30)
	def(&o.MinFree, 256<<20)
	def(&o.QueueBytes, 64<<20)
	if o.Version == nil {
		o.Version = func() int { return versions.Newest().Log }
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

// Log is a write-ahead log. All methods are safe for concurrent use.
type Log struct {
	fs   vfs.FS
	dir  string
	opts Options
	lock io.Closer
	// readOnly forbids all changes to the files. See Inspect.
	readOnly    bool
	m           *metrics
	writerDone  chan struct{} // closed when the writer has ended
	cleanerDone chan struct{} // closed when the cleaner has ended
	stopCleaner chan struct{} // closed to end the cleaner
	wakeUp      chan struct{} // wakes the cleaner; has capacity 1
	failed      chan struct{} // closed on a permanent failure

	mu            sync.Mutex
	batchWaits    sync.Cond // the writer waits for a batch
	queueHasSpace sync.Cond // Append waits for space in the queue
	nextBatch     *batch    // the batch that the writer takes next
	idleBuffer    []byte    // a buffer for the batch after that
	queued        int64     // bytes in nextBatch and in the batch being written
	next          Position
	closing       bool  // appends are refused
	writerEnds    bool  // the writer must exit
	err           error // permanent failure

	segs         []*segment // sorted by base
	active       *segment   // the last of segs, or nil; only the writer changes it
	synced       Position
	bytes        int64 // total size of all files
	spare        int64 // size of the spare file; 0 if there is none, negative while it is being reused
	moved        map[Position]location
	droppedEarly map[Position]bool // records dropped before they were written or replayed
	// unrecorded lists segments that were deleted while the disk was too full for a deletion record.
	unrecorded []Position
	spareBase  Position // base of the segment that the spare file was
	reusedBase Position // base of the segment whose bytes the active file still has after its end, or 0
	eraseBelow Position // segments below it are cleaned however much of them is needed; see Erase
	openedAt   Position // next when the WAL was opened

	replayed      bool              // replay has finished; the following fields are for replay
	segsAtOpen    int               // segments that were there at Open
	lost          []link            // segments that are missing
	torn          []Damage          // torn ranges that Open discarded
	replayedMoved map[Position]bool // moved records that replay has reached

	freeAt time.Time // when free was last measured
	free   int64
	full   int64               // size of the last record, if it did not fit
	fsyncs [1024]time.Duration // ring buffer of recent fsync durations
	fsyncN int

	exempt atomic.Int64 // see Exempt
}

func newLog(fs vfs.FS, dir string, opts Options, lock io.Closer) *Log {
	l := &Log{fs: fs, dir: dir, opts: opts, lock: lock, m: newMetrics(opts.Registerer, func() (int64, error) { return fs.Free(dir) }),
		writerDone: make(chan struct{}), cleanerDone: make(chan struct{}), stopCleaner: make(chan struct{}), wakeUp: make(chan struct{}, 1), failed: make(chan struct{}),
		nextBatch: newBatch(nil), moved: map[Position]location{}, droppedEarly: map[Position]bool{}}
	l.batchWaits.L, l.queueHasSpace.L = &l.mu, &l.mu
	l.m.budget.Set(float64(opts.MaxBytes))
	l.m.reserve.Set(float64(max(opts.MinFree, 0)))
	return l
}

// start starts the writer and the cleaner; Close ends them.
func (l *Log) start() {
	l.openedAt = l.next
	go l.runWriter()
	go l.runCleaner()
}

// Commit reports when a record is durable.
type Commit struct {
	done chan struct{}
	err  error
}

// Wait returns nil once the record is written and fsynced. Otherwise it returns *Full if a retry may help,
// or the WAL's permanent failure. If ctx ends first, the record may still become durable.
func (c *Commit) Wait(ctx context.Context) error {
	select {
	case <-c.done:
		return c.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Append queues a record that consists of parts, which it copies. Records reach the disk in call order.
// Append does no I/O, and blocks only while QueueBytes are queued. Kinds from 240 up are reserved. The
// error is *Full, ErrClosed or the WAL's permanent failure.
func (l *Log) Append(kind Kind, parts ...[]byte) (Position, *Commit, error) {
	return l.append(kind, true, parts)
}

// AppendUnbudgeted is Append for small records that help the WAL to shrink. It ignores the disk budget.
func (l *Log) AppendUnbudgeted(kind Kind, data []byte) (Position, *Commit, error) {
	return l.append(kind, false, [][]byte{data})
}

func (l *Log) append(kind Kind, budget bool, parts [][]byte) (Position, *Commit, error) {
	h := recordHead{kind: kind}
	for _, p := range parts {
		h.length += len(p)
		h.dataCRC = crc32.Update(h.dataCRC, castagnoli, p)
	}
	if kind >= kindInternal || h.length > maxData {
		return 0, nil, fmt.Errorf("append an entry of kind %d and %d bytes to the WAL: the kind must be below %d and the size at most %d bytes", kind, h.length, kindInternal, maxData)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.queued > 0 && l.queued+h.size() > l.opts.QueueBytes && l.err == nil && !l.closing {
		l.queueHasSpace.Wait()
	}
	switch {
	case l.err != nil:
		return 0, nil, l.err
	case l.closing:
		return 0, nil, ErrClosed
	}
	if budget {
		if err := l.budgetLocked(h.size()); err != nil {
			l.m.refused.WithLabelValues(err.Reason).Inc()
			return 0, nil, err
		}
	}
	pos := l.queueLocked(h, parts...)
	return pos, l.nextBatch.commit, nil
}

// queueLocked assigns a position to a record and copies it into the next batch.
func (l *Log) queueLocked(h recordHead, parts ...[]byte) Position {
	h.pos = l.next
	if h.origin == 0 {
		h.origin = h.pos
	}
	l.nextBatch.add(h, parts)
	l.next += Position(h.size())
	l.queued += h.size()
	l.batchWaits.Signal()
	return h.pos
}

// Failed returns a channel that is closed when the WAL has failed permanently. Err then returns the cause.
// The process should exit, because it can no longer make anything durable.
func (l *Log) Failed() <-chan struct{} { return l.failed }

// Err returns the WAL's permanent failure, or nil.
func (l *Log) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// Header returns the identity in the segments, which was set when the WAL was created.
func (l *Log) Header() Header { return l.opts.Header }

// Close writes what is queued and closes the files.
func (l *Log) Close() error {
	l.mu.Lock()
	if l.closing {
		l.mu.Unlock()
		return nil
	}
	l.closing = true
	l.queueHasSpace.Broadcast()
	l.mu.Unlock()
	close(l.stopCleaner)
	<-l.cleanerDone // before the writer: the cleaner waits for it
	l.mu.Lock()
	l.writerEnds = true
	l.batchWaits.Broadcast()
	l.mu.Unlock()
	<-l.writerDone
	return l.lock.Close()
}

// Stats describes a WAL. Bytes is the size of its files. LiveBytes is the part that is still needed,
// counting only records that replay has reached.
type Stats struct {
	Dir                string
	Segments           int
	Bytes, LiveBytes   int64
	Next, Synced       Position
	FsyncP50, FsyncP99 time.Duration
	Fsyncs             int
	Full               bool
}

// Stats returns the current statistics. The fsync quantiles cover the last 1,024 fsyncs.
func (l *Log) Stats() Stats {
	l.mu.Lock()
	defer l.mu.Unlock()
	st := Stats{Dir: l.dir, Segments: len(l.segs), Bytes: l.bytes, Next: l.next, Synced: l.synced, Fsyncs: l.fsyncN, Full: l.full > 0}
	for _, s := range l.segs {
		st.LiveBytes += s.live
	}
	d := slices.Clone(l.fsyncs[:min(l.fsyncN, len(l.fsyncs))])
	slices.Sort(d)
	if len(d) > 0 {
		st.FsyncP50, st.FsyncP99 = d[len(d)/2], d[len(d)*99/100]
	}
	return st
}
