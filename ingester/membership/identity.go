package membership

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/clewtrace/clew/internal/cluster/roster"
)

// errOutdated ends the ingester. Its identity is fixed while it runs, so only the next start can
// give it a new incarnation.
var errOutdated = errors.New("the data directory is an outdated copy")

// errOtherStore keeps an ingester from becoming active. Replicas refuse spans for an ingester that is not
// in their roster, so it would make every push fail.
var errOtherStore = errors.New("this ingester does not use the store of its ring")

// checkIdentity checks the ingester against the roster and the ring before it joins.
func (m *Member) checkIdentity(ctx context.Context) error {
	list, err := m.cluster.Roster.Read(ctx, 0)
	if errors.Is(err, roster.ErrGone) {
		return nil // entering restores it
	}
	if err != nil {
		return err
	}
	e := list.Find(m.Self)
	if e == nil || e.State == roster.Joining {
		return m.checkStore(list)
	}
	if own := m.position.Load(); e.Position > own {
		return fmt.Errorf("%w: the WAL of %s ends at position %d, and the roster has seen position %d. Start the ingester on its current data directory. If that is lost, start it here again: it then joins as a new incarnation",
			errOutdated, m.Self, own, e.Position)
	}
	if e.Zone != "" && e.Zone != m.cluster.Zone {
		m.Logger.Warn("ring.zone has changed. Spans in the WAL were placed by the old zone, so queries count this ingester as a zone of its own from now on", "name", m.Self.Name, "was", e.Zone, "zone", m.cluster.Zone)
	}
	return nil
}

// checkStore fails if the ring has active ingesters and the roster lists none of the ring's ingesters. An
// ingester joins its roster before it becomes active, so those ingesters must use a different roster.
func (m *Member) checkStore(list *roster.List) error {
	var active []string
	for _, o := range m.cluster.Ring.Members() {
		switch {
		case o.Name == m.Self.Name:
		case list.Find(o.Identity) != nil:
			return nil
		case o.Alive && o.Active:
			active = append(active, o.Name)
		}
	}
	if len(active) == 0 {
		return nil
	}
	const mostNamed = 5
	return fmt.Errorf("%w: the active ingesters (%s) are not in %s of %s. Give all processes the same bucket and storage.prefix",
		errOtherStore, strings.Join(active[:min(len(active), mostNamed)], ", "), roster.Key, m.cluster.Roster)
}

// positionEvery is how often a growing WAL is reported after the first time. Each report
// rewrites the roster.
const positionEvery = 5 * time.Minute

// ReportPosition writes the durable end of the WAL to the roster if it has moved, and reports
// whether it did. A failure only makes outdated copies harder to recognise.
func (m *Member) ReportPosition(ctx context.Context) bool {
	synced := uint64(m.Log.Stats().Synced)
	if !m.entered.Load() || synced <= m.position.Load() {
		return false
	}
	m.position.Store(synced) // first: the write may succeed although it returns an error
	if _, err := m.cluster.Roster.SetPosition(ctx, m.Self, synced); err != nil {
		m.Logger.Debug("cannot write the WAL position to the roster", "err", err)
		return false
	}
	return true
}
