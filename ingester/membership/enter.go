package membership

import (
	"context"
	"errors"
	"time"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/tenant/reasons"
	"github.com/clewtrace/clew/storage/versions"
)

const (
	// acceptedEvery is how often an ingester checks whether the ring has accepted its name.
	acceptedEvery = 100 * time.Millisecond
	// rosterEvery is how often an ingester checks that it is still in the roster.
	rosterEvery = 20 * time.Second
)

func (m *Member) isAccepted() bool { return m.cluster.Accepted == nil || m.cluster.Accepted() == nil }

// enter adds the ingester to the roster and then enables pushes (R1). Joining marks other incarnations of
// the same name as lost, so the ring must accept the name first. The only error is errOutdated.
func (m *Member) enter(ctx context.Context) error {
	for !m.isAccepted() {
		if !wait.Sleep(ctx, acceptedEvery) {
			return nil
		}
	}
	starting := m.refusal.Load()
	backoff := wait.Backoff{First: 100 * time.Millisecond, Max: 10 * time.Second}
	for starting != nil && starting.Reason == reasons.Starting {
		err := m.joinRoster(ctx)
		switch {
		case err == nil:
			m.entered.Store(true)
			m.refusal.CompareAndSwap(starting, nil)
			return nil
		case errors.Is(err, errOutdated):
			return err
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, errOtherStore): // shown by /ready
			explained := &portion.Refusal{Reason: reasons.Starting, Detail: err.Error(), RetryAfter: time.Second}
			if m.refusal.CompareAndSwap(starting, explained) {
				starting = explained
			}
		}
		pause := backoff.Next()
		m.Logger.Warn("cannot join the roster; this ingester accepts no spans until it has joined", "again_in", pause, "err", err)
		if !wait.Sleep(ctx, pause) {
			return nil
		}
	}
	return nil
}

// joinRoster returns when the ingester is serving and no query can still use a roster without it.
func (m *Member) joinRoster(ctx context.Context) error {
	if err := m.checkIdentity(ctx); err != nil {
		return err
	}
	l, err := m.cluster.Roster.Join(ctx, m.Self, m.cluster.Zone)
	if err != nil {
		return err
	}
	if e := l.Find(m.Self); e == nil || e.State != roster.Joining {
		return nil
	}
	if !wait.Sleep(ctx, roster.JoinDelay) {
		return ctx.Err()
	}
	if err := m.checkIdentity(ctx); err != nil { // others may have become active meanwhile
		return err
	}
	_, err = m.cluster.Roster.Serve(ctx, m.Self, m.cluster.Zone)
	return err
}

// keepRegistered keeps the ingester in the roster until ctx ends. Its entry can disappear with the roster
// object, or be marked lost by a process with the same name in a separate ring. No replica would then
// accept its spans, and no query would ask for them.
func (m *Member) keepRegistered(ctx context.Context) error {
	var reported time.Time // when the WAL position was last reported
	for range wait.Every(ctx, rosterEvery) {
		if m.refusal.Load() != nil || !m.isAccepted() { // it has not joined yet, is leaving, or has lost its name
			continue
		}
		if err := m.reenter(ctx); err != nil {
			return err
		}
		if time.Since(reported) >= positionEvery && m.ReportPosition(ctx) {
			reported = time.Now()
		}
	}
	return nil
}

// reenter adds the ingester to the roster again if it is missing or marked lost, and completes its entry.
func (m *Member) reenter(ctx context.Context) error {
	list, err := m.cluster.Roster.Read(ctx, rosterEvery/2)
	e := list.Find(m.Self)
	switch {
	case errors.Is(err, roster.ErrGone), err == nil && e != nil && e.State == roster.Lost:
		if _, err := m.cluster.Roster.Serve(ctx, m.Self, m.cluster.Zone); err != nil {
			if ctx.Err() == nil {
				m.Logger.Error("this ingester is marked as lost and cannot update the roster, so its spans are refused; retrying", "err", err)
			}
			return nil
		}
		m.Logger.Warn("this ingester was missing from the roster or marked as lost, and has rejoined; check whether another process has the same ring.name", "name", m.Self.Name)
	case err == nil && e == nil: // queries may be using a roster without it
		again := &portion.Refusal{Reason: reasons.Starting, Detail: "this ingester was missing from the roster, and is rejoining it", RetryAfter: time.Second}
		if m.refusal.CompareAndSwap(nil, again) {
			m.Logger.Warn("this ingester is missing from the roster; it accepts no spans until it has rejoined", "name", m.Self.Name)
			return m.enter(ctx)
		}
	case err == nil && e.Reads != versions.Newest(): // an older release has dropped the versions that it does not know
		if _, err := m.cluster.Roster.SetPosition(ctx, m.Self, e.Position); err != nil {
			m.Logger.Debug("cannot write this ingester's versions to the roster", "err", err)
		}
	}
	return nil
}
