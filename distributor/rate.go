package distributor

import (
	"fmt"
	"sync"
	"time"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// throttle charges n bytes to a tenant's rate limit. n is 0 before the request's size is known, which lets
// a request over the limit be refused without reading it.
func (d *Distributor) throttle(id tenant.ID, l *limits.Limits, n int) error {
	if l.Ingest.RateBytes == 0 {
		return nil
	}
	perSecond, burst := l.Ingest.Rate(d.opts.distributors())
	wait := d.tenant(id).rate.take(time.Now(), perSecond, burst, float64(n))
	if wait == 0 {
		return nil
	}
	share := ""
	if l.Ingest.RateStrategy == "global" {
		share = fmt.Sprintf(", %s of it here", setting.Bytes(perSecond))
	}
	key := "limits.ingest.rate_bytes"
	if id.IsLogs() {
		key = "limits.logs.rate_bytes"
	}
	r := &portion.Refusal{Reason: reasons.RateBytes, RetryAfter: wait,
		Detail: fmt.Sprintf("tenant %s sends more than %s a second (%s%s): send less, or have the limit raised", id.Owner(), l.Ingest.RateBytes, key, share)}
	d.countThrottled(id, r)
	return r
}

// distributors returns the number of distributors that share the global limits.
func (o *Options) distributors() int {
	if o.Distributors == nil {
		return 1
	}
	return o.Distributors()
}

// bucket is a token bucket that can go into debt. It accepts a request of any size while any tokens are
// left, and later requests wait until the debt is repaid. So no request is too large for the limit, and
// the long-term rate still holds. The zero bucket is full.
type bucket struct {
	mu   sync.Mutex
	owed float64 // tokens used; the amount above the burst is debt
	at   time.Time
}

// take takes n bytes, or returns how long to wait until that is possible.
func (b *bucket) take(now time.Time, perSecond, burst, n float64) (wait time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if passed := now.Sub(b.at).Seconds(); passed > 0 {
		b.owed = max(0, b.owed-passed*perSecond)
		b.at = now
	}
	if debt := b.owed - burst; debt >= 0 {
		return time.Duration((debt+1)/perSecond*float64(time.Second)) + 1
	}
	b.owed += n
	return 0
}

// refund returns the tokens of a request that was not stored.
func (b *bucket) refund(n float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.owed = max(0, b.owed-n)
}
