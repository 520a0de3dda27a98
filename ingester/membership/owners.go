package membership

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// CheckOwners refuses a portion that is meant for other ingesters, or that names an owner that queries
// will not ask. Queries do not ask an owner that is missing from the roster (R1) or marked lost (R17).
func (m *Member) CheckOwners(ctx context.Context, p *portion.Portion) error {
	if p.Stream.Builder == m.Self && len(p.Owners) == 0 {
		return nil
	}
	var err error
	unknown := m.unknownOwner(p)
	if unknown != nil {
		// The owner may have joined since the roster was last read.
		if _, err = m.cluster.Roster.Read(ctx, time.Second); err == nil {
			unknown = m.unknownOwner(p)
		}
	}
	refuse := func(format string, args ...any) error {
		return &portion.Refusal{Reason: reasons.Owners, RetryAfter: time.Second, Detail: fmt.Sprintf(format, args...)}
	}
	switch {
	case unknown != nil && err != nil:
		return refuse("ingester %s should get a replica of these spans, but it is unknown whether queries read from it: %v", unknown, err)
	case unknown != nil:
		return refuse("ingester %s should get a replica of these spans, but is not in the roster or has lost its disk, so no query would read from it", unknown)
	case p.Stream.Builder != m.Self && !slices.Contains(p.Owners, m.Self):
		return refuse("these spans are for other ingesters, and this is %s", m.Self)
	}
	return nil
}

func (m *Member) unknownOwner(p *portion.Portion) *portion.Identity {
	known := m.cluster.Roster.Known()
	isUnknown := func(id portion.Identity) bool {
		e := known.Find(id)
		return e == nil || e.State == roster.Lost
	}
	if isUnknown(p.Stream.Builder) {
		return &p.Stream.Builder
	}
	if k := slices.IndexFunc(p.Owners, isUnknown); k >= 0 {
		return &p.Owners[k]
	}
	return nil
}
