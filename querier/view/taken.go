package view

import (
	"context"
	"slices"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/trace"
)

// The shards that have got a plan.Handover cannot see live spans. For a query on whole traces, the lead therefore
// takes the traces that have spans both in ingesters and in blocks, and the views of those blocks hide them.

// maxTaken is the most fragments that a lead takes from blocks. Each adds 17 bytes to the request of every shard.
const maxTaken = 64 << 10

// DivideTraces is Divide for a query on whole traces.
func (s *Set) DivideTraces(ctx context.Context, within storage.TimeRange, cost plan.Cost) error {
	return s.DivideTracesWith(ctx, within, cost, s.take)
}

// DivideTracesWith is DivideTraces for a lead that need not take the traces that live spans continue. complete gets
// them located, and adds to the handover what the shards must know of them.
func (s *Set) DivideTracesWith(ctx context.Context, within storage.TimeRange, cost plan.Cost, complete func(*plan.Handover, []split.Trace) error) error {
	s.NeedWholeTraces()
	s.BeforeHandover(func(h *plan.Handover, sources []int32) error {
		list, err := s.continued(ctx, sources)
		if err != nil {
			return err
		}
		if len(list) > maxTaken {
			return snapshot.ErrCannotLead
		}
		return complete(h, list)
	})
	return s.Divide(within, cost)
}

// continued finds the live traces that the blocks among some sources have too.
func (s *Set) continued(ctx context.Context, sources []int32) ([]split.Trace, error) {
	if s.Split.Scoped(ctx) { // all live traces would have to be looked up, even for a range long ago
		return nil, snapshot.ErrCannotLead
	}
	if err := s.Split.Find(ctx, sources); err != nil {
		return nil, err
	}
	wanted := storage.NewBitmap(len(s.Sources))
	for _, i := range sources {
		wanted.Set(int(i))
	}
	return s.TracesIn(ctx, s.Working(s.Live()), func(id *trace.ID) bool {
		return slices.ContainsFunc(s.blocksWith(id), func(i int32) bool { return wanted.Has(int(i)) })
	})
}

// take has the lead evaluate some traces, and the shards leave them out.
func (s *Set) take(h *plan.Handover, list []split.Trace) error {
	byBlock, fragments := map[ulid.ULID][][16]byte{}, 0
	for _, t := range list {
		for _, i := range s.blocksWith(&t.ID) {
			block := s.Sources[i].Entry.ID
			byBlock[block], fragments = append(byBlock[block], t.ID), fragments+1
		}
		for _, f := range t.Fragments() {
			s.taken = append(s.taken, split.Trace{ID: t.ID, Start: t.Start, End: t.End, Found: f})
		}
	}
	if fragments > maxTaken {
		return snapshot.ErrCannotLead
	}
	for block, ids := range byBlock {
		h.Taken = append(h.Taken, plan.Taken{Block: block, Traces: ids})
	}
	return nil
}

// blocksWith returns the blocks of the manifest that may share a trace with other sources.
func (s *Set) blocksWith(id *trace.ID) (blocks []int32) {
	s.Split.EachSource(traceindex.Hash(id), func(i int32) {
		if s.InManifest(i) && !slices.Contains(blocks, i) {
			blocks = append(blocks, i)
		}
	})
	return blocks
}

// Taken returns the traces that a lead must join besides those that it finds in live sources. It lists each once
// for every fragment that can be read.
func (s *Set) Taken() []split.Trace {
	return slices.DeleteFunc(slices.Clone(s.taken), func(t split.Trace) bool { return s.Sources[t.Found.Source].Failed })
}

// leftOut are the traces of a block that the lead has taken from this shard.
type leftOut struct {
	traces map[trace.ID]bool
	digest cache.Digest
}

// leaveToLead has the views hide the traces that a handover lists. It may be nil.
func (s *Set) leaveToLead(h *plan.Handover) {
	if h == nil {
		return
	}
	s.leftOut = map[ulid.ULID]leftOut{}
	for _, taken := range h.Taken {
		own := leftOut{traces: map[trace.ID]bool{}}
		for _, id := range taken.Traces {
			if s.Shard.Has((*trace.ID)(&id)) && !own.traces[id] {
				own.traces[id] = true
				own.digest.Add(cache.DigestOf([2][16]byte{taken.Block, id}))
			}
		}
		s.leftOut[taken.Block] = own
	}
}

// leftOutOf returns the traces of a source that the lead has taken. It is safe for concurrent use.
func (s *Set) leftOutOf(source int32) leftOut {
	if e := s.Sources[source].Entry; e != nil {
		return s.leftOut[e.ID]
	}
	return leftOut{}
}
