package clewapi

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/breakdown"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

type breakdownAnswer struct {
	answer
	*breakdown.Answer
}

// breakdown merges the traces of a selection into one call tree, and optionally compares two selections.
func (a *api) breakdown(r *http.Request, t tenant.ID) (answerer, error) {
	v := r.URL.Query()
	out := &breakdownAnswer{}
	dropEmptyOperation(v)
	s, err := a.subjectOf(r.Context(), t, v, false, &out.answer)
	if err != nil {
		return nil, err
	}
	req, err := a.breakdownRequest(v, s)
	if err != nil {
		return nil, err
	}
	req.MaxRange, req.MaxResults = a.fe.SearchLimits(t)
	req.Rules = a.fe.Derived(t)
	req.AllEnvironments = frontend.AllEnvironments
	req.Cache = a.joined
	for _, side := range []*breakdown.Selection{&req.Selection, req.Baseline} {
		if side == nil {
			continue
		}
		if side.Overrules, err = a.overrulesWithin(frontend.AllEnvironments(r.Context()), t, rangeOf(side.Start, side.End), &out.answer); err != nil {
			return nil, err
		}
	}
	found, err := breakdown.Compute(r.Context(), a.q, t, req)
	if err != nil {
		return nil, err
	}
	restrictQuery(r.Context(), &found.Selection.Query)
	if found.Baseline != nil {
		restrictQuery(r.Context(), &found.Baseline.Query)
	}
	out.Answer = found
	out.addCompleteness(&found.Completeness)
	if len(found.Nodes) == 0 {
		return out, nil
	}
	return out, a.markProxies(frontend.AllEnvironments(r.Context()), t, s.window, out)
}

// markProxies marks the call paths of proxies. Rollups tell them for less than it costs to read the facts of each span.
func (a *api) markProxies(ctx context.Context, t tenant.ID, w servicemap.Window, out *breakdownAnswer) error {
	req := rollups.Request{By: traffic.ByOperation | traffic.ByReason}
	for i := range out.Nodes {
		req.Services = append(req.Services, out.Nodes[i].Service)
	}
	slices.Sort(req.Services)
	req.Services = slices.Compact(req.Services)
	operations, err := readTotals(ctx, a.q, t, w, req, &out.answer)
	out.MarkProxies(operations)
	return out.unlessRefused(err, "proxies are not marked")
}

// dropEmptyOperation lets an empty operation stand for all.
func dropEmptyOperation(v url.Values) {
	if v.Get("operation") == "" {
		v.Del("operation")
	}
}

func (a *api) breakdownRequest(v url.Values, s subject) (req breakdown.Request, err error) {
	req.Limits = breakdown.Limits(a.cfg.Breakdown)
	if req.Selection.Start, req.Selection.End, err = a.timeRange(v); err != nil {
		return req, err
	}
	if req.Selection.Spans, err = breakdownSelection(s, v.Get("q")); err != nil {
		return req, err
	}
	if req.Baseline, err = breakdownBaseline(v, s, req.Selection); err != nil {
		return req, err
	}
	if req.WholeTraces, err = frontend.BoolParam(v, "wholeTraces"); err != nil {
		return req, err
	}
	if text := v.Get("slowest"); text != "" {
		percent, err := parsePercent(text)
		if err != nil || !(percent > 0 && percent < 100) {
			return req, frontend.BadParam("slowest", "%.40q: want a percentage between 0 and 100, such as 5", text)
		}
		if req.Slowest = percent / 100; req.Baseline != nil {
			return req, frontend.BadParam("slowest", "compares with the other requests, so leave out baseline, baselineStart and baselineEnd")
		}
	}
	req.Quick, err = frontend.BoolParam(v, "quick")
	if err != nil {
		return req, err
	}
	req.Margin = breakdown.DefaultMargin
	if text := v.Get("margin"); text != "" {
		points, err := parsePercent(text)
		if err != nil || !(points >= 0 && points <= 100) {
			return req, frontend.BadParam("margin", "%.40q: want percentage points from 0 to 100, such as 1", text)
		}
		req.Margin = points / 100
	}
	if text := v.Get("paths"); text != "" {
		paths, err := strconv.Atoi(strings.TrimSpace(text))
		if err != nil || paths < 1 {
			return req, frontend.BadParam("paths", "%.40q: want a number of at least 1", text)
		}
		req.Paths = paths
	}
	return req, nil
}

func parsePercent(text string) (float64, error) {
	return strconv.ParseFloat(strings.TrimSpace(strings.TrimSuffix(strings.TrimSpace(text), "%")), 64)
}

// breakdownSelection returns the spans that q and the subject select together.
func breakdownSelection(s subject, q string) (*traceql.Pipeline, error) {
	own := s.query(s.withinService()...)
	if own == "" && strings.TrimSpace(q) == "" {
		return nil, frontend.BadParam("q", `is missing: give a query such as { name = "GET /cart" }, or service and operation`)
	}
	spans, err := breakdownSpans("q", q)
	if err != nil || own == "" {
		return spans, err
	}
	named, err := breakdownSpans("service", own)
	if err != nil || strings.TrimSpace(q) == "" {
		return named, err
	}
	return &traceql.Pipeline{Stages: slices.Concat(spans.Stages, named.Stages)}, nil
}

// breakdownSpans parses a parameter that selects spans, and drops the stages that only shape a search
// result.
func breakdownSpans(name, text string) (*traceql.Pipeline, error) {
	q, err := traceql.Parse(cmp.Or(strings.TrimSpace(text), "{}"))
	switch {
	case err != nil:
		return nil, frontend.BadParam(name, "%v", err)
	case q.Pipeline == nil:
		return nil, frontend.BadParam(name, "want spans, such as { kind = server }, without a metrics function")
	case q.Pipeline.Order() != nil && q.Pipeline.Order().Limit > 0:
		return nil, frontend.BadParam(name, "a breakdown cannot use `order by` with a limit: use a condition such as duration > 1s, or the parameter slowest")
	}
	stages := slices.DeleteFunc(q.Pipeline.Stages, func(s traceql.Stage) bool {
		_, orders := s.(*traceql.OrderBy)
		_, selects := s.(*traceql.Select)
		return orders || selects
	})
	if len(stages) == 0 {
		return breakdownSpans(name, "")
	}
	return &traceql.Pipeline{Stages: stages}, nil
}

// breakdownBaseline returns the selection to compare with, or nil. What the parameters do not change is as
// in of. With one end of its time range, it is as long as that of of.
func breakdownBaseline(v url.Values, s subject, of breakdown.Selection) (*breakdown.Selection, error) {
	start, hasStart, err := frontend.TimeParam(v, "baselineStart")
	if err != nil {
		return nil, err
	}
	end, hasEnd, err := frontend.TimeParam(v, "baselineEnd")
	if err != nil {
		return nil, err
	}
	length := of.End.Sub(of.Start)
	switch from, to := time.Unix(0, int64(start)), time.Unix(0, int64(end)); {
	case hasStart && hasEnd:
		of.Start, of.End = from, to
	case hasStart:
		of.Start, of.End = from, from.Add(length)
	case hasEnd:
		of.Start, of.End = to.Add(-min(length, time.Duration(end))), to
	case strings.TrimSpace(v.Get("baseline")) == "":
		return nil, nil
	}
	if !of.Start.Before(of.End) {
		return nil, frontend.BadParam("baselineEnd", "must be after baselineStart")
	}
	if strings.TrimSpace(v.Get("baseline")) != "" {
		if _, err = breakdownSpans("baseline", v.Get("baseline")); err != nil {
			return nil, err
		}
		of.Spans, err = breakdownSelection(s, v.Get("baseline"))
	}
	return &of, err
}
