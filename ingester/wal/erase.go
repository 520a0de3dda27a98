package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
)

// ErrErasing reports that files which Erase must remove still exist.
var ErrErasing = errors.New("WAL segments are still being deleted")

// Erase removes from the disk every byte that was written below the given position, which must come from
// Next. Needed records are appended again first, as in cleaning, so only dropped records disappear.
//
// The cleaner does the work in the background. Call Erase with the same position until it returns nil
// instead of ErrErasing. A damaged segment is never deleted, and the error names it.
func (l *Log) Erase(below Position) error {
	l.mu.Lock()
	l.eraseBelow = max(l.eraseBelow, below)
	l.mu.Unlock()
	if err := l.removeSpare(below); err != nil {
		return err
	}
	l.mu.Lock()
	// A reused file keeps its old contents after the last record until it is sealed.
	rotate := l.synced < below || l.active != nil && l.active.base < below || l.overwrites(below)
	l.mu.Unlock()
	if rotate {
		l.Rotate()
	}
	l.wakeCleaner()
	if err := l.erased(below); err != nil {
		return err
	}
	return l.fs.SyncDir(l.dir)
}

// overwrites reports whether the active segment reuses the file of a segment below a position. The caller
// holds mu.
func (l *Log) overwrites(below Position) bool { return l.reusedBase != 0 && l.reusedBase < below }

func (l *Log) erased(below Position) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return l.err
	}
	left := !l.replayed || l.overwrites(below) || l.spare != 0 && l.spareBase < below
	for _, s := range l.segs {
		if s.base >= below {
			break
		}
		if s.damaged {
			return fmt.Errorf("WAL segment %s is damaged, so Clew does not delete it: see docs/operate.md#a-damaged-segment-of-the-log", s.name)
		}
		left = true
	}
	if left {
		return ErrErasing
	}
	return nil
}

// removeSpare deletes the spare file if it was a segment below a position.
func (l *Log) removeSpare(below Position) error {
	l.mu.Lock()
	size := l.spare
	if size <= 0 || l.spareBase >= below {
		l.mu.Unlock()
		return nil
	}
	l.spare = -1 // neither the writer nor the cleaner touches the file now
	l.mu.Unlock()
	err := l.fs.Remove(path.Join(l.dir, spareName))
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		l.spare = size
		return fmt.Errorf("delete the spare WAL file: %w", err)
	}
	l.spare = 0
	l.bytes -= size
	l.m.bytes.Set(float64(l.bytes))
	return nil
}
