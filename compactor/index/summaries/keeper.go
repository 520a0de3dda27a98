// Package summaries keeps the objects of package corrections, which save queries from reading spans: edge deltas,
// and the summaries of blocks and of days. The name of each has a digest of its inputs and so proves that it is
// current. Nothing else records what is done.
//
// The Keeper visits one group of blocks at a time. A visit builds the objects that the group lacks, and deletes
// those that are not current. A purge only deletes, and leaves the building to the next visit.
//
//	kinds.go        how the kinds of objects differ
//	queue.go        the loop that runs and retries visits
//	visit.go        one visit
//	reader.go       runs the querier's code, which names and builds the objects
//	listing.go      what is stored
//	prune.go        deletes what may hold deleted or expired data
//
// Three plans say which groups need a visit:
//
//	plan_blocks.go  for local kinds, each block is a group
//	plan_tenant.go  for the others, a small tenant is one group
//	plan_groups.go  and a tenant with a segmented trace index has many
package summaries

import (
	"sync/atomic"

	"github.com/clewtrace/clew/compactor/index/traces"
	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/policy"
)

// Keeper keeps the objects of one tenant. Its methods may run beside each other, but calls of the same Update method
// must not overlap. The companion for log records has no such objects.
type Keeper struct {
	*job.Tenant
	policy *policy.Keeper
	traces *traces.Index

	// The plans are nil until they have work. Most tenants never have a block with such objects, and must cost no memory.
	blocks *blockPlan
	whole  *tenantPlan
	groups *groupPlan

	sawSummaries bool        // the local kinds were listed since this compactor got the tenant
	pruned       atomic.Bool // Prune has outdated what whole knows
}

// New returns the Keeper of a tenant.
func New(p *policy.Keeper, t *traces.Index) *Keeper {
	return &Keeper{Tenant: p.Tenant, policy: p, traces: t}
}
