package frontend

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/metrics"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/reasons"
	"github.com/clewtrace/clew/storage/trace"
)

// WithLimits wraps q to enforce Options.Limits. A query that exceeds a limit is refused with an error that
// names the configuration key.
func WithLimits(q FullQuerier, o Options) FullQuerier {
	if o.Limits == nil {
		return q
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Metrics == nil {
		o.Metrics = NewMetrics(nil)
	}
	return call.Methods{Runner: &limitedQuerier{call.To(q), o}}
}

type limitedQuerier struct {
	next call.Runner
	opts Options
}

// Run implements call.Runner.
func (l *limitedQuerier) Run(ctx context.Context, c call.Call) (any, error) {
	f := c.Kind.FieldsOf(c.Request)
	if f.Start != nil && !findsRecordsOfTraces(c) {
		if err := l.limitRange(c.Tenant.Owner(), f.Start, f.End, marginsOf(c)); err != nil {
			return nil, err
		}
	}
	if err := l.limitResults(c.Tenant, f); err != nil {
		return nil, err
	}
	if req, ok := c.Request.(*traceql.MetricsRequest); ok {
		c.Request = l.limitExemplars(c.Tenant, req)
	}
	if req, ok := c.Request.(*rollups.Request); ok {
		c.Request = l.withoutNeedlessWeights(ctx, c.Tenant, req)
	}
	return l.next.Run(ctx, c)
}

// findsRecordsOfTraces reports whether a call is one by which analyses find the log records of the traces in the user's
// range. Those may have any time, so something else bounds such a call: a list of traces, a sample, or the number of records.
func findsRecordsOfTraces(c call.Call) bool {
	search, isSearch := c.Request.(*traceql.SearchRequest)
	isBounded := isSearch && search.Only != nil && (len(search.Only.IDs) > 0 || search.Only.MaxSpans > 0)
	return c.Tenant.IsLogs() && (isBounded || c.Kind == call.StampTraces)
}

// marginsOf returns by how much a query may exceed limits.query.max_range. A trace in the user's range may have
// log records and further spans outside it. Only analyses can ask for those.
func marginsOf(c call.Call) time.Duration {
	search, isSearch := c.Request.(*traceql.SearchRequest)
	byID := isSearch && search.Only != nil && len(search.Only.IDs) > 0
	if byID || c.Kind == call.StampTraces || c.Tenant.IsLogs() {
		return 30 * time.Minute
	}
	return 0
}

// limitRange refuses a time range longer than limits.query.max_range and some margins. A range without a start is
// cut to its newest part.
func (l *limitedQuerier) limitRange(id tenant.ID, start, end *uint64, margins time.Duration) error {
	most := l.opts.Limits.Of(id).Query.MaxRange
	if most == 0 {
		return nil
	}
	now := time.Now()
	if *start == 0 {
		if *end == 0 {
			*end = OpenEnd(uint64(now.UnixNano()), now)
		}
		to := storage.TimeRange{End: *end}.Length(now)
		*start = to - min(to, uint64(most))
		return nil
	}
	asked := storage.TimeRange{Start: *start, End: *end}.Length(now)
	if asked <= uint64(most)+uint64(margins) {
		return nil
	}
	l.opts.countRefusal(id, reasons.QueryRange, "limits.query.max_range")
	return BadParam("start", "is %s before the end, but tenant %s is limited to %s (limits.query.max_range): use a shorter time range", time.Duration(asked).Round(time.Second), id, most)
}

// limitResults applies limits.query.max_results.
func (l *limitedQuerier) limitResults(id tenant.ID, f call.Fields) error {
	if f.Results == nil {
		return nil
	}
	most := l.opts.Limits.Of(id).Query.MaxResults
	if most <= 0 || *f.Results <= most {
		return nil
	}
	if f.MayReturnFewer { // lowered silently, like frontend.max_results
		*f.Results = most
		return nil
	}
	l.opts.countRefusal(id, reasons.QueryResults, "limits.query.max_results")
	return BadParam("limit", "%d: tenant %s gets at most %d traces at once (limits.query.max_results)", *f.Results, id, most)
}

// limitExemplars drops the exemplars of a query longer than querier.max_metrics_range, or else a day, if
// the rollups can then answer it. Grafana always requests exemplars, but they require reading spans of every block.
func (l *limitedQuerier) limitExemplars(id tenant.ID, req *traceql.MetricsRequest) *traceql.MetricsRequest {
	asked := storage.TimeRange{Start: req.Start, End: req.End}.Length(time.Now())
	most := cmp.Or(l.opts.MaxMetricsRange, plan.UsualRange)
	if req.Exemplars <= 0 || asked <= uint64(most) || l.opts.Limits.Of(id).Query.MaxMetricsRange != 0 {
		return req
	}
	plain := *req
	plain.Exemplars = 0
	m, err := metrics.New(&plain, metrics.Options{})
	if err != nil || plan.ReadsSpans(m.Needs(), plan.DefaultRules()) {
		return req
	}
	return &plain
}

// countRefusal counts a query that exceeded a limit, and logs it at most once a minute.
func (o *Options) countRefusal(id tenant.ID, reason, key string) {
	o.Metrics.refused.WithLabelValues(string(id), reason).Inc()
	if o.Metrics.logLimit.Allow(string(id) + reason) {
		o.Logger.Warn("query refused", "tenant", id, "reason", reason, "key", key)
	}
}

// waitForSlot waits until the tenant may run one more query (limits.query.concurrency), for at most half of
// frontend.query_timeout.
func (f *Frontend) waitForSlot(ctx context.Context, id tenant.ID, q *query) *Error {
	wait, cancel := context.WithTimeout(ctx, f.cfg.QueryTimeout/2)
	defer cancel()
	if f.opts.Prefetch != nil && f.opts.Limits.Stale(id) {
		f.opts.Prefetch(ctx, id)
	}
	most := f.opts.Limits.Of(id).Query.Concurrency
	leave, err := f.opts.Queries.slots.Enter(wait, string(id))
	if err == nil {
		q.releaseSlot = leave
		return nil
	}
	if ctx.Err() != nil {
		code, msg := f.status(ctx, q.text, err)
		return &Error{code, msg}
	}
	f.opts.countRefusal(id, reasons.QueryConcurrency, "limits.query.concurrency")
	return &Error{http.StatusTooManyRequests, fmt.Sprintf("tenant %s has %d queries running, which is its limit (limits.query.concurrency): try again when some have finished", id, most)}
}

// LargeTraceHeader marks a response whose trace is larger than limits.ingest.max_trace_bytes.
const LargeTraceHeader = "Clew-Large-Trace"

// LargeTraceWarning sets LargeTraceHeader and returns a warning if t exceeds the limit. Otherwise it
// returns "".
func (f *Frontend) LargeTraceWarning(h http.Header, id tenant.ID, t *trace.Trace) string {
	most := f.opts.Limits.Of(id).Ingest.MaxTraceBytes
	if most == 0 || t == nil {
		return ""
	}
	size := setting.Bytes(0)
	for i := range t.Spans {
		size += setting.Bytes(len(t.Spans[i].Raw))
	}
	if size <= most {
		return ""
	}
	h.Set(LargeTraceHeader, fmt.Sprintf("bytes=%d; limit=%d", size, most))
	return fmt.Sprintf("large trace: its spans have %d bytes, and more than %s are too many for one (limits.ingest.max_trace_bytes); it is whole", size, most)
}
