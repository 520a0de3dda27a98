package snapshot

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/internal/loglimit"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// Reporter counts what queries read. It also counts and logs the sources that could not be read,
// so that an operator learns of a damaged block without looking at answers.
type Reporter struct {
	logger   *slog.Logger
	failures prometheus.Counter
	rows     prometheus.Counter
	gets     *prometheus.CounterVec
	bytes    *prometheus.HistogramVec
	over     *prometheus.CounterVec
	filtered *prometheus.CounterVec
	logLimit loglimit.Limiter
	// PartialHits and PartialMisses count the blocks of TraceQL metrics queries.
	PartialHits, PartialMisses prometheus.Counter

	mu     sync.Mutex
	logged map[string]time.Time // by source, at most maxLogged of them
}

const (
	// logEvery is how often a source that keeps failing is logged.
	logEvery = 10 * time.Minute
	// maxLogged bounds the size of Reporter.logged.
	maxLogged = 16 << 10
	// maxNamed is how many sources one line names.
	maxNamed = 5
)

// NewReporter returns a Reporter. Both arguments may be nil.
func NewReporter(logger *slog.Logger, reg prometheus.Registerer) *Reporter {
	f := promauto.With(reg)
	r := &Reporter{logger: logger, logged: map[string]time.Time{},
		failures: f.NewCounter(prometheus.CounterOpts{
			Name: "clew_querier_source_failures_total",
			Help: "Blocks and other sources that a query could not read. Its result was marked incomplete.",
		}),
		rows: f.NewCounter(prometheus.CounterOpts{
			Name: "clew_querier_scanned_rows_total",
			Help: "Spans in the row groups and live batches that queries scanned, in the querier or by pushdown. Rollups and cached results add nothing.",
		}),
		gets: f.NewCounterVec(prometheus.CounterOpts{
			Name: "clew_querier_gets_total",
			Help: "Read requests for block objects, by kind of query (trace, search, names).",
		}, []string{"query"}),
		bytes: f.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "clew_querier_read_bytes",
			Help:    "Bytes that a query read from blocks, by kind of query (trace, search, names).",
			Buckets: prometheus.ExponentialBuckets(16<<10, 4, 9),
		}, []string{"query"}),
	}
	r.over = f.NewCounterVec(prometheus.CounterOpts{
		Name: "clew_querier_queries_limited_total",
		Help: "Queries that were refused, or truncated, because they exceeded a limit, by reason (read_bytes, memory, metrics_range).",
	}, []string{"tenant", "reason"})
	r.filtered = f.NewCounterVec(prometheus.CounterOpts{
		Name: "clew_querier_value_filter_blocks_total",
		Help: "Blocks that searches for a value considered, by result: skipped if the block's value filter ruled the value out, read if it did not, and unfiltered if the block has no usable filter and was scanned.",
	}, []string{"result"})
	partials := f.NewCounterVec(prometheus.CounterOpts{
		Name: "clew_querier_counts_cache_requests_total",
		Help: "Parts of blocks that TraceQL metrics queries needed, by result: hit if the partial aggregate was cached, else miss.",
	}, []string{"result"})
	r.PartialHits, r.PartialMisses = partials.WithLabelValues("hit"), partials.WithLabelValues("miss")
	if r.logger == nil {
		r.logger = slog.New(slog.DiscardHandler)
	}
	return r
}

// queryDone records what a query read, and what it could not read.
func (r *Reporter) queryDone(id tenant.ID, query string, c *storage.Completeness, failed []storage.FailedSource) {
	r.gets.WithLabelValues(query).Add(float64(c.Gets))
	r.bytes.WithLabelValues(query).Observe(float64(c.Bytes))
	if len(failed) == 0 {
		return
	}
	r.failures.Add(float64(len(failed)))
	if due := r.notLoggedLately(id, failed); len(due) > 0 {
		names := make([]string, 0, maxNamed+1)
		for _, f := range due[:min(len(due), maxNamed)] {
			names = append(names, f.Name)
		}
		if n := len(due) - maxNamed; n > 0 {
			names = append(names, fmt.Sprintf("and %d more", n))
		}
		r.logger.Error("sources cannot be read; query results are marked incomplete", "tenant", id, "sources", strings.Join(names, ", "), "err", due[0].Reason)
	}
}

// OverLimit records that a query exceeded the limit with the given configuration key.
func (r *Reporter) OverLimit(id tenant.ID, reason, key string) {
	r.over.WithLabelValues(string(id), reason).Inc()
	if r.logLimit.Allow(string(id) + reason) {
		r.logger.Warn("query exceeded a limit", "tenant", id, "reason", reason, "key", key)
	}
}

// notLoggedLately returns the sources that are due to be logged, and marks them as logged.
func (r *Reporter) notLoggedLately(id tenant.ID, failed []storage.FailedSource) (due []storage.FailedSource) {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, f := range failed {
		key := string(id) + "/" + f.Name
		if last, seen := r.logged[key]; seen && now.Sub(last) < logEvery {
			continue
		}
		if len(r.logged) >= maxLogged {
			clear(r.logged)
		}
		r.logged[key] = now
		due = append(due, f)
	}
	return due
}
