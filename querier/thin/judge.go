// Package thin applies retention rules to the traces of blocks, for the compactor and for `clew retention
// try`. It reads the blocks as a query does, so it sees whole traces, each span once, and nothing that was
// deleted. It writes nothing.
//
//	match.go    which rules each trace matches
//	select.go   which traces are removed, and the weights of the others
//	edges.go    what the service graph loses by that
//	links.go    the part of that loss which depends on other traces
//	rebase.go   how other thinnings change that part
//	records.go  which log records go with them
//	try.go      what rules would keep
package thin

import (
	"cmp"
	"context"
	"fmt"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier/offline"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Judge implements retention.Judge. It takes the tenant's derived.Rules from the context. It is not safe for
// concurrent use.
type Judge struct {
	blocks *blocklist.List
	budget *memory.Budget
	tenant tenant.ID
	last   *snapshot.Env // its cache serves the next run on the same manifest

	// What Select has found.
	focus      *split.Focus // the traces of the blocks that it has judged
	linked     bool         // span links may connect them with other traces
	cutsTraces bool         // see selector
	linkBytes  int64        // of the job
	inputs     []ulid.ULID
	removed    []trace.ID // sorted; set only if linked is
	newest     int64      // the latest Entry.Committed of the manifest

	// What LostEdges has found, if links is not nil.
	links        *linkLoss
	withoutLinks rollups.Packed
}

const (
	// cacheBytes is the size of the cache for split traces and duplicates.
	cacheBytes = 64 << 20
	// maxMemoryBytes limits one joined trace, and the edges of one thinning, as querier.max_memory_bytes
	// does for a query.
	maxMemoryBytes = 256 << 20
	concurrency    = 2
)

// New returns a Judge of a tenant's blocks. budget may be nil.
func New(blocks *blocklist.List, budget *memory.Budget, id tenant.ID) retention.Judge {
	if id.IsLogs() {
		return &recordsJudge{records: &Judge{blocks: blocks, budget: budget, tenant: id}, spans: &Judge{blocks: blocks, budget: budget, tenant: id.Owner()}}
	}
	return &Judge{blocks: blocks, budget: budget, tenant: id}
}

// run calls do with the views of a manifest. It fails if anything could not be read.
func (j *Judge) run(ctx context.Context, state *manifest.State, do func(context.Context, *view.Set) error) error {
	return j.runN(ctx, state, concurrency, do)
}

// runN is run with n blocks at a time.
func (j *Judge) runN(ctx context.Context, state *manifest.State, n int, do func(context.Context, *view.Set) error) error {
	blocks := offline.Pin(j.blocks, state)
	if j.last == nil || j.last.Blocks != blocks {
		j.last = offline.NewEnv(blocks, j.budget, int64(memory.Fit(cacheBytes)))
		j.last.MaxMemoryBytes = setting.Bytes(memory.Fit(maxMemoryBytes))
	}
	j.last.Concurrency = n
	c, err := view.Run(ctx, j.last, snapshot.Request{Tenant: j.tenant, Kind: "minutes"}, do)
	return cmp.Or(obstacle(c.Failed), err)
}

// obstacle returns an error for the first failure that thinning cannot tolerate.
func obstacle(failed []storage.FailedSource) error {
	for _, f := range failed {
		switch {
		case f.Block != ulid.ULID{}:
			return &retention.UnreadableError{Block: f.Block, Reason: f.Reason}
		case f.Kind == storage.FailureLargeTrace:
			// The trace is judged by the spans nearest in time. Otherwise one client that always sends the same ID
			// would stop retention.
		default:
			return fmt.Errorf("cannot read %s: %s", f.Name, f.Reason)
		}
	}
	return nil
}
