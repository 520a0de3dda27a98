package replicate

import (
	"time"

	"github.com/clewtrace/clew/internal/cluster/portion"
)

// maxRefusalCacheTime is the maximum time for which a builder's refusal is cached.
const maxRefusalCacheTime = time.Second

// stream is the state of one tenant's portions for one builder.
type stream struct {
	seq     uint64           // the last sequence number used
	refusal *portion.Refusal // the builder's last refusal
	until   time.Time        // when the builder is asked again
}

// stream returns the state of a stream. The caller holds r.mu.
func (r *Replicator) stream(of portion.Stream) *stream {
	s := r.streams[of]
	if s == nil {
		s = &stream{}
		r.streams[of] = s
	}
	return s
}

// next returns the next sequence number of a stream. A number is never reused, whatever happens to its
// portion (R4).
func (r *Replicator) next(of portion.Stream) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.stream(of)
	s.seq++
	return s.seq
}

// cacheRefusal caches a builder's refusal. For a while, clients get that refusal without any ingester
// being asked. Otherwise each refused push would leave spans with the other builders, and each retry would
// add them again until those builders were full too.
func (r *Replicator) cacheRefusal(of portion.Stream, why *portion.Refusal) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.stream(of)
	s.refusal, s.until = why, time.Now().Add(min(why.RetryAfter, maxRefusalCacheTime))
}

// recentRefusal returns the builder's cached refusal, or nil.
func (r *Replicator) recentRefusal(of portion.Stream) *portion.Refusal {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.streams[of]; s != nil && time.Now().Before(s.until) {
		return refusedBy(of.Builder, s.refusal)
	}
	return nil
}
