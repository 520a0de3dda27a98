package wal

import (
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/internal/wait"
)

const (
	maxMoveBytes       = 1 << 20  // moved in one batch
	moveBytesPerSecond = 64 << 20 // rate limit for cleaning
	cleanRetryAfter    = time.Second
	cleanFraction      = 4 // a segment is cleaned when less than 1/cleanFraction of it is needed
)

// removable reports whether no record of s is needed. cleanable reports whether only a small part of s is
// needed.
func (s *segment) removable() bool { return s.cleanerMayTouch() && s.liveN == 0 }
func (s *segment) cleanable() bool {
	return s.cleanerMayTouch() && s.liveN > 0 && s.live*cleanFraction < s.size-int64(s.head)
}

func (s *segment) cleanerMayTouch() bool { return s.sealed && s.complete && !s.damaged && !s.deleted }

// wakeCleaner makes the cleaner look at the segments.
func (l *Log) wakeCleaner() { wait.Wake(l.wakeUp) }

var errStopping = errors.New("WAL is closing")

// runCleaner deletes and cleans segments until the WAL is closed.
func (l *Log) runCleaner() {
	defer close(l.cleanerDone)
	var again <-chan time.Time
	for {
		select {
		case <-l.stopCleaner:
			return
		case <-l.wakeUp:
		case <-again:
		}
		again = nil
		if err := l.cleanAll(); err != nil && l.Err() == nil {
			again = time.After(cleanRetryAfter)
		}
	}
}

// cleanAll deletes and cleans until there is nothing to do.
func (l *Log) cleanAll() error {
	for {
		if err := l.deleteSegments(); err != nil {
			return err
		}
		s := l.pickSegment()
		if s == nil {
			return nil
		}
		if err := l.cleanSegment(s); err != nil {
			return err
		}
	}
}

// pickSegment returns the segment to clean that has the least to move, or nil.
func (l *Log) pickSegment() (best *segment) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.replayed {
		return nil
	}
	for _, s := range l.segs {
		erase := s.base < l.eraseBelow && s.cleanerMayTouch() && s.liveN > 0
		if (erase || s.cleanable()) && (best == nil || s.live < best.live) {
			best = s
		}
	}
	return best
}

// appendInternal appends the internal records that add queues, and waits until they are durable. They form one
// batch and ignore all budgets.
func (l *Log) appendInternal(add func()) error {
	l.mu.Lock()
	if l.err != nil {
		l.mu.Unlock()
		return l.err
	}
	c := l.nextBatch.commit
	add()
	queued := len(l.nextBatch.buf) > 0
	l.mu.Unlock()
	if !queued {
		return nil
	}
	<-c.done
	return c.err
}

// cleanSegment appends the needed records of s again, keeping their original positions. Afterwards no
// record of s is needed.
func (l *Log) cleanSegment(s *segment) error {
	f, err := l.fs.Open(s.name)
	if err != nil {
		return fmt.Errorf("clean WAL segment: %w", err)
	}
	defer f.Close()
	moved := 0
	var buf []byte
	for i := 0; ; {
		var part []rec
		n := 0
		l.mu.Lock()
		for ; i < len(s.recs); i++ {
			if r := s.recs[i]; !r.dropped {
				if n > 0 && n+int(r.size) > maxMoveBytes {
					break
				}
				part = append(part, r)
				n += int(r.size)
			}
		}
		l.mu.Unlock()
		if len(part) == 0 {
			break
		}
		start := time.Now()
		buf = slices.Grow(buf[:0], n)[:n]
		if err := readRecords(f, s, part, buf); err != nil {
			l.markDamaged(s, err)
			return nil
		}
		if err := l.moveRecords(s, part, buf); err != nil {
			return fmt.Errorf("clean WAL segment %s: %w", s.name, err)
		}
		moved += n
		l.m.cleaned.Add(float64(n))
		if err := l.throttle(time.Duration(n)*time.Second/moveBytesPerSecond - time.Since(start)); err != nil {
			return err
		}
	}
	l.mu.Lock()
	left := s.liveN
	l.mu.Unlock()
	if left > 0 { // cannot happen, but would make cleaning loop forever
		l.markDamaged(s, fmt.Errorf("%d of its entries are needed after all were moved", left))
		return nil
	}
	l.opts.Logger.Info("WAL segment cleaned", "segment", s.name, "bytes", s.size, "moved", moved)
	return nil
}

// readRecords reads part of s into buf, and checks it.
func readRecords(f vfs.File, s *segment, part []rec, buf []byte) error {
	for _, r := range part {
		b := buf[:r.size]
		buf = buf[r.size:]
		if _, err := f.ReadAt(b, s.offset(r.pos)); err != nil {
			return fmt.Errorf("offset %d: %w", s.offset(r.pos), err)
		}
		h, ok := parseRecordHead(b, s.base)
		if !ok || h.pos != r.pos || h.size() != int64(r.size) || crc32.Checksum(b[recordHeader:], castagnoli) != h.dataCRC {
			return fmt.Errorf("offset %d: no valid entry", s.offset(r.pos))
		}
	}
	return nil
}

// moveRecords appends the records in buf that are still needed, and waits for them.
func (l *Log) moveRecords(s *segment, part []rec, buf []byte) error {
	return l.appendInternal(func() {
		for _, r := range part {
			b := buf[:r.size]
			buf = buf[r.size:]
			if s.find(r.pos).dropped {
				continue
			}
			h := rawHead(b)
			l.queueLocked(recordHead{kind: h.kind, length: h.length, origin: h.origin, dataCRC: h.dataCRC}, b[recordHeader:])
		}
	})
}

// markDamaged marks a segment as damaged. The file is left unchanged.
func (l *Log) markDamaged(s *segment, err error) {
	l.m.damaged.Inc()
	l.opts.Logger.Error("WAL is damaged; the segment is not cleaned, and replay will report what is lost", "segment", s.name, "err", err)
	l.mu.Lock()
	s.damaged = true
	l.mu.Unlock()
}

// throttle pauses for d to leave disk bandwidth to pushes, unless space is short.
func (l *Log) throttle(d time.Duration) error {
	l.mu.Lock()
	short := l.usedLocked() > l.opts.MaxBytes/4*3
	l.mu.Unlock()
	if short {
		d = 0
	}
	t := time.NewTimer(max(d, 0))
	defer t.Stop()
	select {
	case <-l.stopCleaner:
		return errStopping
	case <-t.C:
		return nil
	}
}
