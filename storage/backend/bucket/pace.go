package bucket

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/clewtrace/clew/internal/wait"
)

// minChangeInterval is an interval between changes of one object that every server accepts. Cloudflare R2 and
// Google allow one a second, and Google counts deletes as well as writes.
const minChangeInterval = 1100 * time.Millisecond

// Pacer spaces out the changes of each object, once the server has throttled a change. It never delays
// requests to servers without such a limit.
type Pacer struct {
	mu    sync.Mutex
	last  map[string]time.Time // time of each object's recent change; nil until a change is throttled
	swept time.Time
}

// Change calls send, which writes or deletes some objects, as soon as they may change again. tooSoon recognizes
// the error with which the server throttles.
func (p *Pacer) Change(ctx context.Context, send func() error, tooSoon func(error) bool, names ...string) error {
	pause := p.reserve(names)
	if pause > 0 && !wait.Sleep(ctx, pause) {
		return context.Cause(ctx)
	}
	err := send()
	if err != nil && tooSoon(err) {
		p.refused(names)
	}
	return err
}

// reserve takes the next slot of the objects, so that further changes wait behind it, and returns how far off it is.
func (p *Pacer) reserve(names []string) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.last == nil {
		return 0
	}
	now := time.Now()
	if now.Sub(p.swept) > minChangeInterval {
		maps.DeleteFunc(p.last, func(_ string, at time.Time) bool { return now.Sub(at) > minChangeInterval })
		p.swept = now
	}
	var wait time.Duration
	for _, name := range names {
		wait = max(wait, p.last[name].Add(minChangeInterval).Sub(now))
	}
	for _, name := range names {
		p.last[name] = now.Add(wait)
	}
	return wait
}

func (p *Pacer) refused(names []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.last == nil {
		p.last = map[string]time.Time{}
	}
	now := time.Now()
	for _, name := range names {
		if p.last[name].Before(now) {
			p.last[name] = now
		}
	}
}
