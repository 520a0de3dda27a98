package bucket

import (
	"context"
	"sync"
	"time"
)

// minWriteInterval is an interval between writes to one key that every server accepts. Cloudflare R2 and
// Google allow one write per second.
const minWriteInterval = 1100 * time.Millisecond

// Pacer spaces out writes to the same key, once the server has throttled a write. It never delays
// writes to servers without such a limit.
type Pacer struct {
	mu   sync.Mutex
	last map[string]time.Time // time of each key's recent write; nil until a write is throttled
}

// Wait waits until a key may be written again.
func (p *Pacer) Wait(ctx context.Context, name string) error {
	p.mu.Lock()
	if p.last == nil {
		p.mu.Unlock()
		return nil
	}
	now := time.Now()
	for key, at := range p.last {
		if now.Sub(at) > minWriteInterval {
			delete(p.last, key)
		}
	}
	at := now
	if last, ok := p.last[name]; ok {
		at = last.Add(minWriteInterval)
	}
	p.last[name] = at // reserve the slot, so that the next writer waits behind this one
	p.mu.Unlock()
	select {
	case <-time.After(at.Sub(now)):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Refused records that the server throttled a write.
func (p *Pacer) Refused(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.last == nil {
		p.last = map[string]time.Time{}
	}
	if now := time.Now(); p.last[name].Before(now) {
		p.last[name] = now
	}
}
