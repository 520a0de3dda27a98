// Package loglimit rate-limits repeated log lines.
package loglimit

import (
	"sync"
	"time"
)

// Limiter allows one line per minute for each key. The zero Limiter is ready to use and safe for
// concurrent use.
type Limiter struct {
	mu   sync.Mutex
	last map[string]time.Time
}

// maxKeys limits the number of keys that are tracked.
const maxKeys = 10_000

// Allow reports whether at least a minute has passed since it last allowed a line for key.
func (l *Limiter) Allow(key string) bool {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if last, ok := l.last[key]; ok && now.Sub(last) < time.Minute {
		return false
	}
	if l.last == nil || len(l.last) >= maxKeys {
		l.last = map[string]time.Time{}
	}
	l.last[key] = now
	return true
}
