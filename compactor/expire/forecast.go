package expire

import (
	"math"
	"time"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/storeclock"
	"github.com/clewtrace/clew/storage/tenant"
)

// growth returns the bytes a second that were stored during the last period. For a young store it takes
// the time since its first block, but at least an hour. Blocks from the future say nothing about it.
func growth(all []cohort, now time.Time, period time.Duration) float64 {
	bytes, age := int64(0), time.Hour
	for i := range all {
		own := now.Sub(time.Unix(0, all[i].committed))
		if age = max(age, own); own < period && own >= -storeclock.MaxSkew {
			bytes += all[i].bytes
		}
	}
	return float64(bytes) / min(age, period).Seconds()
}

// netGrowth returns the bytes a second by which the blocks will grow during the next day, given the
// retention and the byte limit of each tenant.
func netGrowth(of func(tenant.ID) *Expirer, all []cohort, now time.Time) (perSecond float64) {
	for len(all) > 0 {
		id, n := all[0].tenant, 1
		for n < len(all) && all[n].tenant == id {
			n++
		}
		own, kept := all[:n], forecastTime
		bytes := 0.0
		rules := of(id).policy.Known()
		if freed, ok := freedByRules(own, rules, now); ok {
			bytes = -float64(freed)
		} else if longest := job.OrZero(rules.Longest()); longest > 0 {
			expiring, _ := oldest(own, math.MaxInt64, now.Add(forecastTime-longest))
			bytes, kept = -float64(bytesOf(expiring)), min(kept, longest+time.Hour)
		}
		bytes += growth(own, now, forecastTime) * kept.Seconds()
		if limit := of(id).policy.Sizes().Bytes; limit > 0 {
			bytes = min(bytes, float64(limit-bytesOf(own)))
		}
		perSecond, all = perSecond+bytes/forecastTime.Seconds(), all[n:]
	}
	return perSecond
}

// freedByRules estimates the bytes that a tenant's retention rules will free during the next day. ok is false
// until they have thinned a day of data. From then on, steady traffic keeps the bytes of each age as they are,
// so the blocks grow only by what is left of the oldest day, until that reaches the longest retention.
func freedByRules(own []cohort, p *retention.Policy, now time.Time) (bytes int64, ok bool) {
	first := time.Unix(0, own[0].committed)
	if p.Shortest() == p.Longest() || now.Sub(first)-forecastTime < max(p.Shortest(), forecastTime) {
		return 0, false
	}
	storedBy := func(t time.Time) int64 {
		some, _ := oldest(own, math.MaxInt64, t)
		return bytesOf(some)
	}
	bytes = storedBy(now.Add(-forecastTime)) - storedBy(now.Add(-2*forecastTime))
	if now.Sub(first)+forecastTime < p.Longest() {
		bytes -= storedBy(first.Add(forecastTime - 1))
	}
	return bytes, true
}

// forecast exports when the disk will be full, and warns if that is within a day.
func (dk *Disk) forecast(room int64, perSecond float64, remedy string) {
	seconds := math.Inf(1)
	if perSecond > 0 {
		seconds = float64(max(room, 0)) / perSecond
	}
	dk.Metrics.DiskFull.WithLabelValues().Set(seconds)
	if seconds < forecastTime.Seconds() && (dk.warned.IsZero() || dk.Now().Sub(dk.warned) >= warnEvery) {
		dk.warned = dk.Now()
		dk.Logger.Warn("the disk will be full within a day, and pushes will then be refused; "+remedy, "in", (time.Duration(seconds) * time.Second).Round(time.Minute))
	}
}

func secondsOrForever(retention time.Duration) float64 {
	if retention == 0 {
		return math.Inf(1)
	}
	return retention.Seconds()
}
