package snapshot

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// This file has both sides of a plan.Handover. The lead is a shard by block that has all live spans and no block.
// The snapshots of the other shards have no live sources.

// ErrCannotLead means that the live spans of a query cannot be left to one querier. All shards then ask the
// ingesters for their own traces.
var ErrCannotLead = errors.New("the live spans must be divided among the shards")

// BeforeHandover sets the function that completes the handover, if this querier becomes the lead. It gets the sources
// of the query, and may return ErrCannotLead. Call it before Divide.
func (s *Snapshot) BeforeHandover(complete func(h *plan.Handover, sources []int32) error) {
	s.share.complete = complete
}

// NeedWholeTraces has the blocks sharded by trace, if this querier becomes the lead. Call it before Divide.
func (s *Snapshot) NeedWholeTraces() { s.share.wholeTraces = true }

// Leads reports whether the query has handed its blocks over. It is safe for concurrent use.
func (s *Snapshot) Leads() bool { return s.share.leads }

// Handover returns the handover that the query has made or got, or nil. It is safe for concurrent use.
func (s *Snapshot) Handover() *plan.Handover { return s.share.task.Handover }

// lead hands over the blocks among some sources, unless sharding them gains nothing.
func (s *Snapshot) lead(sources []int32, blockWork, liveWork int64) error {
	task := &s.share.task
	if task.MaxLiveWork == 0 || liveWork > task.MaxLiveWork {
		return ErrCannotLead
	}
	if s.share.firstLive {
		s.share.searchWork = blockWork
		return nil
	}
	h := &plan.Handover{Work: blockWork, Newest: s.NewestLive()}
	if s.share.wholeTraces {
		h.TraceShards = s.traceShards(sources)
	}
	if blockWork <= task.MaxWork && !task.Large || h.TraceShards == 1 {
		return nil
	}
	for _, m := range s.Manifests {
		h.Versions = append(h.Versions, m.Version)
	}
	s.share.leads = true
	s.stageBlocks()
	if s.share.complete != nil {
		if err := s.share.complete(h, sources); err != nil {
			return err
		}
	}
	task.Handover = h
	task.HandOver(h)
	return nil
}

// CheckSearch returns a *plan.TooMuchWorkError if a large search has gone so far that it should be sharded. Most
// searches end with the live spans or the newest blocks, which every shard would search again, so the lead tries
// alone first. spans is what the search will have read of the total in its blocks.
func (s *Snapshot) CheckSearch(spans, total int64) error {
	task := &s.share.task
	if (task.Large || s.share.searchWork > 0) && spans > min(total/8, task.MaxWork/4) {
		return &plan.TooMuchWorkError{Work: max(s.share.searchWork, 1)}
	}
	return nil
}

// SpansInBlocks returns the number of spans in the blocks among some sources.
func (s *Snapshot) SpansInBlocks(sources []int32) (spans int64) {
	for _, i := range sources {
		if s.InManifest(i) {
			spans += int64(s.Sources[i].Bounds.Spans)
		}
	}
	return spans
}

// manyShards is the number of shards from which their cost is no longer estimated.
const manyShards = 64

// traceShards returns the most ranges of trace IDs that together read at most 1.5 times the rows of some sources.
// A row group is read whole, so it is read again for each boundary between two ranges that lies in it.
func (s *Snapshot) traceShards(sources []int32) int {
	for n := 2; n <= manyShards; n *= 2 {
		var rows, again int64
		for _, i := range sources {
			if src := &s.Sources[i]; src.Entry != nil {
				rows += int64(src.Bounds.Spans)
				again += boundariesIn(src.Entry, uint32(n)) * min(int64(src.Bounds.Spans), s.share.task.RowGroupRows)
			}
		}
		if 2*again > rows {
			return n / 2
		}
	}
	return math.MaxInt32
}

// boundariesIn returns how many boundaries between n ranges of trace IDs lie within a block.
func boundariesIn(e *manifest.Entry, n uint32) int64 {
	ranges := int64(0)
	for shard := range n {
		if e.MayHoldOf(storage.Shard{N: shard, Of: n}) {
			ranges++
		}
	}
	return max(ranges-1, 0)
}

// TakeLinks has the lead follow the links of those blocks among some sources that may lead to live spans. reach
// returns when the spans start on which the links of a block depend. cost is the work for each of its spans.
func (s *Snapshot) TakeLinks(h *plan.Handover, sources []int32, reach func(Extent) Extent, cost int64) error {
	live, work := s.Live(), int64(0)
	for _, i := range sources {
		src := &s.Sources[i]
		near := func(k int32) bool { return reach(StartsOf(&src.Bounds)).Overlaps(StartsOf(&s.Sources[k].Bounds)) }
		if src.Entry != nil && slices.ContainsFunc(live, near) {
			h.Linked, work = append(h.Linked, src.Entry.ID), work+cost*int64(src.Bounds.Spans)
		}
	}
	if work > s.share.task.MaxLiveWork {
		return ErrCannotLead
	}
	return nil
}

// CorrectsLinksOf reports whether this shard follows the links of a source.
func (s *Snapshot) CorrectsLinksOf(i int32) bool {
	h, e := s.Handover(), s.Sources[i].Entry
	if h != nil && e != nil && slices.Contains(h.Linked, [16]byte(e.ID)) {
		return s.Leads()
	}
	return s.Owns(i)
}

// NewestLive returns the start of the newest live span, without the sources whose clocks run ahead.
func (s *Snapshot) NewestLive() (newest uint64) {
	if h := s.Handover(); h != nil {
		return h.Newest
	}
	for _, i := range s.Live() {
		if at := s.Sources[i].Bounds.MaxStart; at <= uint64(max(time.Now().UnixNano(), 0)) {
			newest = max(newest, at)
		}
	}
	return newest
}

// pinHandedOver is pin for a shard that has got a handover. It asks no ingester.
func (s *Snapshot) pinHandedOver(ctx context.Context, id tenant.ID) error {
	versions := s.Handover().Versions
	if len(s.Manifests) >= len(versions) {
		return plan.ErrOtherManifest
	}
	version := versions[len(s.Manifests)]
	read, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	state, _ := s.Blocks.View(read, id, version) // it is the lead that reports a stale version
	if ctx.Err() != nil {
		return fmt.Errorf("plan query: %w", context.Cause(ctx))
	}
	if state == nil || state.Version != version {
		return plan.ErrOtherManifest
	}
	s.Manifests = append(s.Manifests, Manifest{Tenant: id, State: state})
	return nil
}
