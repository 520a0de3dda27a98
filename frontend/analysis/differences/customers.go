package differences

import (
	"context"
	"slices"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// Programs name the customer on whichever span is active, which often is not the one whose calls are compared.

// isOneCustomer reports whether a cause names a single customer.
func (q *Query) isOneCustomer(c Cause) bool {
	isNamed := slices.Contains(q.Customers, KeyOf(c.Attribute)) || isCustomer(c.Attribute)
	return isNamed && c.Values == nil
}

// customerOfTraces returns the customer that other spans of the affected calls' traces name, if there is one. It must have
// as many of the affected calls as another cause, which may be empty.
func (s *causeSearch) customerOfTraces(ctx context.Context, other Cause) ([]Cause, error) {
	if len(s.Customers) == 0 || s.Bad == "" || !s.now.hasBothSides() {
		return nil, nil
	}
	var samples [2][]flaggedCall
	for side, calls := range []string{s.Bad, "!(" + s.Bad + ")"} {
		var err error
		if samples[side], err = s.sampleCustomers(ctx, s.Calls+" && "+calls, s.now.stored.spans[side]); err != nil {
			return nil, err
		}
		if !hasLeader(samples[selected]) {
			return nil, nil
		}
	}
	// A customer is compared like the variant of a flag.
	for _, attribute := range keysOf(samples[selected]) {
		d := compareFlag(attribute, samples, s.now.spans)
		for _, c := range d.candidates(s.Usual) {
			covered := c.Affected * d.spans[selected] / s.now.spans[selected]
			if len(c.literals) > 1 || covered < max(minCovered, equalEvidence*other.Affected) {
				continue
			}
			c.key, c.variants = attribute, []string{c.Value}
			call := samples[selected][slices.IndexFunc(samples[selected], c.isIn)]
			c.Attribute, c.Call, c.Sampled = attribute, call.Call, int(d.stored.spans.both())
			naming := call.flags[attribute][0]
			c.Condition, c.NamedBy = attribute+" = "+naming.field, &naming.service
			return []Cause{c.Cause}, nil
		}
	}
	return nil, nil
}

// hasLeader reports whether one customer has enough of a sample to be its cause.
func hasLeader(sample []flaggedCall) bool {
	for _, attribute := range keysOf(sample) {
		for _, calls := range variantsOf(sample, attribute) {
			if calls >= minCovered*float64(len(sample)) {
				return true
			}
		}
	}
	return false
}

// sampleCustomers is sampleFlags for customers. The variant of each is its name, and the field its literal.
func (q *Query) sampleCustomers(ctx context.Context, calls string, expected float64) ([]flaggedCall, error) {
	ctx, done := memory.Step(ctx)
	defer done()
	sample, err := q.sampleCalls(ctx, calls, q.During, expected)
	if err != nil || sample == nil {
		return nil, err
	}
	var ids []trace.ID
	flags := map[trace.ID]map[string][]evaluation{}
	for i := range sample {
		sample[i].flags = map[string][]evaluation{}
		ids, flags[sample[i].Trace] = append(ids, sample[i].Trace), sample[i].flags
	}
	found, err := q.search(ctx, false, spans.Selection{
		Query:  "{ " + spans.AnyCustomer(q.Customers) + " } | select(resource." + semconv.ServiceName + ", " + semconv.Fields(q.Customers) + ")",
		Within: storage.TimeRange{Start: q.During.Start - min(q.During.Start, requestReach), End: q.During.End + requestReach},
		Sample: spans.ByID(ids), Page: len(ids), SpansOfTrace: len(q.Customers),
	})
	for i := range found {
		for _, span := range slices.Backward(spans.In(&found[i])) { // the first span wins
			for _, c := range spans.CustomersIn([]spans.Span{span}, q.Customers) {
				flags[found[i].ID][c.Attribute] = []evaluation{{key: c.Attribute, variant: c.Name, field: c.Literal, service: strings.Clone(span.Service)}}
			}
		}
	}
	return sample, err
}
