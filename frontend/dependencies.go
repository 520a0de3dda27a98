package frontend

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// Dependency is an edge in the form that Jaeger and Zipkin use: between two names.
type Dependency struct {
	Parent, Child string
	Calls, Errors uint64
}

// WholeCalls rounds a count that weights may have given a fraction.
func WholeCalls(n float64) uint64 { return uint64(math.Round(min(max(n, 0), 1<<63))) }

// Estimated sizes in JSON, without the names of the nodes.
const (
	dependencyBytes = 64
	edgeBytes       = 480
)

// Edges returns the edges of g that fit into a response, see LimitList.
func (f *Frontend) Edges(ctx context.Context, g *Graph) []Edge {
	edges, _ := LimitList(ctx, f, g.Edges, ListLimit[Edge]{
		What:  "links",
		Bytes: func(e *Edge) int { return edgeBytes + len(e.Client.Name) + len(e.Server.Name) },
		Calls: func(e *Edge) float64 { return e.Calls },
	})
	return edges
}

// Dependencies is Edges with nodes identified by their names alone, sorted. Like Jaeger and Zipkin it has no
// links from a service to itself, or from callers without a name.
func (f *Frontend) Dependencies(ctx context.Context, g *Graph) (out []Dependency) {
	var all []Dependency
	for i := range g.Edges {
		if e := &g.Edges[i]; e.Client.Kind != rollups.User && e.Client.Name != e.Server.Name {
			all = append(all, Dependency{e.Client.Name, e.Server.Name, WholeCalls(e.Calls), WholeCalls(e.Errors)})
		}
	}
	byNames := func(a, b Dependency) int {
		return cmp.Or(cmp.Compare(a.Parent, b.Parent), cmp.Compare(a.Child, b.Child))
	}
	slices.SortFunc(all, byNames)
	for _, d := range all {
		if last := len(out) - 1; last >= 0 && byNames(out[last], d) == 0 {
			out[last].Calls, out[last].Errors = out[last].Calls+d.Calls, out[last].Errors+d.Errors
		} else {
			out = append(out, d)
		}
	}
	out, _ = LimitList(ctx, f, out, ListLimit[Dependency]{
		What:  "links",
		Bytes: func(d *Dependency) int { return dependencyBytes + len(d.Parent) + len(d.Child) },
		Calls: func(d *Dependency) float64 { return float64(d.Calls) },
	})
	return out
}

// MaxMetricsRange returns the longest time range of a tenant's metrics queries. 0 means no limit.
func (f *Frontend) MaxMetricsRange(id tenant.ID) time.Duration {
	return cmp.Or(f.MaxRollupRange(id), f.opts.MaxMetricsRange)
}

// Reach returns the argument of Farthest for a tenant's question.
func (f *Frontend) Reach(querier any, id tenant.ID, start, end time.Time) Reach {
	return Reach{Querier: querier, Tenant: id, Start: start, End: end, Limit: f.MaxMetricsRange(id)}
}

// MaxRollupRange is like MaxMetricsRange for queries that the rollups answer. Only the tenant's own limit
// applies to them.
func (f *Frontend) MaxRollupRange(id tenant.ID) time.Duration {
	return f.opts.Limits.Of(id).Query.MaxMetricsRange
}

// These headers report Graph.Lookback and Graph.DirectLookback. A range that is shorter than requested is
// not reported as an error in the body, because Grafana would then show only the error.
const (
	LookbackHeader       = "Clew-Lookback"
	DirectLookbackHeader = "Clew-Direct-Lookback"
)

// SetLookback sets the headers that say which time range the graph covers.
func (g *Graph) SetLookback(h http.Header) {
	h.Set(LookbackHeader, g.Lookback.String())
	h.Set(DirectLookbackHeader, g.DirectLookback.String())
}

// defaultLookback is the time range without the parameter lookback.
const defaultLookback = 24 * time.Hour

// LookbackParams reads the parameters endTs and lookback, both in milliseconds. end is in nanoseconds
// since the Unix epoch.
func LookbackParams(v url.Values, now time.Time) (end uint64, back time.Duration, err error) {
	at, err := MillisParam(v, "endTs", "milliseconds since 1970", time.Duration(now.UnixNano()))
	if err != nil {
		return 0, 0, err
	}
	back, err = MillisParam(v, "lookback", "milliseconds", defaultLookback)
	return uint64(at), back, err
}

// MillisParam parses a parameter as a positive number of milliseconds. want describes the expected value
// in the error.
func MillisParam(v url.Values, name, want string, otherwise time.Duration) (time.Duration, error) {
	s := v.Get(name)
	if s == "" {
		return otherwise, nil
	}
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil || n <= 0 || n > math.MaxInt64/int64(time.Millisecond) {
		return 0, BadParam(name, "%.40q: want %s", s, want)
	}
	return time.Duration(n) * time.Millisecond, nil
}
