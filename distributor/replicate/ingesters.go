package replicate

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/record"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// maxMisses is the number of consecutive misses that makes an ingester a suspect.
	maxMisses = 3
	// suspectFor is how long other ingesters build in place of a suspect.
	suspectFor = 5 * time.Second
)

// ingester tracks the health of an ingester that spans were sent to.
type ingester struct {
	sending      int64     // bytes in flight
	records      int64     // the part of sending that is log records
	misses       int       // misses since its last timely response
	suspectUntil time.Time // others build until then
	suspect      bool      // it has been logged as a suspect
	peak         peakDelay
	gauge        prometheus.Gauge
}

// errFull reports an ingester that already has Config.MaxSendingBytes in flight.
var errFull = errors.New("too many bytes are in flight to it")

// errShareFull is errFull for log records that have used up their share. It says nothing about the ingester's health.
var errShareFull = errors.New("too many bytes of log records are in flight to it")

// ingester returns the state of an ingester. The caller holds r.mu.
func (r *Replicator) ingester(id portion.Identity) *ingester {
	i := r.tracked[id]
	if i == nil {
		i = &ingester{gauge: r.m.sending.WithLabelValues(id.Name)}
		r.tracked[id] = i
	}
	return i
}

// reserve reserves n bytes of an ingester's in-flight limit (R6) for a tenant. All companions together have a
// smaller limit beside it.
func (r *Replicator) reserve(id portion.Identity, of tenant.ID, n int) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := r.ingester(id)
	most := int64(r.cfg.MaxSendingBytes)
	if of.IsLogs() && i.records > 0 && i.records+int64(n) > most/record.Share {
		return fmt.Errorf("%w: %d bytes of at most %d, their share of distributor.replication.max_sending_bytes", errShareFull, i.records, most/record.Share)
	}
	spans := i.sending - i.records
	if !of.IsLogs() && spans > 0 && spans+int64(n) > most {
		return fmt.Errorf("%w: %d bytes of at most %d (distributor.replication.max_sending_bytes)", errFull, spans, most)
	}
	i.addSending(of, int64(n))
	return nil
}

func (i *ingester) addSending(of tenant.ID, n int64) {
	i.sending += n
	if of.IsLogs() {
		i.records += n
	}
	i.gauge.Set(float64(i.sending))
}

// sent releases the bytes that reserve reserved.
func (r *Replicator) sent(id portion.Identity, of tenant.ID, n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ingester(id).addSending(of, -int64(n))
}

// missed records, once per portion, that an owner did not respond in time. why is used in the log message.
func (r *Replicator) missed(o *owner, why string) {
	if o.missCounted {
		return
	}
	o.missCounted = true
	r.m.misses.WithLabelValues(o.Name).Inc()
	r.mu.Lock()
	defer r.mu.Unlock()
	i := r.ingester(o.Identity)
	if i.misses++; i.misses >= maxMisses {
		r.suspect(i, o.Identity, why)
	}
}

// unavailable records that an ingester has said that it accepts no spans now.
func (r *Replicator) unavailable(id portion.Identity, why string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.suspect(r.ingester(id), id, why)
}

// suspect makes other ingesters build in place of this one for a while. The caller holds r.mu.
func (r *Replicator) suspect(i *ingester, id portion.Identity, why string) {
	if r.to.replicas == 1 {
		return // there are no others
	}
	i.suspectUntil = time.Now().Add(suspectFor)
	if !i.suspect {
		i.suspect = true
		r.log.Warn("ingester is slow or unavailable; others build in its place until it recovers", "ingester", id, "why", why)
	}
}

// inTime records that an ingester responded in time.
func (r *Replicator) inTime(id portion.Identity) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := r.ingester(id)
	i.misses = 0
	if i.suspect && !time.Now().Before(i.suspectUntil) {
		i.suspect = false
		r.log.Info("ingester has recovered and builds again", "ingester", id)
	}
}

// suspectsLast moves suspects to the end of owners. If all owners are suspects, the order is unchanged.
func (r *Replicator) suspectsLast(owners []portion.Identity) {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	slices.SortStableFunc(owners, func(a, b portion.Identity) int {
		return r.rank(a, now) - r.rank(b, now)
	})
}

func (r *Replicator) rank(id portion.Identity, now time.Time) int {
	if i := r.tracked[id]; i != nil && now.Before(i.suspectUntil) {
		return 1
	}
	return 0
}
