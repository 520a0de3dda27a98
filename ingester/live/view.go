package live

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
)

// View is what queries see of a tenant at one moment. It does not change.
type View struct {
	heads []*Head // sealed ones, oldest first, then the open one
	// staged are blocks that are not in the list yet, or have come into it just now.
	staged []*stagedBlock
	// standby columns have portions that other ingesters build.
	standby []standbyView
	// Dropped is the newest version of the list for whose blocks anything was
	// dropped: whoever plans with an older one would miss its spans.
	Dropped uint64
	// Quarantined are portions that cannot be decoded, at most MaxNamed of them.
	Quarantined []storage.FailedSource
}

// standbyView are standby columns, and what they have at least.
type standbyView struct {
	head     *Head
	portions []portion.Set
}

// View returns the present one.
func (s *Spans) View(id tenant.ID) *View { return s.tenant(id).view.Load() }

func (v *View) removeHead(h *Head) {
	v.heads = slices.DeleteFunc(v.heads, func(o *Head) bool { return o == h })
}

// Sources returns what the ingester builds, and what no block of a version of the list has. The
// caller releases them.
func (s *Spans) Sources(ctx context.Context, v *View, version uint64) (out []storage.Source) {
	for _, h := range v.heads {
		out = s.appendSources(ctx, out, h)
	}
	for _, b := range v.staged {
		if in := b.listedIn.Load(); in == 0 || in > version { // else the query has it in the list
			out = append(out, b.parts...)
		}
	}
	return out
}

// StandbySources returns what the ingester has read of what others build.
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
