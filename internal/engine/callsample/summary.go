package callsample

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/internal/engine/packing"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/rollups"
)

// SummaryRules identifies the rules by which summaries are made. Their names also have the ID of the derived.Rules,
// which tells the later versions of the graph apart.
var SummaryRules = fmt.Sprint(rollups.StagedGraph, Facts)

// minCallBytes is the smallest size of a stored call.
const minCallBytes = 47

// Summary returns the encoded sample. The Sampler must not be used afterwards.
func (s *Sampler) Summary() []byte {
	var w packing.Writer
	calls := s.Calls()
	w.Uint(uint64(len(calls)))
	for _, c := range calls {
		for _, text := range c.texts() {
			w.Text(*text)
		}
		for _, n := range [...]uint64{uint64(c.to.Kind), uint64(c.ordinal), uint64(c.index), c.Start, c.Duration, uint64(uint32(c.EndpointKind))} {
			w.Uint(n)
		}
		w.Bool(c.Failed)
		w.Bool(c.HasEndpoint)
		w.Float(c.OneIn)
		w.Float(c.Weight)
		w.Fixed(c.Trace[:])
		w.Fixed(c.Span[:])
	}
	return w.Bytes()
}

// AddSummary adds the calls of a summary that the request asks for. It leaves out the rows for which hidden is true.
// It charges its memory to ctx. After an error, the Sampler must not be used.
func (s *Sampler) AddSummary(ctx context.Context, summary []byte, hidden func(trace, span uint32) bool) error {
	in := packing.NewReader(summary, memory.Of(ctx))
	var c Call
	texts := c.texts()
	for range in.Count(minCallBytes) {
		in.Text(texts[:]...)
		c.to.Kind, c.ordinal, c.index = rollups.NodeKind(in.Uint()), uint32(in.Uint()), uint32(in.Uint())
		c.Start, c.Duration, c.EndpointKind = in.Uint(), in.Uint(), int32(in.Uint())
		c.Failed, c.HasEndpoint, c.OneIn, c.Weight = in.Bool(), in.Bool(), in.Float(), in.Float()
		copy(c.Trace[:], in.Fixed(len(c.Trace)))
		copy(c.Span[:], in.Fixed(len(c.Span)))
		if s.req.Selects(c.to, c.environment, c.Start) && !hidden(c.ordinal, c.index) {
			to, before := s.stratum(c.key()), s.bytes
			to.oneIn, to.weight = to.oneIn+c.OneIn, to.weight+c.Weight
			if hash := s.hashOf(c.Start, c.ordinal, c.index); hash <= to.maxHash {
				s.keep(to, hash, c.clone())
			}
			in.Reserve(s.bytes - before)
		}
	}
	return in.Close()
}
