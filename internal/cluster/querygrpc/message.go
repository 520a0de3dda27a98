package querygrpc

import (
	"errors"
	"fmt"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
)

// traceqlRequest wraps a request that has a syntax tree or interim answers. The tree is sent as Text.
type traceqlRequest[R any] struct {
	Request  R
	Text     string
	Progress bool // the client wants interim answers
}

func isWrapped(k call.AnyKind, f call.Fields) bool {
	return k.Streams() || f.Query != nil || f.Filter != nil
}

func encodeRequest(c call.Call) ([]byte, error) {
	f := c.Kind.FieldsOf(c.Request)
	if !isWrapped(c.Kind, f) {
		return wire.Encoding.Marshal(c.Request)
	}
	wrapped := traceqlRequest[any]{Request: c.Request, Progress: c.Progress != nil}
	if f.Query != nil {
		wrapped.Text = (*f.Query).String()
	} else if f.Filter != nil && *f.Filter != nil {
		wrapped.Text = (*f.Filter).String()
	}
	return wire.Encoding.Marshal(wrapped)
}

// decodeRequest returns a request of a kind, and whether the client wants interim answers.
func decodeRequest(k call.AnyKind, b []byte) (req any, progress bool, err error) {
	req = k.NewRequest()
	f := k.FieldsOf(req)
	if !isWrapped(k, f) {
		return req, false, wire.Decoding.Unmarshal(b, req)
	}
	var wrapped traceqlRequest[cbor.RawMessage]
	if err := wire.Decoding.Unmarshal(b, &wrapped); err != nil {
		return nil, false, err
	}
	if err := wire.Decoding.Unmarshal(wrapped.Request, req); err != nil {
		return nil, false, err
	}
	if f.Query != nil {
		*f.Query, err = parse(wrapped.Text)
	} else if f.Filter != nil {
		*f.Filter, err = parseFilter(wrapped.Text)
	}
	return req, wrapped.Progress, err
}

// parse parses the query text of a request.
func parse(text string) (*traceql.Query, error) {
	q, err := traceql.ParseSent(text)
	if err != nil {
		return nil, fmt.Errorf("query from a frontend: %w", err)
	}
	return q, nil
}

var errFilter = errors.New("filter from a frontend is not a single span filter")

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
	Field, Reason string        // of a *traceql.RequestError
	Status        int           // of an error that has an HTTP status
	Work          int64         // of a *plan.TooMuchWorkError
	OtherManifest bool          `json:",omitempty"` // it is plan.ErrOtherManifest
	Copies        bool          `json:",omitempty"` // it is plan.ErrDifferingCopies
	Memory        bool          `json:",omitempty"` // it is a *traceql.MemoryError
	Offer         time.Duration `json:",omitempty"` // of a *traceql.RequestError
	Text          string
}

func failureOf(err error) failure {
	f := failure{Text: err.Error(), OtherManifest: errors.Is(err, plan.ErrOtherManifest), Memory: traceql.IsMemoryError(err)}
	f.Copies = errors.Is(err, plan.ErrDifferingCopies)
	var bad *traceql.RequestError
	var own interface{ HTTPStatus() int }
	var large *plan.TooMuchWorkError
	switch {
	case errors.As(err, &large):
		f.Work = large.Work
	case errors.As(err, &bad):
		f.Field, f.Reason, f.Offer = bad.Field, bad.Reason, bad.Offer
	case errors.As(err, &own):
		f.Status = own.HTTPStatus()
	}
	return f
}

func (f *failure) error() error {
	if f.Copies {
		return plan.ErrDifferingCopies
	}
	if f.OtherManifest {
		return plan.ErrOtherManifest
	}
	if f.Work > 0 {
		return &plan.TooMuchWorkError{Work: f.Work}
	}
	if f.Memory {
		return &traceql.MemoryError{RequestError: &traceql.RequestError{Field: f.Field, Reason: f.Reason}}
	}
	if f.Reason != "" {
		return &traceql.RequestError{Field: f.Field, Reason: f.Reason, Offer: f.Offer}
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
