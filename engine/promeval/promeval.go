// Package promeval evaluates PromQL over a minutes.Source, with Prometheus's own engine. No series are
// stored: those that a query selects are made for it, and only as fine as it needs them.
//
//	check    warns of metrics, labels and buckets that do not exist
//	plan     finds the selectors, the times at which each is asked, and what is summed over anyway
//	windows  which minutes give the value at each of those times, and which keep a series alive
//	fetch    asks the Source, once for selectors that need the same minutes
//	table    adds the answers up, and is the series that the engine gets
//
// The engine's rate and increase guess what happened between samples. Here that is known, so plan puts
// their values in the place of these calls. docs/prometheus.md says what users see of it.
//
// Series that are stored, such as those of rules, come in by Options.Extra.
package promeval

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	promstorage "github.com/prometheus/prometheus/storage"

	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/limits"
	"github.com/clewtrace/clew/storage/tenant"
)

// Config bounds one query.
type Config struct {
	// MaxSeries is how many series a query in PromQL may select, after what sum adds up.
	// Each bucket of a histogram is one.
	MaxSeries int `yaml:"max_series" min:"1"`
	// MaxSamples is how many values it may hold at once: series times steps.
	MaxSamples int `yaml:"max_samples" min:"1"`
}

// DefaultConfig allows what takes about 250 MB.
func DefaultConfig() Config { return Config{MaxSeries: 200_000, MaxSamples: 10_000_000} }

// Options are what an Engine gets from the process. All but Source may be nil.
type Options struct {
	Source minutes.Source
	// Limits have the attributes that are labels, and limits.query.max_range.
	Limits *limits.Source
	// MaxMetricsRange is querier.max_metrics_range, for tenants without their own; 0: none.
	MaxMetricsRange time.Duration
	// Extra returns more series of a tenant, or nil. They are evaluated as in Prometheus, and must not
	// have names that IsOwn knows. The ID may be that of several tenants. It is not asked for readers
	// who are limited to namespaces, and only by queries that may select such series.
	Extra func(context.Context, tenant.ID) promstorage.Queryable
	// SkipCheck leaves out the warnings of Check, for queries that were checked before.
	SkipCheck bool
	Logger    *slog.Logger
	// Now says which minute is not over. Answers for whole minutes do not depend on it.
	Now func() time.Time
}

// Engine answers queries. It is safe for concurrent use, and keeps no goroutine. A query ends with its
// context, and charges what it holds to the memory.Account there, if there is one.
type Engine struct {
	cfg  Config
	opts Options
	prom *promql.Engine
}

// Parser reads PromQL as an Engine does.
var Parser = parser.NewParser(parser.Options{})

// subqueryStep is that of subqueries that name none.
const subqueryStep = time.Minute

// New returns an Engine. cfg must be valid.
func New(cfg Config, o Options) *Engine {
	if o.Now == nil {
		o.Now = time.Now
	}
	return &Engine{cfg, o, promql.NewEngine(promql.EngineOpts{
		Logger: o.Logger, Parser: Parser, MaxSamples: cfg.MaxSamples, Timeout: 24 * time.Hour, // the context ends a query
		EnableAtModifier: true, EnableNegativeOffset: true,
		NoStepSubqueryIntervalFn: func(int64) int64 { return subqueryStep.Milliseconds() },
	})}
}

// Notes are what an answer says beside its data.
type Notes struct {
	// Completeness is that of all that the Source answered. Warnings do not repeat it.
	Completeness    storage.Completeness
	Warnings, Infos []string
}

// Result is the answer to a query. It belongs to the caller.
type Result struct {
	// Value is a promql.Vector, Scalar, Matrix or String; of Range a Matrix.
	Value parser.Value
	Notes
}

// Error is one of the query, not of Clew. Errors of the Source are returned as they are.
type Error struct {
	// Status is 400 for what cannot be asked, and 422 for what could not be evaluated.
	Status int
	Err    error
}

func (e *Error) Error() string { return e.Err.Error() }

// Unwrap returns the reason.
func (e *Error) Unwrap() error { return e.Err }

// HTTPStatus is Status.
func (e *Error) HTTPStatus() int { return e.Status }

// ErrRange is in the Error for more time than a tenant may ask for.
var ErrRange = errors.New("ask for less time")

func errorf(status int, format string, args ...any) error {
	return &Error{status, fmt.Errorf(format, args...)}
}

// maxOperators bounds operators and parentheses. Parser takes the square of their depth in time, and no context ends it.
const maxOperators = 2000

// CheckSize returns an *Error for a query that is too much to be parsed. An Engine calls it.
func CheckSize(text string) error {
	var item parser.Item
	for l, n := parser.Lex(text), 0; item.Typ != parser.EOF && item.Typ != parser.ERROR; {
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
	q := e.newQuery(ctx, id)
	parsed, err := e.prom.NewInstantQuery(ctx, q, nil, text, at)
	return q.run(ctx, parsed, err)
}

// Range evaluates a query at start and every step after it, up to end.
func (e *Engine) Range(ctx context.Context, id tenant.ID, text string, start, end time.Time, step time.Duration) (*Result, error) {
	if step < time.Millisecond || end.Before(start) {
		return nil, errorf(http.StatusBadRequest, "want a step of 1ms or more, and an end that is not before the start")
	}
	if err := CheckSize(text); err != nil {
		return nil, err
	}
	q := e.newQuery(ctx, id)
	parsed, err := e.prom.NewRangeQuery(ctx, q, nil, text, start, end, step)
	return q.run(ctx, parsed, err)
}

// maxNotes bounds warnings, and infos.
const maxNotes = 10

// run never closes the engine's query, which would take the result back.
func (q *query) run(ctx context.Context, parsed promql.Query, err error) (*Result, error) {
	if err != nil {
		return nil, &Error{http.StatusBadRequest, fmt.Errorf("parameter query: %w", err)}
	}
	statement := parsed.Statement().(*parser.EvalStmt)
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
	res := parsed.Exec(ctx)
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
	return &Result{res.Value, q.notes}, nil
}
