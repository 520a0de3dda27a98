package clewapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/tracediff"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/pasted"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	defaultDiffRows = 300
	maxDiffRows     = 2000
)

type compareAnswer struct {
	answer
	*tracediff.Diff
	// Typical explains how trace B was chosen, if the request did not name it.
	Typical *tracediff.Typical `json:"typical,omitempty"`
}

// compareRequest holds trace A at index 0 and trace B at index 1. A zero ID means that the parameter was
// not given.
type compareRequest struct {
	traces [2][]trace.ID // what each pasted text may name
	spans  [2]trace.SpanID
	ago    time.Duration
	rows   int
}

func bareID(text string) string {
	return strings.TrimPrefix(strings.ToLower(strings.Trim(text, " \t\r\n\"'`\ufeff\u00a0")), "0x")
}

func readCompareRequest(v url.Values) (r compareRequest, err error) {
	for i, names := range [2][2]string{{"a", "span"}, {"b", "bSpan"}} {
		text := v.Get(names[0])
		if len(text) <= maxPastedBytes {
			r.traces[i] = pasted.Read(text).Traces
		}
		if r.traces[i] == nil && (i == 0 || bareID(text) != "") {
			return r, frontend.BadParam(names[0], "%.40q: want the ID of a trace, 1 to 32 hexadecimal digits, or a header or log line that has one", text)
		}
		if bareID(v.Get(names[1])) != "" {
			id, err := spanIDParam(v, names[1])
			if err != nil {
				return r, err
			}
			r.spans[i] = id
		}
	}
	r.rows = defaultDiffRows
	if s := v.Get("rows"); s != "" {
		if r.rows, err = strconv.Atoi(s); err != nil || r.rows < 10 || r.rows > maxDiffRows {
			return r, frontend.BadParam("rows", "%.40q: want a number from 10 to %d", s, maxDiffRows)
		}
	}
	r.ago, err = frontend.DurationParam(v, "ago")
	return r, err
}

// compareTraces answers how trace a differs from b, or from a typical one.
func (a *api) compareTraces(r *http.Request, t tenant.ID) (answerer, error) {
	req, err := readCompareRequest(r.URL.Query())
	if err != nil {
		return nil, err
	}
	ctx, out := r.Context(), &compareAnswer{}
	first, err := a.treeOf(ctx, t, req.traces[0], req.spans[0], &out.answer)
	if err != nil {
		return nil, err
	}
	if req.traces[1] == nil {
		finder := tracediff.Finder{Querier: a.q, Tenant: t, RestsOn: out.addCompleteness}
		finder.Overrules = func(within storage.TimeRange, service string) (traffic.Overrules, error) {
			return a.overrulesWithin(ctx, t, within, &out.answer, service)
		}
		finder.MaxRange, finder.MaxResults = a.fe.SearchLimits(t)
		if most := cmp.Or(a.fe.MaxMetricsRange(t), plan.UsualRange); finder.MaxRange == 0 || most < finder.MaxRange {
			finder.MaxRange = most
		}
		if out.Typical, err = finder.FindTypical(ctx, first, req.ago); err != nil {
			return nil, err
		}
		if out.Typical == nil {
			return nil, notCompared("no other trace of that time and environment has a call of this operation that did not fail: name a trace to compare with", &out.completeness)
		}
		restrictQuery(ctx, &out.Typical.Query)
		req.traces[1], req.spans[1] = []trace.ID{out.Typical.Trace}, trace.SpanID{}
	}
	second, err := a.treeOf(ctx, t, req.traces[1], req.spans[1], &out.answer)
	if err != nil {
		return nil, err
	}
	if out.Typical != nil {
		if first, second = out.Typical.Pair(first, second); second == nil {
			return nil, notCompared(fmt.Sprintf("trace %s has no span %s", out.Typical.Trace, out.Typical.Span), &out.completeness)
		}
	} else if !req.spans[0].IsZero() && req.spans[1].IsZero() {
		if second = second.Like(first); second == nil {
			return nil, notCompared(fmt.Sprintf("trace %s has no span of the operation of span %s: compare the whole traces", req.traces[1][0], req.spans[0]), &out.completeness)
		}
	}
	out.Diff = tracediff.Compare(first, second, req.rows)
	return out, nil
}

// treeOf reads the first stored trace among ids. It returns the whole tree, or the subtree of span if that
// is not zero.
func (a *api) treeOf(ctx context.Context, t tenant.ID, ids []trace.ID, span trace.SpanID, out *answer) (*tracediff.Tree, error) {
	var read answer
	found, err := a.firstStored(ctx, t, ids, &read)
	if err == nil && found == nil {
		var recent listRequest
		if recent, err = a.listRequest(nil, t); err == nil {
			found, err = a.byLowerHalf(ctx, t, ids, recent.within, &read)
		}
	}
	if err != nil {
		return nil, err
	}
	c := read.completeness
	out.addCompleteness(&c)
	if found == nil {
		return nil, notCompared(fmt.Sprintf("no spans of trace %s are stored", ids[0]), &c)
	}
	overrules, err := a.overrulesOf(ctx, t, found, out)
	if err != nil {
		return nil, err
	}
	tree := tracediff.NewTree(found, a.fe.Derived(t), overrules)
	if span.IsZero() {
		return tree, nil
	}
	if tree = tree.Below(span); tree == nil {
		return nil, notCompared(fmt.Sprintf("trace %s has no span %s", found.ID, span), &c)
	}
	return tree, nil
}

// notCompared returns a 404 error, or a 503 error if the missing data may be in a source that could not be
// read.
func notCompared(what string, c *storage.Completeness) error {
	if c.Complete() {
		return &frontend.Error{Code: http.StatusNotFound, Msg: what}
	}
	return &frontend.Error{Code: http.StatusServiceUnavailable, Msg: what + "; " + frontend.IncompleteMessage(c)}
}

// spanIDParam reads a parameter that must be the ID of a span.
func spanIDParam(v url.Values, name string) (trace.SpanID, error) {
	text := bareID(v.Get(name))
	id, err := trace.ParseID(text)
	if err != nil || id.IsZero() || len(text) > 16 {
		return trace.SpanID{}, frontend.BadParam(name, "%.40q: want the ID of a span, 1 to 16 hexadecimal digits", v.Get(name))
	}
	return trace.SpanID(id[8:]), nil
}
