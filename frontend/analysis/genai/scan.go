package genai

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
	"github.com/clewtrace/clew/storage/trace"
)

// Querier is the source of spans. It applies the tenant's limits and the user's namespace restriction.
type Querier interface {
	spans.Searcher
	Traces(context.Context, tenant.ID, []trace.ID, storage.TimeRange) ([]*trace.Trace, storage.Completeness, error)
	TagNames(context.Context, tenant.ID, *traceql.TagNamesRequest) (*traceql.TagNamesAnswer, error)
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

// ModelSpans is the TraceQL selector for the spans of language models.
var ModelSpans = anyOf(markers, "!= nil")

const scopeName, environmentField = "instrumentation:name", "span:environment"

// query returns the search of Scan. With identities, it also selects the ancestors that name a user or a conversation.
// Nested set numbers give the ancestry of the selected spans, whichever spans lie between them.
func (r *Reader) query(a *attributes, identities bool) string {
	selector := anyOf(a.markers, "!= nil")
	if identities {
		selector = fmt.Sprintf("(%s || (%[1]s << %s))", selector, anyOf(a.identities, "!= nil"))
	}
	list := []string{"status, resource.service.name, span:weight, nestedSetLeft, nestedSetRight, nestedSetParent", scopeName, semconv.Fields(a.known)}
	if !r.ByStatus {
		list = append(list, spans.OutcomeFields)
	}
	if !r.Overrules.IsEmpty() {
		list = append(list, "span:operation")
	}
	if r.Environments {
		list = append(list, environmentField)
	}
	for _, name := range a.unknown {
		field := traceql.Field{Scope: traceql.ScopeSpan, Name: name}
		list = append(list, field.String())
	}
	return selector + " | select(" + strings.Join(list, ", ") + ")"
}

// Reader reads the spans of one tenant for one request. It is not safe for concurrent use.
type Reader struct {
	Querier Querier
	Tenant  tenant.ID
	Rules   *derived.Rules
	// ByStatus has only the error status fail a call, whatever its outcome is.
	ByStatus bool
	// Overrules has those of the time range that is read.
	Overrules traffic.Overrules
	// MaxTraces is limits.query.max_results. 0 means unlimited.
	MaxTraces int
	// MaxSpans is about how many spans all calls of Scan may read together.
	MaxSpans int
	// Environments has Scan read Span.Environment.
	Environments bool
	// Only, if not nil, narrows Scan to some traces.
	Only *traceql.TraceFilter
	// OnRead, if not nil, gets the completeness of each query.
	OnRead func(*storage.Completeness)

	spans int // read so far
}

const (
	firstPage = 2000
	// wholeAtOnce is how many whole traces are read together. They include the messages.
	wholeAtOnce = 16
)

func (r *Reader) reader() spans.Reader {
	return spans.Reader{Source: r.Querier, Tenant: r.Tenant, MaxTraces: r.MaxTraces, OnRead: r.OnRead}
}

// searchable returns a range whose start a querier does not take for none.
func searchable(within storage.TimeRange) storage.TimeRange {
	within.Start = max(within.Start, 1)
	return within
}

// Exists reports whether a span of a language model starts in a time range.
func (r *Reader) Exists(ctx context.Context, start, end time.Time) (bool, error) {
	return r.exists(ctx, storage.TimeRange{Start: uint64(max(0, start.UnixNano())), End: uint64(max(2, end.UnixNano()))})
}

func (r *Reader) exists(ctx context.Context, within storage.TimeRange) (bool, error) {
	// All spans would be scanned for the names of a restricted user, or of one environment.
	if redact.FromContext(ctx) == nil {
		if a, err := r.attributesOf(traffic.AllEnvironments(ctx), searchable(within), nil); err != nil || a.none {
			return false, err
		}
	}
	found, err := r.reader().First(ctx, spans.Selection{Query: ModelSpans, Within: searchable(within), Page: 1, SpansOfTrace: 1})
	return err == nil && len(found.Traces) > 0, err
}

// FindConversation returns the newest traces of a conversation, at most limit, and whether there may be more.
func (r *Reader) FindConversation(ctx context.Context, id string, within storage.TimeRange, limit int) (ids []trace.ID, more bool, err error) {
	comparisons := []string{"= " + strconv.Quote(id)}
	if n, err := strconv.ParseInt(id, 10, 64); err == nil && strconv.FormatInt(n, 10) == id {
		comparisons = append(comparisons, "= "+id)
	}
	s := spans.Selection{Query: anyOf(dialect.Conversation, comparisons...) + " && " + ModelSpans, Within: searchable(within), Page: limit + 1, SpansOfTrace: 1}
	read, err := r.reader().Each(ctx, &s, func(_ context.Context, page *traceql.SearchAnswer) error {
		for i := range page.Traces {
			ids = append(ids, page.Traces[i].ID)
		}
		if len(ids) > limit {
			return spans.ErrStop
		}
		return nil
	})
	if err != nil {
		return nil, false, err
	}
	return ids[:min(len(ids), limit)], len(ids) > limit || read.Truncated != "", nil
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
// Coverage.Stopped says that it has reached MaxSpans, and has visited only the newest traces.
func (r *Reader) Scan(ctx context.Context, within storage.TimeRange, identities bool, visit func(*Span) error) (spans.Coverage, error) {
	s := spans.Selection{Within: searchable(within), Sample: r.Only, Page: min(firstPage, r.spansLeft())}
	if identities {
		// That query reads the trace IDs of every block, and this one skips the blocks that lack the attributes.
		some, err := r.exists(ctx, within)
		if !some {
			return spans.Coverage{}, err
		}
	}
	selected, err := r.attributesIn(ctx, s.Within)
	if err != nil {
		return spans.Coverage{}, err
	}
	s.Query = r.query(&selected, identities)
	pages := scan{Reader: r, within: within, facts: factsAmong(selected.known), unknown: selected.unknown, visit: visit}
	return r.reader().Each(ctx, &s, func(ctx context.Context, page *traceql.SearchAnswer) error {
		err := pages.add(ctx, page.Traces)
		if err == nil && r.spans >= r.MaxSpans {
			return spans.ErrStop
		}
		s.MaxPage = r.spansLeft()
		return err
	})
}

// spansLeft limits the traces of a page, because each has a span.
func (r *Reader) spansLeft() int { return max(1, r.MaxSpans-r.spans) }

// scan is one call of Scan.
type scan struct {
	*Reader
	within  storage.TimeRange
	facts   *facts
	unknown []string
	visit   func(*Span) error
	tree    spans.Tree
}

// add visits the spans of one page.
func (s *scan) add(ctx context.Context, page []traceql.TraceMatch) error {
	// A search shows only the spans in the range, but the others of a trace decide what those count for. So a
	// trace that crosses an end of the range is read whole.
	var crossing []trace.ID
	found := map[trace.ID]map[trace.SpanID]*Span{}
	for i := range page {
		t := &page[i]
		list := s.ofMatch(t)
		s.spans += len(list)
		if t.Start >= s.within.Start && t.End < s.within.End {
			if err := s.visitAll(list); err != nil {
				return err
			}
			continue
		}
		crossing, found[t.ID] = append(crossing, t.ID), map[trace.SpanID]*Span{}
		for k := range list {
			found[t.ID][list[k].ID] = &list[k]
		}
	}
	return s.EachTrace(ctx, crossing, func(t *trace.Trace) error {
		list, err := OfTrace(t, s.Overrules)
		for i := range list {
			if match := found[t.ID][list[i].ID]; match != nil { // these depend on the tenant's rules
				list[i].Weight, list[i].Environment = match.Weight, match.Environment
				list[i].Outcome = match.Outcome
			}
		}
		return cmp.Or(err, s.visitAll(list))
	})
}

func (s *scan) visitAll(list []Span) error {
	for i := range list {
		one := &list[i]
		if one.Counts() && one.Start >= s.within.Start && one.Start < s.within.End {
			if err := s.visit(one); err != nil {
				return err
			}
		}
	}
	return nil
}

// ofMatch returns the counted spans of a trace in a search result.
func (s *scan) ofMatch(t *traceql.TraceMatch) []Span {
	found := spans.In(t)
	slices.SortFunc(found, func(a, b spans.Span) int { return cmp.Compare(a.Left, b.Left) })
	found = slices.CompactFunc(found, func(a, b spans.Span) bool { return a.Left == b.Left }) // both sides of || selected it
	s.tree.LinkAncestors(found)
	list := make([]Span, len(found))
	for i := range found {
		m := &found[i]
		outcome := s.Overrules.Of(cmp.Or(m.Service, trace.UnknownService), m.Operation, m.Outcome(), m.Code())
		list[i] = Span{Trace: t.ID, ID: m.ID, Start: m.Start, End: max(m.Start, m.End), Service: m.AsText(semconv.ServiceName),
			Environment: m.AsText(environmentField), Outcome: outcome, Weight: m.Weight, Parent: s.tree.Parent(i), parentID: derived.ParentNumbered(m.ParentLeft)}
		list[i].read(&fields{facts: s.facts, name: m.Name, scope: m.AsText(scopeName), get: m.AsText, unknown: s.unknown})
	}
	count(list)
	return list
}
