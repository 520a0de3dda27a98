package merge

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/clewtrace/clew/storage/block/read"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/trace"
)

// The digest shows that no span was lost or duplicated, but not that each span kept its name and
// attributes. A random sample of traces is therefore read from the inputs and the outputs, in the same way
// as queries read them, and compared in full.

// sampledTrace is a trace in the sample.
type sampledTrace struct {
	id     trace.ID
	inputs []*read.Block // the inputs that contain the trace
	rules  redaction.List
}

const (
	// One trace is sampled per spansPerSample spans, up to maxSamples traces per merge.
	spansPerSample, maxSamples = 400_000, 8
	// maxSampledSpans excludes traces that are too large to hold in memory.
	maxSampledSpans = 2_000
)

// sample decides by reservoir sampling whether to compare the trace that was just written. spans is its
// number of spans.
func (m *merger) sample(id trace.ID, spans int) {
	if spans > maxSampledSpans {
		return
	}
	m.sampled++
	at := len(m.out.samples)
	if at < min(1+int(m.tables.rows/spansPerSample), maxSamples) {
		m.out.samples = append(m.out.samples, sampledTrace{})
	} else if at = rand.IntN(m.sampled); at >= len(m.out.samples) {
		return
	}
	s := sampledTrace{id: id, rules: m.opts.Redactions}
	for _, c := range m.current {
		if b := m.blocks[c.input]; !slices.Contains(s.inputs, b) {
			s.inputs = append(s.inputs, b)
		}
	}
	m.out.samples[at] = s
}

// compare checks that the outputs have the same spans for the trace as the inputs.
func (s *sampledTrace) compare(ctx context.Context, outputs []*read.Block) error {
	before, err := fragmentsOf(ctx, s.inputs, s.id)
	for i := 0; i < len(before) && err == nil; i++ {
		before[i], err = s.rules.Strip(ctx, before[i])
	}
	if err != nil {
		return err
	}
	after, err := fragmentsOf(ctx, outputs, s.id)
	if err != nil {
		return err
	}
	var spans [3]int // the union must be no larger than either side
	for i, fragments := range [...][][]byte{before, after, slices.Concat(before, after)} {
		t, err := trace.Assemble(fragments...)
		if err != nil {
			return err
		}
		if t != nil {
			spans[i] = len(t.Spans)
		}
	}
	if spans[0] == 0 || spans[0] != spans[1] || spans[0] != spans[2] {
		return fmt.Errorf("trace %s has %d spans in the inputs and %d in the outputs, of which %d are not in the inputs", s.id, spans[0], spans[1], spans[2]-spans[0])
	}
	return nil
}

// fragmentsOf reads the fragments of a trace from blocks.
func fragmentsOf(ctx context.Context, blocks []*read.Block, id trace.ID) (out [][]byte, err error) {
	for _, b := range blocks {
		raw, found, err := b.Fragment(ctx, nil, id)
		if err != nil {
			return nil, err
		}
		if found {
			out = append(out, raw)
		}
	}
	return out, nil
}
