package clewapi

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/pasted"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// firstStored returns the first of some traces that is stored, or nil.
func (a *api) firstStored(ctx context.Context, t tenant.ID, ids []trace.ID, out *answer) (*trace.Trace, error) {
	for _, id := range ids {
		found, c, err := a.q.Trace(ctx, t, id, storage.TimeRange{})
		if err != nil {
			return nil, err
		}
		if out.addCompleteness(&c); found != nil && len(found.Spans) > 0 {
			return found, nil
		}
	}
	return nil, nil
}

// byLowerHalf returns a trace whose ID ends in one of some 64-bit IDs, or nil. No index has these
// halves, so it searches a time range. Like a lookup by the whole ID, it covers all environments.
func (a *api) byLowerHalf(ctx context.Context, t tenant.ID, ids []trace.ID, within storage.TimeRange, out *answer) (*trace.Trace, error) {
	var halves strings.Builder
	for _, id := range ids {
		if pasted.IsHalf(id) && [3]byte(id[8:]) != [3]byte{} { // a small number is not half of a random ID
			halves.WriteString("|" + id.String()[16:])
		}
	}
	if halves.String() == "" {
		return nil, nil
	}
	var list traceList
	err := a.listTraces(frontend.AllEnvironments(ctx), t, listRequest{within: within, limit: 1}, []string{fmt.Sprintf(`trace:id =~ ".*(%s)"`, halves.String()[1:])}, &list)
	if out.addCompleteness(&list.completeness); err != nil || len(list.Traces) == 0 {
		return nil, err
	}
	id, err := trace.ParseID(list.Traces[0].TraceID)
	if err != nil {
		return nil, err
	}
	return a.firstStored(ctx, t, []trace.ID{id}, out)
}

// firstSpan returns the first of some spans that a trace has, or nil.
func firstSpan(t *trace.Trace, ids []trace.SpanID) *trace.Span {
	for _, id := range ids {
		if i := slices.IndexFunc(t.Spans, func(s trace.Span) bool { return s.ID == id }); i >= 0 {
			return &t.Spans[i]
		}
	}
	return nil
}
