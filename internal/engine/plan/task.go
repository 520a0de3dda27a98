package plan

import (
	"context"
	"fmt"
	"time"

	"github.com/clewtrace/clew/storage"
)

// Task is what a frontend asks of one querier when several may share an aggregating query. It travels in the
// context of the query, and between processes by the names of its fields.
//
// A query is sharded in one of two ways. By trace, each shard has a range of trace IDs in all sources. By
// block, each block of the manifest belongs to one shard, and only live spans are divided by trace ID. That
// suits queries that read what a block has precomputed for all of its traces. It is exact only if all shards
// use the same blocks, which their Reports show.
//
// Usually the live spans are not divided at all, but stay with the querier that gets the query first: see Handover.
type Task struct {
	// MaxWork, if not 0, has the querier answer the whole query unless it is more work than this. It then
	// returns a *TooMuchWorkError.
	MaxWork int64
	// Totals has the querier return rollups in their packed form, which is several times smaller than series.
	// A shard always does.
	Totals bool
	// MaxLiveWork, if not 0, lets the querier lead a query that exceeds MaxWork, unless its live spans are more work
	// than this. It calls HandOver as soon as the shards can start, and answers with its own part.
	MaxLiveWork int64           `json:",omitempty"`
	HandOver    func(*Handover) `json:"-"`
	// Large says that the frontend has found the query to exceed MaxWork.
	Large bool `json:",omitempty"`
	// RowGroupRows is the usual size of a row group if the query scans its blocks, and otherwise 0. Shards that have a
	// Handover then divide large blocks.
	RowGroupRows int64 `json:",omitempty"`
	// Handover, if not nil, has the shard count only blocks, and ask no ingester.
	Handover *Handover `json:",omitempty"`

	// Shard is the querier's shard. Its answer is then a partial result, which the frontend merges.
	Shard storage.Shard
	// Seeds is empty for sharding by trace. For sharding by block it has a number for each shard, by which
	// blocks are placed. The number is derived from the name of the shard's querier, so that a block stays with
	// its querier when others come and go.
	Seeds []uint64
	// Refresh has the manifest read from the store and not from the cache.
	Refresh bool
	// Without lists blocks that another shard could not read. They count as failed from the start.
	Without []FailedBlock
}

// ByBlock reports whether the query is sharded by block.
func (t *Task) ByBlock() bool { return len(t.Seeds) > 0 }

// Check returns an error for a task that no frontend sends.
func (t *Task) Check() error {
	if t.Shard.N >= max(t.Shard.Of, 1) || t.ByBlock() && len(t.Seeds) != int(t.Shard.Of) {
		return fmt.Errorf("invalid task: shard %d of %d, with %d seeds", t.Shard.N, t.Shard.Of, len(t.Seeds))
	}
	return nil
}

// FailedBlock is a part of a block that a shard could not read.
type FailedBlock struct {
	ID          [16]byte
	OutOfWindow bool
	Reason      string
	Kind        storage.FailureKind `json:",omitempty"`
}

// Report says what the answer of a shard is based on.
type Report struct {
	// Basis identifies the versions of the manifests, and the tenant's rules. It is empty if the querier has
	// ignored the task.
	Basis  string
	Failed []FailedBlock
	// Leads is true if the querier has handed over the blocks, so that its answer lacks them.
	Leads bool `json:",omitempty"`
}

type taskKey struct{}

type reportedTask struct {
	task   Task
	report Report
}

// WithTask returns the context for one call to a querier, and the report that the call fills in.
func WithTask(ctx context.Context, t Task) (context.Context, *Report) {
	r := &reportedTask{task: t}
	return context.WithValue(ctx, taskKey{}, r), &r.report
}

// TaskOf returns the task of a query, and where to put its report. The report is nil if there is no task.
func TaskOf(ctx context.Context) (Task, *Report) {
	if r, ok := ctx.Value(taskKey{}).(*reportedTask); ok {
		return r.task, &r.report
	}
	return Task{}, nil
}

// TooMuchWorkError refuses a query that exceeds Task.MaxWork.
type TooMuchWorkError struct{ Work int64 }

func (e *TooMuchWorkError) Error() string {
	return fmt.Sprintf("the query is as much work as scanning %d spans, and must be sharded", e.Work)
}

// UsualRange is the time range up to which a query reads spans without regard to the cost. A longer scan is refused as
// soon as its budgets will not suffice. Work that repeats, or that a question can do without, keeps to it.
const UsualRange = 24 * time.Hour

// Cost estimates the work of a query with empty caches. Its unit is one span of the simplest scan, such as
// rate() by service, which takes about 10 ns.
type Cost struct {
	Block          int64 // for the index of a large block
	Span, LiveSpan int64 // for each span in a block, and in an ingester
}

// OfBlock returns the work for a block with some spans. The index of a small block has few series and names.
func (c Cost) OfBlock(spans int64) int64 { return min(c.Block, 10_000+4*spans) + c.Span*spans }

// An attribute of spans, events or links adds attributeCost, because its values must be decoded and tested. At
// most maxCostedAttributes count, since later conditions are tested on few spans.
const attributeCost, maxCostedAttributes = 3, 4

// WithAttributes returns the cost of a scan that also reads some attributes of spans.
func (c Cost) WithAttributes(n int) Cost {
	c.Span += attributeCost * int64(min(n, maxCostedAttributes))
	return c
}

// Reading is WithAttributes for those among some columns.
func (c Cost) Reading(columns []storage.Field) Cost {
	n := 0
	for _, f := range columns {
		if f.Of == storage.OfSpan || f.Of == storage.OfEvent || f.Of == storage.OfLink {
			n++
		}
	}
	return c.WithAttributes(n)
}

// The costs of the kinds of queries, from the CPU times of the benchmarks in integration/bench.
var (
	// ScanCost is for TraceQL conditions on single spans. Ingesters evaluate them on their live spans.
	ScanCost = Cost{Span: 1, LiveSpan: 1}
	// SearchCost is for Jaeger's and Zipkin's searches. Sharding does not divide the search of live spans.
	SearchCost = Cost{Span: 1}
	// WholeTracesCost is for TraceQL queries that need the tree of each trace, and join split traces.
	WholeTracesCost = Cost{Span: 8}
	// CompareCost is for compare(), which reads all columns.
	CompareCost = Cost{Span: 32}
	// ErrorsCost is for counting errors by their messages and stack traces.
	ErrorsCost = Cost{Span: 16, LiveSpan: 16}
	// ListCost is for the names that each block lists in its index.
	ListCost = Cost{Block: 30_000}
	// MetricsRollupCost is for a TraceQL metrics query that rollups answer.
	MetricsRollupCost = Cost{Block: 100_000, LiveSpan: 1}
	// OperationsCost and EdgesCost are for rollups. Edges also need the split traces and the links of blocks.
	OperationsCost = Cost{Block: 200_000, LiveSpan: 32}
	EdgesCost      = Cost{Block: 200_000, Span: 8, LiveSpan: 32}
	// RollupScanCost is for rollups that must be counted from spans.
	RollupScanCost = Cost{Span: 16, LiveSpan: 32}
)

// Offer returns a round length that is shorter than the range of a query which has exceeded a budget, or 0. fits is the
// length that is known to fit, if any.
func Offer(asked, fits time.Duration) time.Duration {
	if fits < time.Minute || fits >= asked {
		fits = min(asked/2, UsualRange)
	}
	for _, unit := range []time.Duration{24 * time.Hour, time.Hour} {
		if fits >= unit {
			return fits.Truncate(unit)
		}
	}
	return fits.Truncate(time.Minute)
}
