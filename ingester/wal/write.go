package wal

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"syscall"
	"time"

	"github.com/clewtrace/clew/internal/failpoint"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// maxIdleBuffer is the largest buffer that is kept for another batch.
const maxIdleBuffer = 8 << 20

// batch holds the records of one write and one fsync. They have consecutive positions starting at base,
// and are fully encoded except for the fields that finishHead adds.
type batch struct {
	base   Position
	buf    []byte
	seal   bool // seal the active segment afterwards
	commit *Commit
}

func newBatch(buf []byte) *batch {
	return &batch{buf: buf[:0], commit: &Commit{done: make(chan struct{})}}
}

func (b *batch) add(h recordHead, parts [][]byte) {
	at := len(b.buf)
	if at == 0 {
		b.base = h.pos
	}
	b.buf = slices.Grow(b.buf, int(h.size()))[:at+recordHeader]
	h.put(b.buf[at:])
	for _, p := range parts {
		b.buf = append(b.buf, p...)
	}
}

// each calls fn for the records of b.
func (b *batch) each(fn func(h recordHead, rec []byte)) {
	for buf := b.buf; len(buf) > 0; {
		h := rawHead(buf)
		fn(h, buf[:h.size()])
		buf = buf[h.size():]
	}
}

// runWriter writes batches until the WAL is closed.
func (l *Log) runWriter() {
	defer close(l.writerDone)
	for {
		l.mu.Lock()
		for len(l.nextBatch.buf) == 0 && !l.nextBatch.seal && !l.writerEnds {
			l.batchWaits.Wait()
		}
		b := l.nextBatch
		l.nextBatch, l.idleBuffer = newBatch(l.idleBuffer), nil
		synced, err := l.synced, l.err
		l.mu.Unlock()
		if len(b.buf) == 0 && !b.seal {
			l.writeCleanEnd()
			return
		}
		if err == nil {
			err = l.writeBatch(b, synced)
		}
		l.complete(b, err)
	}
}

// complete reports the result of b to everyone who waits for it.
func (l *Log) complete(b *batch, err error) {
	var full *Full
	l.mu.Lock()
	n := int64(len(b.buf))
	l.queued -= n
	if err == nil && n > 0 {
		l.synced = b.base + Position(n)
	} else if err != nil {
		if !errors.As(err, &full) && l.err == nil {
			l.err = fmt.Errorf("WAL %s has failed and accepts no more writes: %w", l.dir, err)
			l.opts.Logger.Error("WAL failed", "dir", l.dir, "err", err)
			close(l.failed)
		}
		if full == nil {
			err = l.err
		}
		maps.DeleteFunc(l.droppedEarly, func(pos Position, _ bool) bool { return pos >= b.base && pos < b.base+Position(n) })
	}
	if cap(b.buf) <= maxIdleBuffer {
		l.idleBuffer = b.buf
	}
	l.queueHasSpace.Broadcast()
	l.mu.Unlock()
	b.commit.err = err
	close(b.commit.done)
}

// writeBatch appends b to the active segment and makes it durable. Any error other than *Full is
// permanent, because the state of the disk is unknown after a failed fsync.
func (l *Log) writeBatch(b *batch, synced Position) error {
	seg := l.active
	if len(b.buf) == 0 {
		if seg != nil && seg.end == seg.base {
			return nil // the next segment would get the same name
		}
		return l.seal()
	}
	// A refused batch leaves a gap in the positions. A segment cannot contain a gap, so a new one starts.
	if seg == nil || seg.size-int64(seg.head) >= l.opts.SegmentBytes || seg.end != b.base {
		var err error
		if seg, err = l.startSegment(b.base); err != nil {
			return fullOr(err, "start a segment in "+l.dir)
		}
	}
	records := 0
	b.each(func(_ recordHead, rec []byte) {
		finishHead(rec, seg.base, synced)
		records++
	})
	failpoint.Reach("append")
	if _, err := seg.file.WriteAt(b.buf, seg.size); err != nil {
		// The whole batch has failed, so truncate the segment to its durable end.
		if terr := l.cut(seg); terr != nil {
			return fmt.Errorf("write %s: %w; cutting it back: %w", seg.name, err, terr)
		}
		return fullOr(err, "write "+seg.name)
	}
	failpoint.Reach("sync")
	start := time.Now()
	if err := seg.file.Sync(); err != nil {
		return fmt.Errorf("fsync %s: %w", seg.name, err)
	}
	failpoint.Reach("acknowledge")
	took := time.Since(start)
	l.m.fsync.Observe(took.Seconds())
	l.m.written.Add(float64(len(b.buf)))
	l.m.records.Add(float64(records))
	l.mu.Lock()
	l.fsyncs[l.fsyncN%len(l.fsyncs)] = took
	l.fsyncN++
	l.accountLocked(seg, b)
	l.mu.Unlock()
	if b.seal {
		return l.seal()
	}
	return nil
}

// accountLocked updates the state of seg after b was written to it.
func (l *Log) accountLocked(seg *segment, b *batch) {
	seg.size += int64(len(b.buf))
	seg.end = seg.at(seg.size)
	if grown := vfs.Padded(seg.file, seg.size) - seg.disk; grown > 0 {
		seg.disk += grown
		l.bytes += grown
	}
	l.m.bytes.Set(float64(l.bytes))
	b.each(func(h recordHead, r []byte) {
		switch {
		case h.kind == kindVoid:
		case h.kind == kindDeletion:
			for _, base := range parseDeletion(r[recordHeader:]) {
				l.deletionRecordedLocked(base)
			}
		case h.origin == h.pos:
			seg.add(h.pos, h.size(), !l.takeDroppedEarly(h.pos))
		default:
			// Cleaning moved the record here. It is live unless it was dropped meanwhile.
			from, old := l.findLocked(h.origin)
			live := old != nil && !old.dropped
			if live {
				from.drop(old)
				l.moved[h.origin] = location{seg, h.pos}
			}
			seg.add(h.pos, h.size(), live)
		}
	})
}

// writeCleanEnd runs when the writer exits. If anything was written, it appends a marker saying that all
// earlier records are durable. After a clean shutdown, replay can therefore detect damage anywhere.
func (l *Log) writeCleanEnd() {
	s := l.active
	if s == nil || l.Err() != nil {
		if s != nil {
			s.file.Close()
		}
		return
	}
	l.mu.Lock()
	mark := newBatch(nil)
	if s.end == l.next {
		mark.add(recordHead{kind: kindVoid, pos: l.next, origin: l.next}, nil)
	}
	synced := l.synced
	l.mu.Unlock()
	var err error
	if len(mark.buf) > 0 {
		finishHead(mark.buf, s.base, synced)
		if _, err = s.file.WriteAt(mark.buf, s.size); err == nil {
			s.size += int64(len(mark.buf))
			err = s.file.Sync()
		}
	}
	if err == nil {
		err = l.seal()
	}
	if err != nil {
		l.opts.Logger.Warn("cannot close the WAL; the next start treats this as a crash", "segment", s.name, "err", err)
		s.file.Close()
	}
}

// Rotate seals the active segment once all earlier appends are on disk, and waits for that. The segment
// can then be deleted as soon as its records are dropped. The next record starts a new segment.
func (l *Log) Rotate() {
	l.mu.Lock()
	if l.closing || l.err != nil || l.active == nil && len(l.nextBatch.buf) == 0 && l.queued == 0 {
		l.mu.Unlock()
		return
	}
	l.nextBatch.seal = true
	c := l.nextBatch.commit
	l.batchWaits.Signal()
	l.mu.Unlock()
	<-c.done
}

// fullOr converts an out-of-space error into *Full. Other errors remain permanent.
func fullOr(err error, what string) error {
	if _, ok := errors.AsType[*Full](err); ok {
		return err
	}
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return &Full{reasons.DiskFull, fmt.Sprintf("%s: %v: free some space on the disk", what, err)}
	}
	return fmt.Errorf("%s: %w", what, err)
}
