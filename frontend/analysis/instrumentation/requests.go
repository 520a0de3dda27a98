package instrumentation

import (
	"context"
	"net/url"
	"regexp"
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"

	tracerequest "github.com/clewtrace/clew/frontend/analysis/request"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// The sample has so many of the newest traces with requests, and so many requests of each.
	sampledTraces  = 200
	sampledOfTrace = 20
	// minRequests is the least number of requests for a notice.
	minRequests = 10
	// minPaths is the number of paths from which an operation stands for several routes.
	minPaths = 3
	// minDoubledShare is the share of the requests that must seem to repeat another.
	minDoubledShare = 0.05
)

// counted is a span that counts as a request.
type counted struct {
	spans.Span
	trace trace.ID
}

// requestSample has some requests of the service by trace.
type requestSample [][]counted

// checkRequests finds the reasons why the requests of the service may not be the true ones.
func (c *checker) checkRequests(ctx context.Context) error {
	in, ok, err := c.searchable(ctx, c.to)
	if !ok {
		return err
	}
	sample, err := c.readRequests(ctx, &in)
	all := slices.Concat(sample...)
	if err != nil || len(all) < minRequests || c.mayLackSpans() {
		return err
	}
	switch doubt := c.profile.Doubt(); {
	case doubt == traffic.EverySpanCounts || isMostOf(c.statementsAmong(all), all):
		c.reportAllRequests(NoRequests, all[0])
		return nil
	case doubt == traffic.NestedAreCalls || isMostOf(sample.belowOneSpan(), all):
		c.reportAllRequests(OneTrace, all[0])
	default:
		if doubled := sample.doubled(); len(doubled) >= max(minPairs, int(minDoubledShare*float64(len(all)))) {
			c.reportSampled(CountedTwice, doubled, all, in)
		}
	}
	unnamed := c.withoutRoutes(all)
	if !isMostOf(unnamed, all) {
		return nil
	}
	unnamed, err = c.exceptCarriers(ctx, unnamed, in)
	if err == nil && isMostOf(unnamed, all) && !c.mayLackSpans() {
		c.reportSampled(OneOperation, unnamed, all, in)
	}
	return err
}

// exceptCarriers leaves out the requests that a proxy has passed on to a service which names their route.
func (c *checker) exceptCarriers(ctx context.Context, list []counted, in period) ([]counted, error) {
	var ids []trace.ID
	for _, r := range list {
		ids = append(ids, r.trace)
	}
	whole := spans.Selection{
		Query: "{ " + tracerequest.Condition + " } | select(" + tracerequest.Fields + ")", Within: in.TimeRange, Sample: spans.ByID(slices.Compact(ids)),
		Page: sampledTraces, SpansOfTrace: sampledOfTrace,
	}
	_, err := c.reader().Each(ctx, &whole, func(_ context.Context, page *traceql.SearchAnswer) error {
		for i := range page.Traces {
			t := &page.Traces[i]
			hops := spans.In(t)
			chosen, ok := tracerequest.InMatches(hops, func(k int) derived.Outcome { return hops[k].Outcome() })
			if !ok || chosen.IsUnnamed || chosen.Service == c.Service.Name {
				continue
			}
			named := &hops[chosen.Span]
			list = slices.DeleteFunc(list, func(r counted) bool {
				return r.trace == t.ID && slices.ContainsFunc(hops, func(s spans.Span) bool { return s.ID == r.ID && s.Left < named.Left && named.Left < s.Right })
			})
		}
		return nil
	})
	return list, err
}

func isMostOf(some, all []counted) bool { return float64(len(some)) >= nearlyAll*float64(len(all)) }

func (c *checker) readRequests(ctx context.Context, in *period) (requestSample, error) {
	const fields = "span:operation, kind, instrumentation:name, span:parentID, parent.span:kind, parent.resource.service.name, resource.service.name, "
	attributes := semconv.Fields(c.keysOf(semconv.Target), c.keysOf(routeKey), c.keysOf(semconv.DBSystem))
	return c.readSample(ctx, c.profile.Query(derived.RoleRequest, c.visible)+" | select("+fields+attributes+")", in)
}

// readSample reads some spans of the newest traces that a search finds, and shortens the period to their time.
func (c *checker) readSample(ctx context.Context, query string, in *period) (sample requestSample, _ error) {
	found, err := c.reader().First(ctx, spans.Selection{
		Query: query, Within: in.TimeRange, Sample: spans.ByHash(1, screenedSpans), Page: sampledTraces, SpansOfTrace: sampledOfTrace,
	})
	if err != nil {
		return nil, err
	}
	in.shortened = in.shortened || found.Sampled
	oldest := in.End
	for i := range found.Traces {
		t := &found.Traces[i]
		oldest = min(oldest, t.Start)
		sample = append(sample, requestsIn(t))
		in.shortened = in.shortened || slices.ContainsFunc(t.Spansets, func(set traceql.Spanset) bool { return set.Matched > len(set.Spans) })
	}
	if found.Next != nil {
		in.Start = max(in.Start, oldest)
		in.shortened = true
	}
	return sample, nil
}

func requestsIn(t *traceql.TraceMatch) (requests []counted) {
	for _, s := range spans.In(t) {
		requests = append(requests, counted{s, t.ID})
	}
	return requests
}

var routeKey = semconv.Fact{semconv.HTTPRoute}

// keysOf adds the attributes from which dialects read a fact.
func (c *checker) keysOf(fact semconv.Fact) (keys semconv.Fact) {
	for _, key := range fact {
		keys = append(keys, derived.KeysFor(key)...)
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

func (r *counted) parent() string { return r.AsText("span:parentID") }

// statementsAmong returns the requests that are calls to a database. They are all that a server without instrumentation sends.
func (c *checker) statementsAmong(all []counted) []counted {
	system := c.keysOf(semconv.DBSystem)
	return slices.DeleteFunc(slices.Clone(all), func(r counted) bool { return r.Kind != ptrace.SpanKindClient || r.Text(system) == "" })
}

// belowOneSpan returns the calls of those traces in which many have the same parent. A caller has a span for each.
func (sample requestSample) belowOneSpan() (found []counted) {
	for _, requests := range sample {
		differs := func(r counted) bool { return r.Kind != ptrace.SpanKindServer || r.parent() != requests[0].parent() }
		if len(requests) >= sampledOfTrace && !slices.ContainsFunc(requests, differs) {
			found = append(found, requests...)
		}
	}
	return found
}

// doubled returns the requests that seem to repeat another.
func (sample requestSample) doubled() (found []counted) {
	for _, requests := range sample {
		for _, inner := range requests {
			if slices.ContainsFunc(requests, inner.repeats) {
				found = append(found, inner)
			}
		}
	}
	return found
}

// repeats reports whether a request runs within another of its kind, and is either no call from there, or the span of
// another library for the same call.
func (r *counted) repeats(outer counted) bool {
	isWithin := r.ID != outer.ID && r.Start >= outer.Start && r.End <= outer.End
	if !isWithin || r.Kind != outer.Kind || !traffic.IsIncoming(int32(r.Kind)) {
		return false
	}
	if r.parent() == outer.parent() {
		return r.AsText("instrumentation:name") != outer.AsText("instrumentation:name")
	}
	parentKind := ptrace.SpanKind(r.Value("parent.span:kind").N)
	isCalled := parentKind == ptrace.SpanKindClient || parentKind == ptrace.SpanKindProducer
	return !isCalled && r.AsText("parent.resource.service.name") == r.Service
}

// variableSegment is a part of a path that may be an ID.
var variableSegment = regexp.MustCompile(`/[^/]*\d[^/]*`)

// withoutRoutes returns the requests of the operations that have no route, and stand for several paths.
func (c *checker) withoutRoutes(all []counted) []counted {
	route := c.keysOf(routeKey)
	target := c.keysOf(semconv.Target)
	paths := map[string]map[string]bool{}
	for _, r := range all {
		address, err := url.Parse(r.Text(target))
		isSent := r.Kind == ptrace.SpanKindClient || r.Kind == ptrace.SpanKindProducer
		if err != nil || address.Path == "" || isSent || r.Text(route) != "" {
			continue
		}
		if paths[r.Operation] == nil {
			paths[r.Operation] = map[string]bool{}
		}
		paths[r.Operation][variableSegment.ReplaceAllString(address.Path, "/*")] = true
	}
	return slices.DeleteFunc(slices.Clone(all), func(r counted) bool { return len(paths[r.Operation]) < minPaths })
}

func (c *checker) examplesOf(r counted) []Example {
	return []Example{exampleOf(r.trace, r.ID, c.Service.Name, r.Name)}
}

// reportAllRequests adds a notice that concerns every request of the recent time.
func (c *checker) reportAllRequests(kind Kind, example counted) {
	var requests float64
	for _, m := range c.minutes {
		requests += m.requests
	}
	c.report(Notice{Kind: kind, Count: int(requests + .5), Sample: c.estimated, Examples: c.examplesOf(example)}, c.whole())
}

func (c *checker) reportSampled(kind Kind, some, all []counted, in period) {
	c.report(Notice{Kind: kind, Count: len(some), Of: len(all), Examples: c.examplesOf(some[0])}, in)
}
