package paging

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
	"github.com/clewtrace/clew/storage/trace"
)

// A sample has about sampledTraces traces, and up to spansOfTrace spans of each. To find its request takes more.
const (
	sampledTraces  = 150
	spansOfTrace   = 50
	spansOfRequest = 300
)

func (j *judge) profile(n rollups.Node) *traffic.Profile {
	return j.reader.Profile(j.survey.namespaces.Service(n.Name, n.Namespace))
}

// requestsOf returns the TraceQL for the requests of an entry that meet a condition, which may be empty.
func (j *judge) requestsOf(k Key, condition string) string {
	own := ""
	switch {
	case k.Type == Queue && len(j.survey.service(k.node()).takes) > 1:
		own = spanfilter.Consumers(rollups.Node{Name: k.Name, Kind: rollups.Queue})
	case k.Type == Queue && j.survey.service(k.node()).served != nil:
		own = "kind != server"
	case k.Type != Queue && k.Type != Service:
		own = traffic.OfOperation(k.Name)
	}
	return j.profile(k.node()).Query(derived.RoleRequest, own, condition)
}

// harmedBy returns the TraceQL condition for the harmed requests of a condition, or "" if all are.
func (j *judge) harmedBy(c *Condition) string {
	p := j.profile(c.node())
	switch c.Signal {
	case Failed:
		return p.Failed()
	case Refused:
		return traffic.Or(p.Outcome(derived.OutcomeRefused), p.Outcome(derived.OutcomeCancelled))
	case Slow:
		return "duration > " + strconv.FormatFloat(c.Usual.SlowAbove*1e3, 'f', 3, 64) + "ms"
	}
	return ""
}

// timeRange returns the time of the minutes [from, to).
func timeRange(from, to rollups.Minute) storage.TimeRange {
	return storage.TimeRange{Start: uint64(from.Time().UnixNano()), End: uint64(to.Time().UnixNano())}
}

func (j *judge) search(ctx context.Context, s spans.Selection) ([]traceql.TraceMatch, error) {
	s.SpansOfTrace = cmp.Or(s.SpansOfTrace, spansOfTrace)
	found, err := spans.Reader{Source: j.source, Tenant: j.tenant}.First(ctx, s)
	if err != nil {
		return nil, err
	}
	return found.Traces, nil
}

// sample returns about some wanted traces among the stored ones that match a query. A hash chooses them, because the
// newest traces are not typical.
func (j *judge) sample(ctx context.Context, query string, within storage.TimeRange, wanted int, stored float64) ([]traceql.TraceMatch, error) {
	s := spans.Selection{Query: query, Within: within, Page: 2 * wanted}
	if share := float64(wanted) / stored; share < 1 {
		s.Sample = spans.ByHash(share, 0)
	}
	return j.search(ctx, s)
}

// spansIn returns up to most spans of each of some traces that meet a condition, with some fields.
func (j *judge) spansIn(ctx context.Context, ids []trace.ID, within storage.TimeRange, condition, fields string, most int) (map[trace.ID][]spans.Span, error) {
	byTrace := map[trace.ID][]spans.Span{}
	if len(ids) == 0 {
		return byTrace, nil
	}
	query := fmt.Sprintf("{ %s } | select(%s)", condition, fields)
	found, err := j.search(ctx, spans.Selection{Query: query, Within: within, Sample: spans.ByID(ids), Page: len(ids), SpansOfTrace: most})
	for i := range found {
		byTrace[found[i].ID] = spans.In(&found[i])
	}
	return byTrace, err
}

func idsOf(traces []traceql.TraceMatch) (ids []trace.ID) {
	for i := range traces {
		ids = append(ids, traces[i].ID)
	}
	return ids
}

// mayCheck reports whether the limit allows one more check.
func (j *judge) mayCheck() bool {
	j.checks++
	return j.checks <= maxChecks
}
