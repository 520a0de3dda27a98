package rollback

import (
	"context"
	"fmt"
	"time"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/tenant"
)

// Settings describes the configuration that this version does not obey, because that would destroy data.
type Settings struct {
	// Slips, RuleSlips and SizeSlips describe the values that are ignored or replaced: in general, in the
	// retention rules, and in the byte limits.
	Slips, RuleSlips, SizeSlips []error
	// DiskExcess returns by how many bytes the disk exceeds compactor.retention_disk_percent. It is nil if there
	// is no such limit.
	DiskExcess func() (int64, error)
}

func (c *Checker) checkSlips(settings Settings) (found []Finding) {
	if c.Release.has(slipGuards) {
		return nil
	}
	add := func(slips []error) {
		for _, s := range slips {
			found = append(found, slip(s))
		}
	}
	add(settings.Slips)
	if c.Release.has(retentionRules) {
		add(settings.RuleSlips)
	}
	if c.Release.has(sizeLimits) {
		add(settings.SizeSlips)
	}
	return found
}

func slip(problem error) Finding {
	return Finding{Kind: Slip, Prevents: true, Problem: problem.Error(),
		Remedy: "Correct it first. The release does not guard against this likely mistake, and may delete data or stop writes."}
}

// checkDiskLimit finds a limit that other files alone exceed. ids are all tenants.
func (c *Checker) checkDiskLimit(ctx context.Context, settings Settings, ids []tenant.ID) ([]Finding, error) {
	if settings.DiskExcess == nil || !c.Release.has(sizeLimits) || c.Release.has(slipGuards) {
		return nil, nil
	}
	excess, err := settings.DiskExcess()
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		bytes, err := c.freeableBytes(ctx, id)
		if err != nil {
			return nil, err
		}
		excess -= bytes
	}
	if excess <= 0 {
		return nil, nil
	}
	return []Finding{{Kind: DiskLimit, Prevents: true,
		Problem: fmt.Sprintf("Other files alone exceed compactor.retention_disk_percent, by %s. The release would delete all blocks older than compactor.min_retention.", setting.Bytes(excess>>20+1)<<20),
		Remedy:  "Free some space, or raise the limit."}}, nil
}

// freeableBytes returns the size of a tenant's live blocks, and of the removed ones that no pin keeps. The
// compactor does not count these as other files.
func (c *Checker) freeableBytes(ctx context.Context, id tenant.ID) (bytes int64, err error) {
	s, err := c.Manifests.Read(ctx, id, time.Minute)
	if err != nil {
		return 0, err
	}
	for _, e := range s.Blocks {
		bytes += int64(e.Bytes())
	}
	for i := range s.Removed {
		r := &s.Removed[i]
		if s.IsPinned(r) {
			continue
		}
		err := c.Store.List(ctx, backend.BlockPrefix(id, r.ID), func(o backend.Object) error {
			bytes += o.Size
			return nil
		})
		if err != nil {
			return 0, err
		}
	}
	return bytes, nil
}
