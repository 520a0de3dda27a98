package frontend

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/clewtrace/clew/engine/metrics"
	"github.com/clewtrace/clew/engine/plan"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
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
	return &limitedQuerier{q, o}
}

type limitedQuerier struct {
	FullQuerier
	opts Options
}

// limitRange refuses a time range longer than limits.query.max_range. A range without a start is cut to
// its newest part.
func (l *limitedQuerier) limitRange(id tenant.ID, start, end *uint64) error {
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
	if asked <= uint64(most) {
		return nil
	}
	l.opts.countRefusal(id, reasons.QueryRange, "limits.query.max_range")
	return BadParam("start", "is %s before the end, but tenant %s is limited to %s (limits.query.max_range): use a shorter time range", time.Duration(asked).Round(time.Second), id, most)
}

func (l *limitedQuerier) Search(ctx context.Context, id tenant.ID, query *storage.Query, limit int) ([]storage.Summary, storage.Completeness, error) {
	own := *query
	if err := l.limitRange(id, &own.Start, &own.End); err != nil {
		return nil, storage.Completeness{}, err
	}
	if most := l.opts.Limits.Of(id).Query.MaxResults; most > 0 { // lowered silently, like frontend.max_results
		limit = min(limit, most)
	}
	return l.FullQuerier.Search(ctx, id, &own, limit)
}

func (l *limitedQuerier) SearchTraceQL(ctx context.Context, id tenant.ID, req *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	if err := l.limitRange(id, &req.Start, &req.End); err != nil {
		return nil, err
	}
	if most := l.opts.Limits.Of(id).Query.MaxResults; most > 0 && req.Limit > most {
		l.opts.countRefusal(id, reasons.QueryResults, "limits.query.max_results")
		return nil, BadParam("limit", "%d: tenant %s gets at most %d traces at once (limits.query.max_results)", req.Limit, id, most)
	}
	return l.FullQuerier.SearchTraceQL(ctx, id, req)
}

// QueryMetrics drops the exemplars of a query longer than querier.max_metrics_range, if the rollups can
// then answer it. Grafana always requests exemplars, but they require reading spans, which is not allowed
// over such a range.
func (l *limitedQuerier) QueryMetrics(ctx context.Context, id tenant.ID, req *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	asked := storage.TimeRange{Start: req.Start, End: req.End}.Length(time.Now())
	if most := l.opts.MaxMetricsRange; req.Exemplars > 0 && most > 0 && asked > uint64(most) && l.opts.Limits.Of(id).Query.MaxMetricsRange == 0 {
		plain := *req
		plain.Exemplars = 0
		if m, err := metrics.New(&plain, metrics.Options{}); err == nil && !plan.ReadsSpans(m.Needs(), plan.DefaultRules()) {
			req = &plain
		}
	}
	return l.FullQuerier.QueryMetrics(ctx, id, req)
}

func (l *limitedQuerier) TagNames(ctx context.Context, id tenant.ID, req *traceql.TagNamesRequest) (*traceql.TagNamesAnswer, error) {
	if err := l.limitRange(id, &req.Start, &req.End); err != nil {
		return nil, err
	}
	return l.FullQuerier.TagNames(ctx, id, req)
}

func (l *limitedQuerier) TagValues(ctx context.Context, id tenant.ID, req *traceql.TagValuesRequest) (*traceql.TagValuesAnswer, error) {
	if err := l.limitRange(id, &req.Start, &req.End); err != nil {
		return nil, err
	}
	return l.FullQuerier.TagValues(ctx, id, req)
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
	return &Error{http.StatusTooManyRequests, fmt.Sprintf("tenant %s has %d queries running, which is its limit (limits.query.concurrency): try again when some have finished", id, f.opts.Limits.Of(id).Query.Concurrency)}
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
