package querygrpc

import (
	"errors"
	"fmt"

	"github.com/clewtrace/clew/engine/plan"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// Wire types for the methods that have no request or answer struct in storage or traceql.
type (
	lookup struct {
		IDs    []trace.ID
		Within storage.TimeRange
	}
	jaegerSearch struct {
		Query storage.Query
		Limit int
	}
	// answer is a list of results with its completeness.
	answer[T any] struct {
		List         []T
		Completeness storage.Completeness
	}
	// traceqlRequest wraps a traceql request. The request's syntax tree is sent as Text.
	traceqlRequest[R any] struct {
		Request  R
		Text     string
		Progress bool // the client wants interim answers
	}
)

// parse parses the query text of a request.
func parse(text string) (*traceql.Query, error) {
	q, err := traceql.ParseSent(text)
	if err != nil {
		return nil, fmt.Errorf("query from a frontend: %w", err)
	}
	return q, nil
}

func textOf(f *traceql.Filter) string {
	if f == nil {
		return ""
	}
	return f.String()
}

var (
	errFilter = errors.New("filter from a frontend is not a single span filter")
	errField  = errors.New("a frontend asks for a field that this querier does not know: update it")
)

func parseFilter(text string) (*traceql.Filter, error) {
	if text == "" {
		return nil, nil
	}
	q, err := parse(text)
	if err != nil {
		return nil, err
	}
	if q.Pipeline == nil || len(q.Pipeline.Stages) != 1 {
		return nil, errFilter
	}
	f, ok := q.Pipeline.Stages[0].(*traceql.Filter)
	if !ok {
		return nil, errFilter
	}
	return f, nil
}

// failure is the wire form of an error.
type failure struct {
	Field, Reason string // of a *traceql.RequestError
	Status        int    // of an error that has an HTTP status
	Work          int64  // of a *plan.TooMuchWorkError
	Text          string
}

func failureOf(err error) failure {
	f := failure{Text: err.Error()}
	var bad *traceql.RequestError
	var own interface{ HTTPStatus() int }
	var large *plan.TooMuchWorkError
	switch {
	case errors.As(err, &large):
		f.Work = large.Work
	case errors.As(err, &bad):
		f.Field, f.Reason = bad.Field, bad.Reason
	case errors.As(err, &own):
		f.Status = own.HTTPStatus()
	}
	return f
}

func (f *failure) error() error {
	if f.Work > 0 {
		return &plan.TooMuchWorkError{Work: f.Work}
	}
	if f.Reason != "" {
		return &traceql.RequestError{Field: f.Field, Reason: f.Reason}
	}
	if f.Status != 0 {
		return &statusError{f.Status, f.Text}
	}
	return errors.New(f.Text)
}

type statusError struct {
	status int
	text   string
}

func (e *statusError) Error() string { return e.text }

// HTTPStatus returns the status code that a frontend responds with.
func (e *statusError) HTTPStatus() int { return e.status }
