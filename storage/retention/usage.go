package retention

import (
	"context"
	"math/bits"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// Kind says why stored data is kept.
type Kind string

// The kinds.
const (
	KindRule     Kind = "rule"
	KindDefault  Kind = "default"  // the traces match no rule
	KindUnjudged Kind = "unjudged" // the current rules have not judged the traces yet, or there are no rules
	KindRollups  Kind = "rollups"  // the rollups of removed spans
)

// RuleUsage is what one rule keeps, or what is kept for another reason.
type RuleUsage struct {
	Kind Kind
	// These fields are set for KindRule. Retention may be Forever, and Share is 1 for all matching traces. KindDefault and
	// KindUnjudged have the recorded retention of the traces that match no rule, or 0.
	Name, Query string
	Retention   time.Duration
	Share       float64
	// For KindRollups, Spans counts the removed spans. A block's bytes are divided among its rules by spans.
	Traces, Spans, Bytes uint64
}

// Usage returns a row for each of a tenant's rules, and then the other rows that are not empty. The bytes add
// up to those of the manifest's blocks. It sends one request.
func Usage(ctx context.Context, store backend.Store, id tenant.ID, s *manifest.State) ([]RuleUsage, error) {
	h, err := Read(ctx, store, id)
	if err != nil {
		return nil, err
	}
	var out []RuleUsage
	rowOf := map[uint32]int{}
	for i, r := range h.Current.List {
		out = append(out, RuleUsage{Kind: KindRule, Name: r.Name, Query: r.Query, Retention: r.Retention, Share: float64(r.Share) / All})
		rowOf[r.ID()] = i
	}
	rowOf[0] = len(out)
	byDefault := h.Policy(0).Default
	out = append(out, RuleUsage{Kind: KindDefault, Retention: byDefault}, RuleUsage{Kind: KindUnjudged, Retention: byDefault}, RuleUsage{Kind: KindRollups})
	unjudged, rollups := &out[len(out)-2], &out[len(out)-1]
	for _, e := range s.Blocks {
		rest := unjudged
		if e.RollupsOnly() {
			rest = rollups
			rest.Spans += e.Removed
		}
		traces, spans, bytes := e.Traces(), e.Rows(), e.Bytes()
		for _, k := range KeptIn(e) {
			if i, ok := rowOf[k.Rule]; ok {
				n := partOf(bytes, k.Spans, spans)
				out[i].Traces, out[i].Spans, out[i].Bytes = out[i].Traces+k.Traces, out[i].Spans+k.Spans, out[i].Bytes+n
				traces, spans, bytes = traces-k.Traces, spans-k.Spans, bytes-n
			}
		}
		rest.Traces, rest.Spans, rest.Bytes = rest.Traces+traces, rest.Spans+spans, rest.Bytes+bytes
	}
	return slices.DeleteFunc(out, func(u RuleUsage) bool { return u.Kind != KindRule && u.Bytes == 0 }), nil
}

// KeptIn divides the traces and spans of a block among its rules. The result is empty if no rules have
// judged the block.
func KeptIn(e *manifest.Entry) (out []block.Kept) {
	if e.Thinning == nil {
		return nil
	}
	var of block.Kept
	for _, k := range e.Thinning.Kept {
		of.Traces, of.Spans = of.Traces+k.Traces, of.Spans+k.Spans
	}
	traces, spans := e.Traces(), e.Rows()
	for _, k := range e.Thinning.Kept {
		own := block.Kept{Rule: k.Rule, Traces: partOf(traces, k.Traces, of.Traces), Spans: partOf(spans, k.Spans, of.Spans)}
		traces, spans, of.Traces, of.Spans = traces-own.Traces, spans-own.Spans, of.Traces-k.Traces, of.Spans-k.Spans
		out = append(out, own)
	}
	return out
}

// AddKept adds the counts of a rule to a list.
func AddKept(list []block.Kept, k block.Kept) []block.Kept {
	for i := range list {
		if to := &list[i]; to.Rule == k.Rule {
			to.Traces, to.Spans = to.Traces+k.Traces, to.Spans+k.Spans
			return list
		}
	}
	return append(list, k)
}

// partOf returns n * some / all, rounded down. some must not exceed all.
func partOf(n, some, all uint64) uint64 {
	if some == 0 {
		return 0
	}
	high, low := bits.Mul64(n, some)
	out, _ := bits.Div64(high, low, all)
	return out
}
