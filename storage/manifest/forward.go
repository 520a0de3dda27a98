package manifest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/tenant"
)

// Some stores accept only one write per second to a key, and on any store concurrent writers mostly lose
// races. The processes of a cluster therefore forward the changes of a busy tenant to one committer, which
// writes many changes in one version.
//
// No safety property depends on the committer. The sender reads the manifest afterwards and applies its
// change as usual, which finds that it is done or refused. Otherwise the sender writes the change itself.

// ErrNoCommitter is returned by Options.Forward if no other process commits for the tenant.
var ErrNoCommitter = errors.New("no other process commits for this tenant")

const (
	// A tenant is busy from the moment that it has had busyVersions within busyWindow, or that a change of this
	// process has failed busyFailures times. That ends with the first window that has a lower rate.
	busyVersions, busyWindow = 10, time.Minute
	busyFailures             = 2

	// A committer pauses after each write. Otherwise it would starve the changes that are not forwarded.
	// The pause is pauseFactor times as long as the write.
	// A write that takes slowWrite was probably throttled, and all pauses then take committerPause, for slowFor.
	pauseFactor        = 4
	slowWrite, slowFor = 500 * time.Millisecond, time.Minute
	committerPause     = 2400 * time.Millisecond
)

// activity tracks how often a manifest changes. It is guarded by tenantManifest.mu.
type activity struct {
	busy    bool
	version uint64    // at the start of the current window
	since   time.Time // start of the current window
}

// observe records that a version was the newest at some time.
func (a *activity) observe(version uint64, at time.Time) {
	took := at.Sub(a.since)
	many := !a.since.IsZero() && version-a.version >= uint64(max(took, busyWindow)/(busyWindow/busyVersions))
	if a.busy = a.busy || many; a.since.IsZero() || took >= busyWindow {
		*a = activity{busy: many, version: version, since: at}
	}
}

func (l *tenantManifest) isBusy() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.activity.busy
}

func (l *tenantManifest) setBusy() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.activity.busy = true
}

// forwardBatch asks the committer to commit a batch, if the tenant is busy. It reports whether the
// committer was asked, in which case the manifest may have changed.
func (l *tenantManifest) forwardBatch(ctx context.Context, base *State, batch []*change) bool {
	if l.forward == nil || l.ListMode() || base.Version == 0 || !l.isBusy() {
		return false
	}
	request, ok := encodeChanges(batch)
	if !ok {
		return false
	}
	err := l.forward(ctx, l.id, request)
	if errors.Is(err, ErrNoCommitter) {
		return false
	}
	l.m.forwarded(err)
	if err != nil && ctx.Err() == nil && l.logLimit.Allow("forward") {
		l.log.Warn("cannot forward manifest changes to the committer; this process writes them itself, which is slower", "tenant", l.id, "err", err)
	}
	return true
}

// CommitForwarded commits the changes that another process has passed to its Options.Forward. That process
// must use the same store. A refused change is no error, because the sender finds that out for itself.
func (m *Manifests) CommitForwarded(ctx context.Context, id tenant.ID, request []byte) error {
	changes, err := decodeChanges(request)
	if err != nil {
		return fmt.Errorf("forwarded changes of tenant %s: %w", id, err)
	}
	l := m.forTenant(id)
	l.enqueue(changes...)
	var failed error
	for _, c := range changes {
		if _, err := l.await(ctx, c); err != nil && !errors.Is(err, ErrRefused) {
			failed = err
		}
	}
	return failed
}

// pacing spaces out the writes of a committer. It is guarded by tenantManifest.writing.
type pacing struct {
	committerUntil time.Time // this process has recently written forwarded changes
	slowUntil      time.Time // a write was recently slow
	next           time.Time // earliest time of the next write
}

// wrote records a successful write that began at the given time.
func (p *pacing) wrote(batch []*change, began time.Time) {
	now := time.Now()
	for _, c := range batch {
		if c.received {
			p.committerUntil = now.Add(slowFor)
		}
	}
	if now.Sub(began) >= slowWrite {
		p.slowUntil = now.Add(slowFor)
	}
	switch {
	case !now.Before(p.committerUntil):
	case now.Before(p.slowUntil):
		p.next = now.Add(committerPause)
	default:
		p.next = now.Add(pauseFactor * now.Sub(began))
	}
}

func (p *pacing) wait(ctx context.Context) {
	if d := time.Until(p.next); d > 0 {
		wait.Sleep(ctx, d)
	}
}
