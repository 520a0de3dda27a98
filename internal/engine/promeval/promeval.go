// Package promeval evaluates PromQL over a rollups.Source with Prometheus's engine. It stores no series.
// It builds the series that a query selects on demand, and only at the resolution that the query needs.
//
//	check    warns about metrics, labels and buckets that do not exist
//	plan     finds the selectors, their evaluation times, and the sums that can be pushed down
//	windows  finds the minutes that give each value, and the minutes that keep a series alive
//	fetch    queries the Source, once for all selectors that need the same minutes
//	table    adds up the responses and presents them to the engine as series
//	sweep    does the same for quantiles and native histograms, one part of the time range after another
//	models   makes the series of language models, from Options.Models instead of rollups
//	events   makes the series of incidents and deployments, from Options.Events
//
// The engine's rate and increase extrapolate from samples. Clew has the exact counts, so plan replaces
// these calls with their values. docs/prometheus.md describes the effect for users.
//
// Stored series, such as the results of rules, are supplied by Options.Extra.
package promeval

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	promstorage "github.com/prometheus/prometheus/storage"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// Config bounds one query.
type Config struct {
	// MaxSeries is how many series a PromQL query may select, counted after sum is pushed down. Each
	// histogram bucket counts as one series.
	MaxSeries int `yaml:"max_series" min:"1"`
	// MaxSamples is how many samples (series times steps) a PromQL query may hold in memory at once.
	MaxSamples int `yaml:"max_samples" min:"1"`
	// MaxLLMSpans is about how many spans a PromQL query may read for the metrics of language models. A query
	// that needs more fails.
	MaxLLMSpans int `yaml:"max_llm_spans" min:"1"`
}

// DefaultConfig returns limits that allow a query to use about 250 MB.
func DefaultConfig() Config {
	return Config{MaxSeries: 200_000, MaxSamples: 10_000_000, MaxLLMSpans: 1_000_000}
}

// A Follower shows a selector the operations that were renamed under the names that the selector has for them.
type Follower interface {
	// AddSpanNames divides those series of an answer by span name for which Rename needs it.
	AddSpanNames(context.Context, *rollups.Request, *rollups.Answer) error
	Rename(rollups.Key) rollups.Key
}

// Options are the dependencies of an Engine. Only Source is required.
type Options struct {
	Source rollups.Source
	// Models supplies the series of the metrics of language models.
	Models Models
	// Events supplies the series of incidents and deployments.
	Events Events
	// Limits supplies limits.metrics and limits.query.max_range.
	Limits *limits.Source
	// MaxMetricsRange is querier.max_metrics_range, the default for tenants without their own limit. 0
	// means unlimited.
	MaxMetricsRange time.Duration
	// Extra returns a tenant's additional series, or nil. They are evaluated as in Prometheus, and must
	// not use a name for which IsOwn is true. The ID may name several tenants. Extra is called only for
	// queries that may select such series, and never for namespace-restricted users.
	Extra func(context.Context, tenant.ID) promstorage.Queryable
	// Follow, if not nil, returns the Follower for a selector of operations, or nil.
	Follow func(context.Context, tenant.ID, []*labels.Matcher) Follower
	// SkipCheck omits the warnings of Check, for queries that were already checked.
	SkipCheck bool
	Logger    *slog.Logger
	// Now returns the time that determines the current, incomplete minute. Results for whole minutes do
	// not depend on it.
	Now func() time.Time
}

// Engine evaluates queries. It is safe for concurrent use and runs no background goroutines. A query stops
// when its context ends, and charges its memory to the context's memory.Account, if there is one.
type Engine struct {
	cfg  Config
	opts Options
	prom *promql.Engine
}

// Parser reads PromQL as an Engine does.
var Parser parser.Parser = repairedParser{parser.NewParser(parser.Options{})}

// subqueryStep is the default step of a subquery.
const subqueryStep = time.Minute

// lookback is how far from a time the engine looks for a sample, as in Prometheus.
const lookback = 5 * time.Minute

// New returns an Engine. cfg must be valid.
func New(cfg Config, o Options) *Engine {
	if o.Now == nil {
		o.Now = time.Now
	}
	return &Engine{cfg, o, promql.NewEngine(promql.EngineOpts{
		Logger: o.Logger, Parser: Parser, MaxSamples: cfg.MaxSamples, Timeout: 24 * time.Hour, // the context ends a query
		EnableAtModifier: true, EnableNegativeOffset: true, LookbackDelta: lookback,
		NoStepSubqueryIntervalFn: func(int64) int64 { return subqueryStep.Milliseconds() },
	})}
}

// Notes are the metadata that accompany a result.
type Notes struct {
	// Completeness combines the completeness of all responses from the Source. Warnings does not repeat
	// it.
	Completeness    storage.Completeness
	Warnings, Infos []string
	// Omission repeats the first of them which says that values may be too low, or series missing.
	Omission string
}

// Result is the answer to a query. It belongs to the caller.
type Result struct {
	// Value is a promql.Vector, Scalar, Matrix or String. Range always returns a Matrix.
	Value parser.Value
	Notes
}

// Error is an error caused by the query rather than by Clew. Errors from the Source are returned
// unwrapped.
type Error struct {
	// Status is 400 for an invalid query, and 422 for a query that could not be evaluated.
	Status int
	Err    error
}

func (e *Error) Error() string { return e.Err.Error() }

// Unwrap returns the reason.
func (e *Error) Unwrap() error { return e.Err }

// HTTPStatus is Status.
func (e *Error) HTTPStatus() int { return e.Status }

// ErrRange is wrapped by the Error for a time range that exceeds the tenant's limit.
var ErrRange = errors.New("use a shorter time range")

func errorf(status int, format string, args ...any) error {
	return &Error{status, fmt.Errorf(format, args...)}
}

// maxOperators limits the number of operators and parentheses. Parsing takes time quadratic in their depth
// and cannot be canceled.
const maxOperators = 2000

// CheckSize returns an *Error if a query is too large to parse. Engine calls it for every query.
func CheckSize(text string) error {
	var item parser.Item
	for l, n := parser.Lex(escapeRepaired(text)), 0; item.Typ != parser.EOF && item.Typ != parser.ERROR; {
		if l.NextItem(&item); item.Typ.IsOperator() || item.Typ == parser.LEFT_PAREN || item.Typ == parser.LEFT_BRACKET {
			if n++; n > maxOperators {
				return errorf(http.StatusBadRequest, "parameter query: has more than %d operators and parentheses: divide it", maxOperators)
			}
		}
	}
	return nil
}

// Instant evaluates a query at one time.
func (e *Engine) Instant(ctx context.Context, id tenant.ID, text string, at time.Time) (*Result, error) {
	if err := CheckSize(text); err != nil {
		return nil, err
	}
	return e.evaluate(ctx, id, func(q *query) (promql.Query, error) { return e.prom.NewInstantQuery(ctx, q, nil, text, at) })
}

// Range evaluates a query at start and every step after it, up to end.
func (e *Engine) Range(ctx context.Context, id tenant.ID, text string, start, end time.Time, step time.Duration) (*Result, error) {
	if step < time.Millisecond || end.Before(start) {
		return nil, errorf(http.StatusBadRequest, "want a step of 1ms or more, and an end that is not before the start")
	}
	if err := CheckSize(text); err != nil {
		return nil, err
	}
	return e.evaluate(ctx, id, func(q *query) (promql.Query, error) { return e.prom.NewRangeQuery(ctx, q, nil, text, start, end, step) })
}

const mergedNamesInfo = "there are too many span names for a counter each, so the counters in a sum count all names together: a name does not leave the sum an hour after its last span. increase is faster"

// evaluate runs a query. A sum of counters needs a series for each span name, because each leaves the sum
// when it ends. If there are too many, evaluate runs the query again without the names.
func (e *Engine) evaluate(ctx context.Context, id tenant.ID, parse func(*query) (promql.Query, error)) (*Result, error) {
	q := e.newQuery(ctx, id)
	res, err := q.run(ctx, parse)
	if err == nil || !q.sumsOverNames || !q.isOverLimit() && !isTooLarge(err) {
		return res, err
	}
	q.account.Release(q.charged)
	q = e.newQuery(ctx, id)
	q.mergesNames = true
	q.caveats.add(mergedNamesInfo)
	return q.run(ctx, parse)
}

// maxNotes limits the number of warnings and, separately, of infos.
const maxNotes = 10

// run parses and evaluates a query. It never closes the engine's query, because that would recycle the
// result's memory.
func (q *query) run(ctx context.Context, parse func(*query) (promql.Query, error)) (*Result, error) {
	parsed, err := parse(q)
	if err != nil {
		return nil, &Error{http.StatusBadRequest, fmt.Errorf("parameter query: %w", err)}
	}
	statement := parsed.Statement().(*parser.EvalStmt)
	q.nameLabelsOf(statement.Expr)
	if !q.opts.SkipCheck { // before plan rewrites the statement
		c := checker{catalog: q.catalog, extra: q}
		c.check(statement.Expr)
		q.notes.Warnings = c.warnings
	}
	if err := q.plan(statement); err != nil {
		return nil, err
	}
	if err := q.fetch(ctx); err != nil {
		return nil, err
	}
	res := parsed.Exec(context.WithValue(ctx, caveatsKey{}, q.caveats))
	var samples promql.ErrTooManySamples
	switch {
	case res.Err == nil:
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case errors.As(res.Err, &samples):
		return nil, q.tooManySamples()
	default:
		return nil, &Error{http.StatusUnprocessableEntity, res.Err}
	}
	warnings, infos := res.Warnings.AsStrings(parsed.String(), maxNotes, maxNotes)
	slices.Sort(warnings)
	slices.Sort(infos)
	q.notes.Warnings, q.notes.Infos = append(q.notes.Warnings, warnings...), append(q.notes.Infos, infos...)
	return &Result{res.Value, q.caveats.addTo(q.notes)}, nil
}
