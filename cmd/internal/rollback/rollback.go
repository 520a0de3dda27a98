// Package rollback finds the stored data that an earlier release cannot read, or would handle wrongly. It
// serves clew check-rollback, and the warnings of a compactor that converts blocks to an earlier format.
package rollback

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// Kind identifies what a Finding is about. Programs may depend on the values.
type Kind string

// The kinds of findings.
const (
	Backend        Kind = "backend"
	UnfinishedCopy Kind = "unfinished_copy"
	BlockFormat    Kind = "block_format" // the only kind that the conversion of blocks clears
	ThinnedBlocks  Kind = "thinned_blocks"
	ManifestFormat Kind = "manifest_format"
	OpenDeletion   Kind = "open_deletion"
	RetentionRules Kind = "retention_rules"
	Overrides      Kind = "overrides"
	RemoteWrite    Kind = "remote_write"
	Archive        Kind = "archive"
	StoredRules    Kind = "stored_rules"
	Notifications  Kind = "notifications"
	Reviews        Kind = "reviews"
	TraceIndex     Kind = "trace_index"
	RemovedSpans   Kind = "removed_spans"
	Slip           Kind = "slip"
	DiskLimit      Kind = "disk_limit"
	LogRecords     Kind = "log_records"
	TenantName     Kind = "tenant_name"
)

// Finding is something that the release would not handle as this version does.
type Finding struct {
	Kind   Kind      `json:"kind"`
	Tenant tenant.ID `json:"tenant,omitempty"`
	// Prevents is true if the release would lose data or alerts, fail to read data, or leave a deletion undone. Other
	// findings are warnings.
	Prevents bool   `json:"prevents"`
	Problem  string `json:"problem"`
	Remedy   string `json:"remedy"`
	// Until is the earliest time at which the problem ends by itself, if that is known.
	Until time.Time `json:"until,omitzero"`
}

// Checker checks a store for one release. It changes nothing.
type Checker struct {
	Release   *Release
	Store     backend.Store
	Backend   string // the value of storage.backend
	Manifests *manifest.Manifests
	// Retention returns the retention of a tenant's traces that match no rule. 0 means forever.
	Retention func(tenant.ID) time.Duration
	// Settings is called for each check, because files of the configuration can change while Clew runs.
	Settings func() Settings
	// Includes selects the tenants to check. If it is nil, all are checked.
	Includes func(tenant.ID) bool
}

// tenantsAtOnce limits the concurrent requests to the store.
const tenantsAtOnce = 8

// Check returns the findings for the store and the settings, and then those of each tenant. It fails if it cannot read something.
func (c *Checker) Check(ctx context.Context) ([]Finding, error) {
	found, err := c.checkStore(ctx)
	if err != nil {
		return nil, err
	}
	ids, err := c.Manifests.TenantsAndCompanions(ctx)
	if err != nil {
		return nil, err
	}
	byTenant := make([][]Finding, len(ids))
	g, groupCtx := errgroup.WithContext(ctx)
	g.SetLimit(tenantsAtOnce)
	for i, id := range ids {
		if c.Includes != nil && !c.Includes(id) {
			continue
		}
		check := c.checkTenant
		if id.IsLogs() && !c.Release.HasLogRecords() {
			check = c.checkIgnoredRecords
		}
		g.Go(func() (err error) {
			byTenant[i], err = check(groupCtx, id)
			if err != nil {
				return fmt.Errorf("tenant %s: %w", id, err)
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	settings := c.Settings()
	ofDisk, err := c.checkDiskLimit(ctx, settings, ids)
	if err != nil {
		return nil, err
	}
	return slices.Concat(found, c.checkSlips(settings), c.checkRoutes(settings), c.checkAliases(settings), ofDisk, slices.Concat(byTenant...)), nil
}

func (c *Checker) checkStore(ctx context.Context) (found []Finding, err error) {
	if !slices.Contains(c.Release.backends, c.Backend) {
		found = append(found, Finding{Kind: Backend, Prevents: true,
			Problem: "The release does not have storage.backend " + c.Backend + ".",
			Remedy:  "Move the data to a folder or to S3 with clew store copy."})
	}
	id, _, err := backend.ReadIdentity(ctx, c.Store)
	if err != nil {
		return nil, err
	}
	if id == nil {
		return found, c.requireData(ctx)
	}
	if id.Copying() {
		found = append(found, Finding{Kind: UnfinishedCopy, Prevents: true,
			Problem: "A copy into this store is not finished.",
			Remedy:  "Run clew store copy again."})
	}
	return found, nil
}

// requireData keeps a wrong path or prefix from passing for a store without obstacles.
func (c *Checker) requireData(ctx context.Context) error {
	holds, err := backend.HoldsData(ctx, c.Store)
	if err == nil && !holds {
		return fmt.Errorf("%s is not a store of Clew: give the flags with which Clew runs", c.Store)
	}
	return err
}

// Unjournaled returns the finding for spans in a WAL that were flushed, and that the manifest no longer covers.
func Unjournaled(id tenant.ID, spans int) Finding {
	return Finding{Kind: RemovedSpans, Tenant: id,
		Problem: fmt.Sprintf("The WAL has flushed spans that the manifest does not cover (%d). The release stores them again, even if you have removed their blocks.", spans),
		Remedy:  "If they must not return, run this version until clew inspect wal shows no removed spans."}
}

// RecordsInWAL returns the finding for a WAL that has portions of a companion, whether they are flushed or not.
func RecordsInWAL(companion tenant.ID) Finding {
	return Finding{Kind: LogRecords, Tenant: companion.Owner(), Prevents: true,
		Problem: "The WAL has log records. The release cannot read a WAL that has any.",
		Remedy:  "Run this version with storage.block_format set, which refuses new log records. POST to /flush of every ingester, and repeat that until clew inspect wal no longer lists " + string(companion) + "."}
}

// checkIgnoredRecords checks a companion's folder, which the release ignores. A deletion makes one even for a
// tenant without log records.
func (c *Checker) checkIgnoredRecords(ctx context.Context, companion tenant.ID) ([]Finding, error) {
	hasRecords := false
	for _, folder := range []string{"/blocks/", "/archive/"} {
		err := c.Store.List(ctx, string(companion)+folder, func(backend.Object) error {
			hasRecords = true
			return errEnough
		})
		if err != nil && !errors.Is(err, errEnough) {
			return nil, err
		}
	}
	if !hasRecords {
		return nil, nil
	}
	return []Finding{{Kind: LogRecords, Tenant: companion.Owner(),
		Problem: "The tenant has log records. The release does not show them, and its retention and its deletions reach them only after the next upgrade.",
		Remedy:  "Unless you will upgrade again soon, delete the folder " + string(companion) + " from the store after the rollback."}}, nil
}

// errEnough ends a listing.
var errEnough = errors.New("enough")
