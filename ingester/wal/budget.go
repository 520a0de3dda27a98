package wal

import (
	"fmt"
	"math"
	"time"

	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// Full reports that the WAL cannot grow now. It is safe to retry later.
type Full struct {
	Reason string // a constant from package reasons
	Detail string
}

func (e *Full) Error() string { return e.Detail }

// Exempt changes by n the number of bytes that do not count toward Options.MaxBytes. The caller limits them.
func (l *Log) Exempt(n int64) { l.exempt.Add(n) }

// budgetLocked returns a Full if n more bytes do not fit.
func (l *Log) budgetLocked(n int64) *Full {
	var full *Full
	if used := l.usedLocked() + l.queued - l.exempt.Load(); used+n > l.opts.MaxBytes {
		full = &Full{reasons.LogBytes, fmt.Sprintf("WAL in %s holds %d bytes of at most %d; it shrinks as blocks are stored, or raise ingester.log.max_bytes", l.dir, used, l.opts.MaxBytes)}
	} else {
		if now := time.Now(); now.Sub(l.freeAt) > time.Second {
			l.freeAt = now
			free, err := l.fs.Free(l.dir)
			if err != nil {
				free = math.MaxInt64 // the write will fail if the disk is full
			}
			l.free = free
		}
		if l.free-l.queued-n < l.opts.MinFree {
			full = &Full{reasons.DiskFull, fmt.Sprintf("disk of %s has %d bytes free, and ingester.log.min_free_bytes reserves %d: free some space", l.dir, l.free, max(l.opts.MinFree, 0))}
		}
	}
	switch {
	case full != nil && l.full == 0:
		l.opts.Logger.Warn("WAL refuses pushes", "reason", full.Reason, "detail", full.Detail)
	case full == nil && l.full != 0:
		l.opts.Logger.Info("WAL accepts pushes again", "dir", l.dir)
	}
	if l.full = 0; full != nil {
		l.full = n
	}
	return full
}

// usedLocked returns the size of the WAL, excluding space that only waits to be overwritten.
func (l *Log) usedLocked() int64 {
	used := l.bytes - max(l.spare, 0)
	if s := l.active; s != nil {
		used -= s.disk - s.size
	}
	return used
}

// Full returns why the last record did not fit. It returns nil if the record did fit, or would fit now.
func (l *Log) Full() *Full {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.full == 0 {
		return nil
	}
	return l.budgetLocked(l.full)
}
