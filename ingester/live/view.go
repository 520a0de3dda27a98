package live

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
)

// View is an immutable snapshot of what queries see of a tenant.
type View struct {
	heads []*Head // sealed heads, oldest first, then the open head
	// staged holds blocks that are not in the manifest yet, or were added only recently.
	staged []*stagedBlock
	// standby holds columns with portions that other ingesters build.
	standby []standbyView
	// Dropped is the newest manifest version for whose blocks spans were dropped. A query that plans with
	// an older version would miss those spans.
	Dropped uint64
	// Quarantined are portions that cannot be decoded, at most MaxNamed of them.
	Quarantined []storage.FailedSource
}

// standbyView is a standby head and the portions that it is known to contain.
type standbyView struct {
	head     *Head
	portions []portion.Set
}

// View returns a tenant's current View.
func (s *Spans) View(id tenant.ID) *View { return s.tenant(id).view.Load() }

func (v *View) removeHead(h *Head) {
	v.heads = slices.DeleteFunc(v.heads, func(o *Head) bool { return o == h })
}

// Sources returns the spans that this ingester builds and that are in no block of the given manifest
// version. The caller must release the sources.
func (s *Spans) Sources(ctx context.Context, v *View, version uint64) (out []storage.Source) {
	for _, h := range v.heads {
		out = s.appendSources(ctx, out, h)
	}
	for _, b := range v.staged {
		if in := b.listedIn.Load(); in == 0 || in > version { // otherwise the query's manifest has the block
			out = append(out, b.parts...)
		}
	}
	return out
}

// StandbySources returns the decoded spans of portions that other ingesters build.
func (s *Spans) StandbySources(ctx context.Context, v *View) (out []storage.Source) {
	for _, of := range v.standby {
		out = s.appendSources(ctx, out, of.head)
	}
	return out
}

// StandbyPortions returns which portions of a stream are in StandbySources.
func (v *View) StandbyPortions(s portion.Stream) (out block.Intervals) {
	for k := range v.standby {
		for _, p := range v.standby[k].portions {
			if p.Stream == s {
				out = out.Union(p.Seqs)
			}
		}
	}
	return out
}

// HasStandby reports whether there are any StandbySources.
func (v *View) HasStandby() bool { return len(v.standby) > 0 }
