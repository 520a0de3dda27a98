package replicate

import (
	"time"

	"github.com/clewtrace/clew/storage/tenant"
)

// volumeWindow is the window over which a tenant's volume is summed. It is the time in which an ingester
// fills a block.
const volumeWindow = 5 * time.Minute

// volume holds the bytes that a tenant has sent in the current window and the previous one.
type volume struct {
	since       time.Time
	now, before int64
}

// add returns the volume with n bytes more.
func (v volume) add(n int64, now time.Time) volume {
	switch age := now.Sub(v.since); {
	case age >= 2*volumeWindow:
		v = volume{since: now}
	case age >= volumeWindow:
		v = volume{since: now, before: v.now}
	}
	v.now += n
	return v
}

// countVolume adds n bytes to a tenant's volume.
func (r *Replicator) countVolume(of tenant.ID, n int) {
	if r.cfg.SmallTenantBytes == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.volumes[of] = r.volumes[of].add(int64(n), time.Now())
}

// small reports whether a tenant sends so little that one ingester should build all of its blocks.
// Otherwise every ingester would build a tiny block. If distributors disagree or the tenant grows, a trace
// may have two builders for a while, which slows queries slightly.
func (r *Replicator) small(of tenant.ID) bool {
	if r.cfg.SmallTenantBytes == 0 {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	v := r.volumes[of].add(0, time.Now())
	return max(v.now, v.before) < int64(r.cfg.SmallTenantBytes)
}
