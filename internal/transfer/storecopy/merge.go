package storecopy

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/storage/archive"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/record"
	"github.com/clewtrace/clew/storage/tenant"
)

// A merge adds the source's data to a destination that keeps its own. It follows three rules:
//
//   - The destination loses only traces and blocks that a deletion in the source names by their IDs.
//   - No span counts twice, and none that the destination has deleted comes back.
//   - Whatever the first two rules keep out of the destination is an Omission.
//
// Indexes are left out: the compactor builds them again.

// Omission is data of the source that the destination has not got.
type Omission struct {
	Tenant tenant.ID
	Cause  Cause
	Text   string // what and why, for people
}

// Cause is the reason for an Omission.
type Cause int

// The causes.
const (
	TenantDeleted Cause = iota + 1 // a deletion of the whole tenant covers it
	Thinned                        // it may count spans that the destination counts already
	Expired                        // the destination had it, until its retention ended
	Unlisted                       // the source's manifest does not list it
	Redacted                       // a deletion in the destination removes a part of it
	Differs                        // the destination has another version
	Incomplete                     // objects of a block or of a deletion are missing or damaged
)

// tenantMerge is the merge of one tenant.
type tenantMerge struct {
	*job
	id       tenant.ID
	lists    *manifest.Manifests // of the destination
	from, to *manifest.State     // before the merge
	// The archived traces before the merge.
	fromArchive, toArchive []archive.Entry
}

// eachTenant calls do for each tenant of the source. It holds the manifests of one tenant at a time.
func (j *job) eachTenant(ctx context.Context, do func(*tenantMerge, context.Context) error) error {
	tenants, err := tenantsOf(ctx, j.src)
	if err != nil {
		return err
	}
	for _, id := range tenants {
		m, err := j.readTenant(ctx, id)
		if err == nil {
			err = do(m, ctx)
		}
		if err != nil {
			return fmt.Errorf("tenant %s: %w", record.Describe(id), err)
		}
	}
	return nil
}

func (j *job) readTenant(ctx context.Context, id tenant.ID) (m *tenantMerge, err error) {
	m = &tenantMerge{job: j, id: id}
	if m.lists, err = j.destinationManifests(); err != nil {
		return nil, err
	}
	if m.to, err = m.lists.Read(ctx, id, 0); err != nil {
		return nil, fmt.Errorf("destination: %w", err)
	}
	if m.from, err = readManifest(ctx, j.src, id); err != nil {
		return nil, fmt.Errorf("source: %w", err)
	}
	if m.toArchive, err = archiveIn(j.dst).List(ctx, id); err != nil {
		return nil, fmt.Errorf("destination: %w", err)
	}
	if m.fromArchive, err = archiveIn(j.src).List(ctx, id); err != nil {
		return nil, fmt.Errorf("source: %w", err)
	}
	return m, nil
}

// run merges a tenant. Every step leaves a destination that works.
func (m *tenantMerge) run(ctx context.Context) error {
	for _, step := range []func(context.Context) error{
		m.mergeReceipts, // before mergeState, which would copy them unchanged
		m.mergeState,    // before the tombstones, which refer to objects in it
		m.mergeTombstones,
		m.mergeBlocks,
		m.mergeArchive,
	} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// omitOf records an Omission. It is safe for concurrent use.
func (j *job) omitOf(id tenant.ID, cause Cause, format string, args ...any) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if id.IsLogs() {
		format = "log records: " + format
	}
	j.omitted = append(j.omitted, Omission{id.Owner(), cause, fmt.Sprintf(format, args...)})
}

func (m *tenantMerge) omit(cause Cause, format string, args ...any) {
	m.omitOf(m.id, cause, format, args...)
}

func archiveIn(s backend.Store) *archive.Store {
	return archive.New(s, archive.DefaultConfig(), func(ctx context.Context, id tenant.ID) (*manifest.State, error) { return readManifest(ctx, s, id) })
}

// mergeArchive adds the source's archived traces.
func (m *tenantMerge) mergeArchive(ctx context.Context) error {
	reasons := map[string]string{}
	for _, e := range m.toArchive {
		reasons[e.TraceID] = e.Reason
	}
	var wanted []archive.Entry
	var deleted, otherReason []string
	deletedAt := m.deletedAt()
	for _, e := range m.fromArchive {
		// The entry cannot have seen a deletion in the other store, so the times decide.
		if deletedAt != 0 && e.At <= deletedAt/nanosPerMilli {
			deleted = append(deleted, e.TraceID)
			continue
		}
		wanted = append(wanted, e)
		if own, both := reasons[e.TraceID]; both && e.Reason != "" && e.Reason != own {
			otherReason = append(otherReason, e.TraceID)
		}
	}
	if len(deleted) > 0 {
		m.omit(TenantDeleted, "%s, archived before the tenant was deleted in the destination", some("trace", deleted))
	}
	if len(otherReason) > 0 {
		m.omit(Differs, "the reason for archiving %s: the destination keeps its own", some("trace", otherReason))
	}
	if m.id.IsLogs() && len(wanted) > 0 { // compactors and receipts skip a companion that has no manifest
		if _, err := m.lists.Commit(ctx, m.id); err != nil {
			return err
		}
	}
	return archiveIn(m.dst).Merge(ctx, m.id, archiveIn(m.src), wanted)
}

const nanosPerMilli = 1e6

// some counts a list that is not empty, and names its first element.
func some[T any](noun string, list []T) string {
	if len(list) == 1 {
		return fmt.Sprintf("%s %v", noun, list[0])
	}
	return fmt.Sprintf("%d %ss, such as %v", len(list), noun, list[0])
}
