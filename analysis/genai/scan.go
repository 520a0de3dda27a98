package genai

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Querier is the source of spans. It applies the tenant's limits and the user's namespace restriction.
type Querier interface {
	SearchTraceQL(context.Context, tenant.ID, *traceql.SearchRequest) (*traceql.SearchAnswer, error)
	Traces(context.Context, tenant.ID, []trace.ID, storage.TimeRange) ([]*trace.Trace, storage.Completeness, error)
}

// anyOf returns a TraceQL selector for the spans of which one of some attributes satisfies a comparison.
func anyOf(names []string, comparisons ...string) string {
	var terms []string
	for _, name := range names {
		for _, c := range comparisons {
			terms = append(terms, "span."+name+" "+c)
		}
	}
	return "{ " + strings.Join(terms, " || ") + " }"
}

var (
	modelSpans = anyOf(markers, "!= nil")
	// Nested set numbers give the ancestry of the selected spans, whichever spans lie between them.
	selection = " | select(status, resource.service.name, span:weight, nestedSetLeft, nestedSetRight, span." + strings.Join(slices.Concat(attributes[:ToolName]...), ", span.") + ")"
	// withIdentities also selects the ancestors that name a user or a conversation.
	withIdentities = fmt.Sprintf("(%s || (%[1]s << %s))", modelSpans, anyOf(identities, "!= nil"))
)

// Reader reads the spans of one tenant for one request. It is not safe for concurrent use.
type Reader struct {
	Querier Querier
	Tenant  tenant.ID
	// MaxTraces is limits.query.max_results. 0 means unlimited.
	MaxTraces int
	// MaxSpans is about how many spans all calls of Scan may read together.
	MaxSpans int
	// OnRead, if not nil, gets the completeness of each query.
	OnRead func(*storage.Completeness)

	spans int // read so far
}

// ErrTooManySpans says that Scan has reached Reader.MaxSpans.
var ErrTooManySpans = errors.New("too many spans of language models")

// TruncatedError says that a limit of the querier has ended a search early.
type TruncatedError struct{ Reason string }

func (e *TruncatedError) Error() string { return e.Reason }

const (
	firstPage = 2000
	// pageBytes is the size that later pages aim at. A search that continues from a key evaluates the earlier
	// traces again, so pages are large.
	pageBytes = 32 << 20
	// wholeAtOnce is how many whole traces are read together. They include the messages.
	wholeAtOnce = 16
	// seenBytes is the memory of an entry in the set of visited traces.
	seenBytes = 48
)

func (r *Reader) search(ctx context.Context, text string, req traceql.SearchRequest) (found *traceql.SearchAnswer, err error) {
	if req.Query, err = traceql.Parse(text); err != nil {
		return nil, fmt.Errorf("make the query for language models: %w", err)
	}
	if r.MaxTraces > 0 {
		req.Limit = min(req.Limit, r.MaxTraces)
	}
	for req.Start = max(req.Start, 1); ; req.Limit /= 4 { // a start of 0 would mean none
		own := req
		if found, err = r.Querier.SearchTraceQL(ctx, r.Tenant, &own); err == nil && r.OnRead != nil {
			r.OnRead(&found.Completeness.Completeness)
		}
		if req.Limit < 4 || !errors.As(err, new(*traceql.MemoryError)) {
			return found, err
		}
	}
}

// Exists reports whether a span of a language model starts in a time range.
func (r *Reader) Exists(ctx context.Context, start, end time.Time) (bool, error) {
	found, err := r.search(ctx, modelSpans, traceql.SearchRequest{Start: uint64(max(0, start.UnixNano())), End: uint64(max(2, end.UnixNano())), Limit: 1, SpansPerSpanset: 1})
	return err == nil && len(found.Traces) > 0, err
}

// FindConversation returns the newest traces of a conversation, at most limit, and whether there may be more.
func (r *Reader) FindConversation(ctx context.Context, id string, within storage.TimeRange, limit int) (ids []trace.ID, more bool, err error) {
	comparisons := []string{"= " + strconv.Quote(id)}
	if n, err := strconv.ParseInt(id, 10, 64); err == nil && strconv.FormatInt(n, 10) == id {
		comparisons = append(comparisons, "= "+id)
	}
	req := traceql.SearchRequest{Start: within.Start, End: within.End, Limit: limit + 1, SpansPerSpanset: 1}
	for {
		found, err := r.search(ctx, anyOf(Conversation.Attributes(), comparisons...)+" && "+modelSpans, req)
		if err != nil {
			return nil, false, err
		}
		for i := range found.Traces {
			if !slices.Contains(ids, found.Traces[i].ID) {
				ids = append(ids, found.Traces[i].ID)
			}
		}
		if more = len(ids) > limit || found.Truncated != ""; more || found.Next == nil {
			return ids[:min(len(ids), limit)], more, nil
		}
		req.After = found.Next
	}
}

// EachTrace calls visit for those of some traces that exist, in order. It holds few of them at a time.
func (r *Reader) EachTrace(ctx context.Context, ids []trace.ID, visit func(*trace.Trace) error) error {
	some := func(ids []trace.ID) error {
		step, done := memory.Step(ctx)
		defer done()
		traces, c, err := r.Querier.Traces(step, r.Tenant, ids, storage.TimeRange{})
		if err == nil && r.OnRead != nil {
			r.OnRead(&c)
		}
		for _, t := range traces {
			if err == nil && t != nil && len(t.Spans) > 0 {
				err = visit(t)
			}
		}
		return err
	}
	for ids := range slices.Chunk(ids, wholeAtOnce) {
		if err := some(ids); err != nil {
			return err
		}
	}
	return nil
}

// Scan calls visit for each span that starts in a time range and adds to a total, roughly newest first. What a
// span adds does not depend on the range. Users and conversations are complete only with identities.
//
// If Scan returns ErrTooManySpans or a *TruncatedError, it has visited only the newest traces.
func (r *Reader) Scan(ctx context.Context, within storage.TimeRange, identities bool, visit func(*Span) error) error {
	s := scan{Reader: r, query: modelSpans + selection, visit: visit, seen: map[trace.ID]bool{}}
	if identities {
		// That query reads the trace IDs of every block, and this one skips the blocks that lack the attributes.
		some, err := r.search(ctx, modelSpans, traceql.SearchRequest{Start: within.Start, End: within.End, Limit: 1, SpansPerSpanset: 1})
		if err != nil || len(some.Traces) == 0 {
			return err
		}
		s.query = withIdentities + selection
	}
	s.next = traceql.SearchRequest{Start: within.Start, End: within.End, Limit: firstPage}
	for {
		before := len(s.seen)
		if err := s.page(ctx); err != nil || s.next.After == nil {
			return err
		}
		if r.spans >= r.MaxSpans {
			return ErrTooManySpans
		}
		if err := memory.Of(ctx).Charge(int64(len(s.seen)-before) * seenBytes); err != nil {
			return err
		}
	}
}

type scan struct {
	*Reader
	query string
	next  traceql.SearchRequest
	visit func(*Span) error
	// seen holds the visited traces. A span that arrives meanwhile can move its trace to a later page.
	seen map[trace.ID]bool
}

func (s *scan) page(ctx context.Context) error {
	ctx, done := memory.Step(ctx)
	defer done()
	s.next.Limit = min(s.next.Limit, max(1, s.MaxSpans-s.spans))
	found, err := s.search(ctx, s.query, s.next)
	if err != nil {
		return err
	}
	// A search shows only the spans in the range, but the others of a trace decide what those count for. So a
	// trace that crosses an end of the range is read whole.
	var crossing []trace.ID
	weights := map[trace.ID]map[trace.SpanID]float64{}
	for i := range found.Traces {
		t := &found.Traces[i]
		if s.seen[t.ID] {
			continue
		}
		s.seen[t.ID] = true
		spans := ofMatch(t)
		if s.spans += len(spans); t.Start >= s.next.Start && t.End < s.next.End {
			if err := s.visitAll(spans); err != nil {
				return err
			}
			continue
		}
		crossing, weights[t.ID] = append(crossing, t.ID), map[trace.SpanID]float64{}
		for k := range spans {
			weights[t.ID][spans[k].ID] = spans[k].Weight
		}
	}
	err = s.EachTrace(ctx, crossing, func(t *trace.Trace) error {
		spans, err := OfTrace(t)
		for i := range spans {
			spans[i].Weight = cmp.Or(weights[t.ID][spans[i].ID], 1)
		}
		return cmp.Or(err, s.visitAll(spans))
	})
	if err == nil && found.Truncated != "" {
		return &TruncatedError{found.Truncated}
	}
	s.next.After, s.next.Limit = found.Next, int(max(1, int64(len(found.Traces))*pageBytes/(found.MemoryUsed()+1)))
	return err
}

func (s *scan) visitAll(spans []Span) error {
	for i := range spans {
		if one := &spans[i]; one.Counts() && one.Start >= s.next.Start && one.Start < s.next.End {
			if err := s.visit(one); err != nil {
				return err
			}
		}
	}
	return nil
}

// ofMatch returns the counted spans of a trace in a search result.
func ofMatch(t *traceql.TraceMatch) []Span {
	type node struct {
		Span
		left, right int64
	}
	var nodes []node
	for _, set := range t.Spansets {
		for i := range set.Spans {
			m := &set.Spans[i]
			value := func(name string) traceql.Value {
				for k := range m.Attributes {
					if m.Attributes[k].Name == name {
						return m.Attributes[k].Value
					}
				}
				return traceql.Value{}
			}
			text := func(name string) string {
				switch v := value(name); v.Type {
				case traceql.Nil, traceql.String:
					return v.S
				case traceql.Float:
					return strconv.FormatFloat(v.F, 'f', -1, 64)
				default:
					return v.Text()
				}
			}
			weight := value("span:weight")
			s := Span{Trace: t.ID, ID: m.ID, Start: m.Start, End: max(m.Start, m.End), Service: text("service.name"),
				Failed: value("status").N == int64(ptrace.StatusCodeError), Weight: max(1, weight.F, float64(weight.N))}
			s.read(text)
			nodes = append(nodes, node{s, value("nestedSetLeft").N, value("nestedSetRight").N})
		}
	}
	slices.SortFunc(nodes, func(a, b node) int { return cmp.Compare(a.left, b.left) })
	nodes = slices.CompactFunc(nodes, func(a, b node) bool { return a.left == b.left }) // both sides of || selected it
	spans := make([]Span, len(nodes))
	for i := range nodes {
		up := i - 1
		for up >= 0 && nodes[up].right < nodes[i].left {
			up = spans[up].Parent
		}
		spans[i], spans[i].Parent = nodes[i].Span, up
	}
	count(spans)
	return spans
}
