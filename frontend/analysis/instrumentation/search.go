package instrumentation

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// A search ends after maxPages pages, or after the page that reaches maxReadSpans.
const (
	pageTraces, maxPages = 2500, 4
	maxReadSpans         = 20_000
	maxSpansOfTrace      = 1000
)

// A search reads whole blocks, which may have several times the spans of its period. A service with busyRequests in that
// period is therefore looked at in screenedSpans of them first, which still have hundreds of its requests.
const (
	busyRequests  = 3000
	screenedSpans = 1_000_000
)

// isRestricted reports whether the user is restricted to some Kubernetes namespaces.
func isRestricted(ctx context.Context) bool { return redact.FromContext(ctx) != nil }

// namespacesOfUser returns the Kubernetes namespaces of a namespace-restricted user.
func namespacesOfUser(ctx context.Context) []string {
	return strings.FieldsFunc(redact.FromContext(ctx).String(), func(r rune) bool { return r == ',' })
}

// visibleSpans returns the TraceQL condition for the spans that are not redacted. A redacted span seems to have no
// version, no links and no usage.
func visibleSpans(ctx context.Context) string {
	if !isRestricted(ctx) {
		return "true"
	}
	terms := []string{"false"}
	for _, name := range namespacesOfUser(ctx) {
		terms = append(terms, "resource."+semconv.K8sNamespace+" = "+strconv.Quote(name))
	}
	return "(" + strings.Join(terms, " || ") + ")"
}

func (c *checker) reader() spans.Reader {
	return spans.Reader{Source: c.q, Tenant: c.tenant, MaxTraces: c.MaxTraces, OnRead: c.onRead}
}

// eachOwn is each for the faulty spans of the service itself. If the period is only a sample anyway and the service is
// busy, it visits none unless a sample of the row groups has one.
func (c *checker) eachOwn(ctx context.Context, query string, in *period, visit func(*traceql.TraceMatch, spans.Span)) error {
	if in.shortened && rollups.OfNanos(in.Start) >= c.summedTo && c.callsIn(*in) >= busyRequests {
		found, err := c.reader().First(ctx, spans.Selection{Query: query, Within: in.TimeRange, Sample: spans.ByHash(1, screenedSpans), Page: 1, SpansOfTrace: 1})
		if err != nil || len(found.Traces) == 0 {
			c.out.Screened = true
			return err
		}
	}
	return c.each(ctx, query, in, visit)
}

// each visits the spans of a search, those of the newest traces first. If it reaches a limit, it shortens the period
// to the time that it has read.
func (c *checker) each(ctx context.Context, query string, in *period, visit func(*traceql.TraceMatch, spans.Span)) error {
	var pages, read int
	oldest := in.End
	s := spans.Selection{Query: query, Within: in.TimeRange, Page: pageTraces, SpansOfTrace: maxSpansOfTrace}
	covered, err := c.reader().Each(ctx, &s, func(_ context.Context, page *traceql.SearchAnswer) error {
		for i := range page.Traces {
			t := &page.Traces[i]
			oldest = min(oldest, t.Start)
			for _, set := range t.Spansets {
				in.shortened = in.shortened || set.Matched > len(set.Spans)
				read += len(set.Spans)
				for k := range set.Spans {
					visit(t, spans.Of(&set.Spans[k]))
				}
			}
			if read >= maxReadSpans {
				return spans.ErrStop
			}
		}
		pages++
		if pages == maxPages {
			return spans.ErrStop
		}
		return nil
	})
	if covered.Stopped || covered.Truncated != "" || read >= maxReadSpans {
		in.Start, in.shortened = max(in.Start, oldest), true
	}
	return err
}

// newest returns some spans of the newest traces that a search finds, except those of the operations for which a kind of notice is
// dismissed. The query must select span:operation. The period says where they are from.
func (c *checker) newest(ctx context.Context, kind Kind, query string) ([]counted, period, error) {
	in := c.whole()
	sample, err := c.readSample(ctx, query, &in)
	return slices.DeleteFunc(slices.Concat(sample...), func(s counted) bool { return c.isDismissed(kind, s.Operation) }), in, err
}

// noticeOf returns a notice about some spans, of which there must be one.
func (c *checker) noticeOf(kind Kind, affected []counted) Notice {
	n := Notice{Kind: kind, Count: len(affected), Examples: c.examplesOf(affected[0])}
	for i := range affected {
		n.addOperation(&affected[i].Span)
	}
	return n
}

// oneOfEach returns the first of some spans for each operation.
func oneOfEach(list []counted) (first []counted) {
	for _, s := range list {
		if !slices.ContainsFunc(first, func(other counted) bool { return other.Operation == s.Operation }) {
			first = append(first, s)
		}
	}
	return first
}
