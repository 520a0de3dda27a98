package remotewrite

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// A feed may continue from a saved state only if the receiver has nothing newer. Otherwise the receiver
// would count again what it already has: it takes any decrease for a counter reset. So the counters restart
// at 0, after the last sample that can have been sent, whenever the state is missing, damaged or outdated.
// Three independent things show that:
//
//   - the watermark, a second object in the store (watermark.go);
//   - what this process has saved itself, if it was running (progress);
//   - the receiver, which rejects old samples as out of order (errReceiverAhead).
//
// A restore brings back the watermark too. It rebuilds the manifest, which deletes the state.

// backfill is how far back the counters begin when a receiver first gets a tenant. A new tenant is
// discovered only when its first block is stored, and its earlier spans must count.
const backfill = 30 * time.Minute

var (
	errStateMissing  = errors.New("the state object is missing")
	errStateOutdated = errors.New("the state object is older than samples that were sent")
	errReceiverAhead = errors.New("the receiver has newer samples than the state object")
)

// progress is what a feed that lost its state object leaves for its restart in the same process.
type progress struct {
	savedAt int64 // the time in the last state that it saved
	sentAt  int64 // no sample is later; 0 if that is not known
	left    time.Time
}

// leaveProgress lets the next feed of the tenant continue without a gap.
func (f *feed) leaveProgress() {
	p := progress{savedAt: f.savedAt, left: time.Now()}
	if f.sentAt+f.w.cfg.Interval.Milliseconds() > f.inheritedUntil {
		p.sentAt = f.sentAt
	}
	f.to.mu.Lock()
	defer f.to.mu.Unlock()
	f.to.progress[f.tenant] = p
}

func (d *destination) takeProgress(id tenant.ID) (p progress, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	p, ok = d.progress[id]
	delete(d.progress, id)
	return p, ok && time.Since(p.left) < time.Minute // later, another process may have had the tenant
}

// resume loads the state, or starts a new one.
func (f *feed) resume(ctx context.Context) error {
	if read := f.w.o.ReadManifest; read != nil {
		if err := read(ctx, f.tenant); err != nil {
			return err
		}
	}
	// The watermark is written after the state and read before it, so a current state is never behind it.
	marked, markedAt, err := f.readWatermark(ctx)
	if err != nil {
		return err
	}
	data, version, err := f.state.Load(ctx, stateVersion)
	if err == nil && version > 0 {
		f.ledger, err = decodeLedger(data, version)
	}
	if err != nil && !errors.Is(err, duty.ErrDamaged) && !errors.Is(err, errState) {
		return err
	}
	own, wasRunning := f.to.takeProgress(f.tenant)
	due := time.Now().Add(-f.w.cfg.Delay)
	f.inheritedUntil = due.UnixMilli()
	switch {
	case err != nil:
	case version == 0 && !marked && !wasRunning:
		f.ledger = newLedger(rollups.Of(due.Add(-backfill)))
		return f.save(ctx)
	case version == 0:
		err = errStateMissing
	case f.at < markedAt || wasRunning && f.at < own.savedAt:
		err = errStateOutdated
	default:
		return f.continueSaved(ctx, due)
	}
	if wasRunning && own.sentAt > 0 && own.sentAt >= markedAt {
		return f.reset(ctx, time.UnixMilli(own.sentAt), err)
	}
	return f.reset(ctx, time.Now(), err)
}

// continueSaved sends what the previous owner may not have sent. due is the latest time that it can have
// sent samples for.
func (f *feed) continueSaved(ctx context.Context, due time.Time) error {
	_, attributes := f.w.o.Limits(f.tenant).Metrics.Dimensions()
	f.retireUnmasked(attributes)
	f.forgiveVirtualNodes()
	f.savedAt, f.savedIdle = f.at, f.idle()
	// bf2859b0 saves the state, but no watermarks.
	hasEdges := func(e *entry) bool {
		return e.subject == rollups.Edges && e.tier[hours].calls()+e.tier[days].calls() != 0
	}
	if f.at-f.markedAt > 2*watermarkInterval.Milliseconds() && slices.ContainsFunc(f.entries, hasEdges) {
		f.graph = rollups.FirstGraph
	}
	f.report()
	if err := f.writeWatermark(ctx, false); err != nil {
		return err
	}
	if f.skipIdleTime(); !f.savedIdle || !f.hasActiveSeries() {
		return f.sendValues(ctx, nil) // a receiver accepts the same samples twice
	}
	// Unchanged values may have been sent without a save, until the first series ended. Skip those times.
	interval := f.w.cfg.Interval
	skipped := max(min(due.Truncate(interval).Sub(time.UnixMilli(f.at)), idleAfter), 0)
	f.at += skipped.Milliseconds()
	for _, e := range f.entries {
		if e.active {
			e.idleSamples += uint32(skipped/interval) + 1
		}
	}
	return nil
}

// reset restarts the counters at 0. No sample may have been sent for a time after last.
func (f *feed) reset(ctx context.Context, last time.Time, reason error) error {
	f.ledger, f.wasIdle = newLedger(rollups.Of(last)), false
	f.at = last.UnixMilli() + 2 // a stale marker is 1 ms after a sample
	f.inheritedUntil = 0
	if err := f.save(ctx); err != nil {
		return fmt.Errorf("reset the counters: %w", err)
	}
	f.log.Warn("remote write counters restart at 0; earlier spans are not counted again", "reason", reason, "from", f.edges[0].Time().UTC())
	f.w.m.resets.WithLabelValues(f.to.name, string(f.tenant)).Inc()
	return f.writeWatermark(ctx, true)
}
