package job

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/archive"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/crossblock/segments"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/storeclock"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/versions"
)

// Options are the dependencies of a compactor.
type Options struct {
	ClusterID string // recorded in the blocks that the compactor writes
	// Scratch is a local directory for the data that merges fetch from remote blocks, at most two row
	// groups per input. If it is empty, that data is kept in memory.
	Scratch string
	// Disk describes the disk of a local store. It is nil for a bucket.
	Disk func() (Disk, error)
	// Clock decides what is due. If it is nil, the compactor has its own, which doubts no jumps.
	Clock *storeclock.Clock
	// Owns reports whether this compactor owns the named work, when several compactors share a store. The
	// result may change at any time. If Owns is nil, the compactor owns everything.
	Owns func(name string) bool
	// AllPeersNotify reports whether every other process that changes manifests notifies this compactor
	// through ManifestChanged. If it is nil, the compactor polls the store for each manifest.
	AllPeersNotify func() bool
	// Busy reports whether the process has more urgent work than merges. It may be nil.
	Busy func() bool
	// Correct computes the cross-block edge deltas of the service graph. If it is nil, none are stored.
	Correct Corrector
	// Summarize computes the summaries of blocks. If it is nil, none are stored.
	Summarize Summarizer
	// Judge evaluates retention rules. If it is nil, every block is kept for the longest retention.
	Judge NewJudge
	// Archive gets the late spans of archived traces before retention removes them. It may be nil.
	Archive *archive.Store
	// Writes returns the versions that the cluster writes, which say whether outdated blocks may be rewritten. If it is
	// nil, no other process reads the store.
	Writes func() versions.Set
	// Rules returns a tenant's rules. If it is nil, the defaults apply.
	Rules func(tenant.ID) *derived.Rules
	// Purge lets the compactor finish deletions. If it is nil, it only rewrites blocks for their tombstones.
	Purge      *PurgeOptions
	Model      Model                 // nil except in simulations
	Logger     *slog.Logger          // may be nil
	Registerer prometheus.Registerer // may be nil
}

// Disk describes the disk of a local store, in bytes.
type Disk struct {
	Used, Free int64
	// Reserved is the part of Free that merges leave to the WAL.
	Reserved int64
}

// Limit returns how many bytes may be in use with a value of Config.RetentionDiskPercent.
func (d Disk) Limit(percent int) int64 {
	total := d.Used + d.Free
	return max(min(total/100*int64(percent), total-d.Reserved), 1)
}

// Corrector computes the cross-block edge deltas that notes asks for, for a tenant's blocks. more is true
// if ctx expired before it had computed all of them.
type Corrector func(ctx context.Context, blocks *blocklist.List, budget *memory.Budget, id tenant.ID, notes corrections.Sink) (more bool, err error)

// Summarizer computes the summaries that notes asks for, for the blocks that it names.
type Summarizer func(ctx context.Context, blocks *blocklist.List, budget *memory.Budget, id tenant.ID, notes corrections.Sink) error

// NewJudge returns what reads a tenant's traces for thinning.
type NewJudge func(blocks *blocklist.List, budget *memory.Budget, id tenant.ID) retention.Judge

// PurgeOptions connect the compactor to the other places that hold a tenant's data.
type PurgeOptions struct {
	// Expected makes the compactor look for new tombstones soon after each change of a manifest, instead of
	// once per Config.Interval.
	Expected bool
	// Ask runs the step Flushing or Erasing in every process, and returns what they still wait for.
	Ask func(ctx context.Context, step deletion.Step, id tenant.ID, records []*deletion.Record) (waitingFor []string)
	// Places are in the store, so only the tenant's owner erases them.
	Places *deletion.Places
	// QueryTimeout is how long a query may run.
	QueryTimeout time.Duration
	// Unreachable names the copies of a tenant's data that Clew cannot delete.
	Unreachable func(tenant.ID) []string
}

// Model stands in for the work on spans, in a simulation whose blocks have no objects. Planning, sharing,
// scheduling and all changes of the manifest stay as they are. Options.Judge and Options.Correct replace the
// rest of that work.
type Model interface {
	// Merge writes and verifies the outputs of a merge.
	Merge(ctx context.Context, inputs []*manifest.Entry, o block.MergeOptions) (*block.Merged, error)
	// DeletedSpans searches a block for the traces of a tombstone.
	DeletedSpans(ctx context.Context, e *manifest.Entry, t *manifest.Tombstone) (uint64, error)
	// Index runs a task of the segmented trace index, and must write its object.
	Index(ctx context.Context, t segments.Task) error
	// Compare searches two blocks for duplicates.
	Compare(ctx context.Context, earlier, later *manifest.Entry) error
}
