package wal

import (
	"errors"
	"fmt"
)

// ErrMissing reports a record that is not in the WAL, because it was dropped or could not be written.
var ErrMissing = errors.New("it is not in the WAL")

// Read returns the kind and data of a record that is still needed. It opens the segment file on every
// call, so it is meant for occasional use.
func (l *Log) Read(pos Position) (Kind, []byte, error) {
	for {
		l.mu.Lock()
		s, r := l.findLocked(pos)
		if r == nil || r.dropped {
			l.mu.Unlock()
			return 0, nil, fmt.Errorf("read WAL entry at %d: %w", pos, ErrMissing)
		}
		at := *r
		l.mu.Unlock()
		buf := make([]byte, at.size)
		f, err := l.fs.Open(s.name)
		if err == nil {
			err = readRecords(f, s, []rec{at}, buf)
			_ = f.Close() // it was only read
		}
		if err == nil {
			return rawHead(buf).kind, buf[recordHeader:], nil
		}
		l.mu.Lock()
		now, again := l.findLocked(pos)
		moved := now != s || again == nil || again.pos != at.pos // cleaning moved it meanwhile
		l.mu.Unlock()
		if !moved {
			return 0, nil, fmt.Errorf("read WAL entry at %d: %s: %w", pos, s.name, err)
		}
	}
}

// Has reports whether a record is in the WAL and still needed.
func (l *Log) Has(pos Position) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, r := l.findLocked(pos)
	return r != nil && !r.dropped
}

// Next is the position of the record that is appended next.
func (l *Log) Next() Position {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.next
}

// Oldest is the position at which the first segment begins.
func (l *Log) Oldest() Position {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.segs) == 0 {
		return l.synced
	}
	return l.segs[0].base
}

// NeedsBelow reports whether any record is needed whose position is below pos.
func (l *Log) NeedsBelow(pos Position) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for origin := range l.moved {
		if origin < pos {
			return true
		}
	}
	for _, s := range l.segs {
		if s.base >= pos {
			break
		}
		if s.liveN == 0 {
			continue
		}
		for _, r := range s.recs {
			if r.pos >= pos {
				break
			}
			if !r.dropped {
				return true
			}
		}
	}
	return l.queued > 0 && l.synced < pos
}
