package live

import (
	"errors"
	"slices"

	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/tenant"
)

// ReplayInto decodes a portion of another builder into a head that the caller owns. The head's memory
// counts toward the budget until the head is passed to Release or BuildStandby.
func (s *Spans) ReplayInto(h *Head, p *portion.Portion, pos wal.Position) error {
	raw, err := s.log.Decompress(p)
	if err != nil {
		return err
	}
	var bug error
	if err := errors.Join(s.attempts.decode(pos, func() { _, bug = s.decode(h, p, raw) }), bug); err != nil {
		return err
	}
	h.add(p, pos)
	return nil
}

// SetStandby publishes a tenant's standby heads to queries. These heads hold portions that other ingesters
// build.
func (s *Spans) SetStandby(id tenant.ID, heads []*Head) {
	s.tenant(id).setStandby(heads, func(*View) {})
}

// setStandby implements SetStandby, and applies change in the same update of the View.
func (t *tenantState) setStandby(heads []*Head, change func(v *View)) {
	var standby []standbyView
	for _, h := range heads {
		now := standbyView{head: h}
		for stream, seqs := range h.portions {
			now.portions = append(now.portions, portion.Set{Stream: stream, Seqs: slices.Clone(*seqs)})
		}
		standby = append(standby, now)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.change(func(v *View) {
		v.standby = standby
		change(v)
	})
}

// BuildStandby queues a block build for a standby head whose portions this ingester has taken over. rest
// lists the tenant's remaining standby heads.
func (s *Spans) BuildStandby(id tenant.ID, h *Head, rest []*Head) {
	t := s.tenant(id)
	h.set.Seal()
	t.setStandby(rest, func(v *View) {
		t.hasNews = true
		sealed := len(v.heads)
		if t.open != nil {
			sealed-- // the open head stays last
		}
		v.heads = slices.Insert(v.heads, sealed, h)
	})
	for stream, seqs := range h.portions {
		s.ledger.AddBuilding(stream, *seqs)
	}
	s.builds.add(t.id, &sealedHead{tenant: t, head: h})
}
