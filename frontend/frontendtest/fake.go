// Package frontendtest provides fakes and fixtures for testing the query APIs: a Querier that scans a few
// traces in memory, and traces that use every feature of OTLP.
package frontendtest

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Querier answers for one tenant from traces in memory.
type Querier struct {
	// Tenant owns the traces; empty is tenant.Single.
	Tenant tenant.ID
	// Stored are the traces.
	Stored []*trace.Trace
	// Completeness is part of every answer.
	Completeness storage.Completeness
	// Err, if set, is returned by every method. Wait makes every method block until its context ends.
	// Panic makes every method panic.
	Err         error
	Wait, Panic bool
	// LastQuery and LastLimit are the arguments of the last Search. LastWithin is the range of the last
	// Trace or Traces.
	LastQuery  storage.Query
	LastLimit  int
	LastWithin storage.TimeRange
}

func (q *Querier) begin(ctx context.Context, t tenant.ID) ([]*trace.Trace, error) {
	if q.Panic {
		panic("frontendtest: as asked")
	}
	if q.Wait {
		<-ctx.Done()
		return nil, context.Cause(ctx)
	}
	if owner := cmp.Or(q.Tenant, tenant.Single); t != owner {
		return nil, q.Err
	}
	return q.Stored, q.Err
}

// Trace implements frontend.Querier.
func (q *Querier) Trace(ctx context.Context, t tenant.ID, id trace.ID, within storage.TimeRange) (*trace.Trace, storage.Completeness, error) {
	q.LastWithin = within
	all, err := q.begin(ctx, t)
	for _, tr := range all {
		if tr.ID == id && err == nil {
			return tr, q.Completeness, nil
		}
	}
	return nil, q.Completeness, err
}

// Traces implements frontend.Querier.
func (q *Querier) Traces(ctx context.Context, t tenant.ID, ids []trace.ID, within storage.TimeRange) ([]*trace.Trace, storage.Completeness, error) {
	out := make([]*trace.Trace, len(ids))
	for i, id := range ids {
		tr, _, err := q.Trace(ctx, t, id, within)
		if err != nil {
			return nil, q.Completeness, err
		}
		out[i] = tr
	}
	return out, q.Completeness, nil
}

// Search implements frontend.Querier.
func (q *Querier) Search(ctx context.Context, t tenant.ID, query *storage.Query, limit int) ([]storage.Summary, storage.Completeness, error) {
	q.LastQuery, q.LastLimit = *query, limit
	all, err := q.begin(ctx, t)
	if err != nil {
		return nil, q.Completeness, err
	}
	var out []storage.Summary
	for _, tr := range all {
		if matches(tr, query) {
			out = append(out, storage.Summarize(tr))
		}
	}
	slices.SortFunc(out, func(a, b storage.Summary) int {
		return cmp.Or(cmp.Compare(b.Start, a.Start), slices.Compare(a.ID[:], b.ID[:]))
	})
	return out[:min(limit, len(out))], q.Completeness, nil
}

func matches(tr *trace.Trace, q *storage.Query) bool {
	for _, rs := range trace.Decode(tr).ResourceSpans().All() {
		for _, ss := range rs.ScopeSpans().All() {
			for _, s := range ss.Spans().All() {
				start := uint64(s.StartTimestamp())
				took := time.Duration(s.EndTimestamp() - s.StartTimestamp())
				if start < q.Start || q.End != 0 && start >= q.End ||
					q.Service != "" && q.Service != trace.ServiceName(rs.Resource().Attributes()) ||
					q.Operation != "" && q.Operation != s.Name() ||
					q.MinDuration != 0 && took < q.MinDuration || q.MaxDuration != 0 && took > q.MaxDuration {
					continue
				}
				if !slices.ContainsFunc(q.Tags, func(tag storage.Tag) bool { return !holds(tag, s, rs.Resource().Attributes()) }) {
					return true
				}
			}
		}
	}
	return false
}

func holds(tag storage.Tag, s ptrace.Span, resource pcommon.Map) bool {
	if tag.Key == "error" && tag.Value == "true" && s.Status().Code() == ptrace.StatusCodeError {
		return true
	}
	for _, m := range []pcommon.Map{s.Attributes(), resource} {
		if v, ok := m.Get(tag.Key); ok && v.AsString() == tag.Value {
			return true
		}
	}
	return false
}

// Services implements frontend.Querier.
func (q *Querier) Services(ctx context.Context, t tenant.ID) ([]string, storage.Completeness, error) {
	all, err := q.begin(ctx, t)
	var out []string
	for _, tr := range all {
		for i := range tr.Resources {
			out = append(out, tr.Resources[i].Service)
		}
	}
	slices.Sort(out)
	return slices.Compact(out), q.Completeness, err
}

// Operations implements frontend.Querier.
func (q *Querier) Operations(ctx context.Context, t tenant.ID, service string) ([]storage.Operation, storage.Completeness, error) {
	all, err := q.begin(ctx, t)
	var out []storage.Operation
	for _, tr := range all {
		for i := range tr.Spans {
			if s := &tr.Spans[i]; tr.Service(s) == service {
				out = append(out, storage.Operation{Name: s.Name(), Kind: uint8(s.Kind)})
			}
		}
	}
	slices.SortFunc(out, func(a, b storage.Operation) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), cmp.Compare(a.Kind, b.Kind))
	})
	return slices.Compact(out), q.Completeness, err
}
