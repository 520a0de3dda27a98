package replicate

import (
	"math"
	"time"
)

// If all ingesters are slow, a promotion only adds load: the portion is built twice, and queries and compactors
// must remove the duplicates. One fast response does not show that a follower is idle, because the response times
// of a busy process vary widely. A builder is therefore compared with the followers' slowest recent responses.

// delayHalfLife is the time after which a slow response counts half.
const delayHalfLife = 5 * time.Second

// peakDelay is the maximum of an ingester's response times, with exponential decay.
type peakDelay struct {
	delay time.Duration
	seen  time.Time
}

func (p peakDelay) at(now time.Time) time.Duration {
	halvings := float64(now.Sub(p.seen)) / float64(delayHalfLife)
	return time.Duration(float64(p.delay) * math.Exp2(-halvings))
}

// recordDelay records how long an owner has taken so far, beyond what the size of the portion explains.
func (d *delivery) recordDelay(o *owner) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now()
	delay := now.Sub(d.start) - d.decoding
	if i := d.ingester(o.Identity); delay > i.peak.at(now) {
		i.peak = peakDelay{delay, now}
	}
}

// builderDeadline returns the time from the start of the delivery before which no builder is late. It is twice what
// the best owner that has the portion has taken, for this portion or recently. Other portions can extend it only
// to half of the timeout, which leaves time to replace a builder that hangs.
func (d *delivery) builderDeadline() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now()
	deadline := d.cfg.Timeout / 2
	for _, rank := range d.acks.durable {
		recent := d.ingester(d.acks.owners[rank].Identity).peak.at(now)
		deadline = min(deadline, d.decoding+2*recent)
	}
	return max(deadline, 2*d.firstAck)
}
