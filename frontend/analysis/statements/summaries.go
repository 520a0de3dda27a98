package statements

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	enginecall "github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/callsample"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
)

// longBusyPeriod replaces longPeriod for the summaries of a node with too many calls to count exactly. A search
// would give only a sample too, and run out of time well before longPeriod.
const longBusyPeriod = 2

func (f *finder) prefersSummaries() bool {
	if f.Node.Kind != rollups.Database && f.Node.Kind != rollups.Cache {
		return false
	}
	// A summary has neither the code nor the outcome of a call, by which the tenant's rules judge it.
	if rules, _ := f.Overrules.Only(f.isCalledBy); !rules.IsEmpty() {
		return false
	}
	calls, _, _ := f.storedCalls()
	length := f.length(f.elapsed(f.Current))
	return length >= longPeriod || length >= longBusyPeriod && calls > float64(f.MaxSpans)
}

// isCalledBy reports whether a service calls the node, in whichever operation.
func (f *finder) isCalledBy(service, _ string) bool {
	return slices.ContainsFunc(f.Edges, func(e rollups.Series) bool { return e.Server == f.Node && e.Client.Name == service })
}

// readSummaries adds the calls of long periods that a querier can take from the summaries of blocks. It returns
// what is left of the current and the previous period.
func (f *finder) readSummaries(ctx context.Context, c *calls) (rest [2]Period, err error) {
	rest = [2]Period{f.Current, f.Before}
	if !f.prefersSummaries() {
		return rest, nil
	}
	most := f.MaxSpans / 3 // for each period, and at least as many are left for the searches
	for i := 0; i < len(rest) && !rest[i].isEmpty(); i++ {
		p := &rest[i]
		a, err := enginecall.SampleCalls.Ask(ctx, f.reader.Source, f.reader.Tenant, &callsample.Request{
			Node: f.Node, Start: uint64(max(p.From.UnixNano(), 1)), End: uint64(p.To.UnixNano()), MaxCalls: most, MaxScanned: f.mostSearched()})
		var refused *traceql.RequestError
		if errors.As(err, &refused) && refused.Field == "q" {
			break // at a limit, a search still returns the newest calls
		}
		if err != nil {
			return rest, fmt.Errorf("read the calls of %.100q: %w", f.Node.Name, err)
		}
		f.reader.OnRead(&a.Completeness.Completeness)
		p.From = time.Unix(0, int64(a.Until))
		f.addSampled(c, a.Calls, i == 0)
	}
	f.MaxSpans = max(f.MaxSpans-len(c.summarized), most)
	return rest, memory.Of(ctx).Keep(c.bytes())
}

// addSampled adds the calls of one period.
func (f *finder) addSampled(c *calls, list []*callsample.Call, current bool) {
	stored := 0.0
	for _, s := range list {
		facts := &s.Facts
		o := call{trace: s.Trace, span: s.Span, start: s.Start, duration: s.Duration, weight: s.Weight, failed: s.Failed, summarized: true}
		o.statement = c.texts.ofSource(source{facts[0], facts[1], facts[2], facts[3], facts[4], facts[5], facts[6], s.Operation})
		o.waits = f.waits.has(s.Service, s.Operation, "")
		if current {
			o.endpoint = c.endpoint(endpoint{f.Namespaces.Service(s.Service, s.Namespace), s.Endpoint, s.EndpointKind, s.HasEndpoint})
		}
		c.summarized, stored = append(c.summarized, o), stored+s.OneIn
	}
	c.texts.endPage()
	if stored > float64(len(list)) {
		c.summarizedOneIn = max(c.summarizedOneIn, math.Ceil(stored/float64(len(list))))
		f.report("The statements are estimated from a sample of the calls, so rare ones may be missing. Choose a shorter time range to find them.")
	}
}
