package rollback

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/tenant"
)

// Settings describes the configuration that a release would take differently.
type Settings struct {
	// Slips, RuleSlips and SizeSlips describe the values that are ignored or replaced because they would destroy data:
	// in general, in the retention rules, and in the byte limits.
	Slips, RuleSlips, SizeSlips []error
	// DiskExcess returns by how many bytes the disk exceeds compactor.retention_disk_percent. It is nil if there
	// is no such limit.
	DiskExcess func() (int64, error)
	// RoutePatterns returns the conditions in ruler.receivers_file that have a wildcard. It is nil without that file.
	RoutePatterns func() ([]string, error)
	// KeysWithAliases have settings under the name that tenant.Single has in the gateway.
	KeysWithAliases []string
}

func (c *Checker) checkAliases(settings Settings) []Finding {
	if len(settings.KeysWithAliases) == 0 || c.Release.has(tenantAliases) {
		return nil
	}
	return []Finding{{Kind: TenantName, Tenant: tenant.Single, Prevents: true,
		Problem: fmt.Sprintf("The release ignores what %s has under the tenant's name. It may delete spans sooner, and store attributes that are dropped now.", strings.Join(settings.KeysWithAliases, ", ")),
		Remedy:  "Move these settings to single-tenant. Remove those of which --verify-config warns, because they may delete stored data there."}}
}

func (c *Checker) checkRoutes(settings Settings) []Finding {
	if settings.RoutePatterns == nil || !c.Release.takesWildcardsLiterally() {
		return nil
	}
	const remedy = "Replace each pattern with the exact names, in the case that the alerts have."
	patterns, err := settings.RoutePatterns()
	if err != nil { // in a cluster, only the frontends may have the file
		return []Finding{{Kind: Notifications, Remedy: remedy,
			Problem: fmt.Sprintf("The release takes * in a route literally, and ruler.receivers_file could not be checked for that: %v.", err)}}
	}
	if len(patterns) == 0 {
		return nil
	}
	return []Finding{{Kind: Notifications, Prevents: true, Remedy: remedy,
		Problem: fmt.Sprintf("The release takes * literally, so these conditions in ruler.receivers_file would match no alert: %q.", patterns)}}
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
