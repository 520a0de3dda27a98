package frontend

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/prometheus/common/model"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// StatusClientGone is the status of a request whose client disconnected before the response. It appears
// only in logs and metrics.
const StatusClientGone = 499

// Error is an error with an HTTP status.
type Error struct {
	Code int
	Msg  string
}

func (e *Error) Error() string { return e.Msg }

// HTTPStatus is the status of the response.
func (e *Error) HTTPStatus() int { return e.Code }

// Refused returns a querier's refusal as an error with status 400 and another message. It keeps the offer.
func Refused(msg string, cause *traceql.RequestError) error { return &refusal{msg, cause} }

type refusal struct {
	msg   string
	cause *traceql.RequestError
}

func (e *refusal) Error() string { return e.msg }
func (e *refusal) Unwrap() error { return e.cause }
func (*refusal) HTTPStatus() int { return http.StatusBadRequest }

// PositionHeader says where the TraceQL in a parameter has a mistake, such as "line=1; column=3".
const PositionHeader = "Clew-Error-Position"

// SyntaxError is a mistake in the TraceQL of a parameter. Handle sets PositionHeader for it.
type SyntaxError struct {
	Param string
	At    *traceql.Error
}

func (e *SyntaxError) Error() string { return BadParam(e.Param, "%s", e.At).Error() }

// HTTPStatus is 400.
func (*SyntaxError) HTTPStatus() int { return http.StatusBadRequest }

// OfferHeader has the length of a shorter time range with the same end, such as "3d", if a query has exceeded a budget.
const OfferHeader = "Clew-Shorter-Range"

func setOffer(h http.Header, offer time.Duration) {
	if offer > 0 {
		h.Set(OfferHeader, model.Duration(offer).String())
	}
}

// offerAfterTimeout returns the offer for a request that has no answer at all after frontend.query_timeout. No querier
// has told what would fit then, so it depends only on the range in the parameters.
func offerAfterTimeout(r *http.Request) time.Duration {
	if !errors.Is(context.Cause(r.Context()), errTimeout) {
		return 0
	}
	v := r.Form // which has the parameters of a POST too, if the route has read them
	if v == nil {
		v = r.URL.Query()
	}
	start, hasStart, _ := TimeParam(v, "start")
	end, _, _ := TimeParam(v, "end")
	if !hasStart || end != 0 && end <= start {
		return 0
	}
	return plan.Offer(time.Duration(storage.TimeRange{Start: start, End: end}.Length(time.Now())), 0)
}

// SetErrorHeaders sets PositionHeader or OfferHeader for the errors of a request that have one.
func SetErrorHeaders(h http.Header, r *http.Request, err error) {
	setOffer(h, cmp.Or(OfferOf(err), offerAfterTimeout(r)))
	if mistake, ok := errors.AsType[*SyntaxError](err); ok {
		h.Set(PositionHeader, fmt.Sprintf("line=%d; column=%d", mistake.At.Line, mistake.At.Column))
	}
}

// Restricted reports whether the caller is a namespace-restricted user. Use it only to refuse a feature or to
// withhold the text of an error: spans are redacted where they are read.
func Restricted(ctx context.Context) bool { return redact.FromContext(ctx) != nil }

// BadParam returns an error with status 400 for an invalid parameter.
func BadParam(name, format string, args ...any) error {
	return &Error{http.StatusBadRequest, "parameter " + name + ": " + fmt.Sprintf(format, args...)}
}

// BoolParam parses a boolean parameter, which is false if absent. Errors have status 400.
func BoolParam(v url.Values, name string) (bool, error) {
	s := v.Get(name)
	if s == "" {
		return false, nil
	}
	b, err := strconv.ParseBool(s)
	if err != nil {
		return false, BadParam(name, "%.40q: want true or false", s)
	}
	return b, nil
}

// DurationParam parses a duration parameter, which is 0 if absent. It also accepts days and weeks. Errors
// have status 400.
func DurationParam(v url.Values, name string) (time.Duration, error) {
	s := v.Get(name)
	if s == "" {
		return 0, nil
	}
	d, err := setting.ParseDuration(s)
	if err != nil || d < 0 {
		return 0, BadParam(name, "%.40q: want a duration such as 1.5s, 100ms, 1h or 2d", s)
	}
	return d, nil
}

// Status returns the HTTP status and the message for an error of a request: 499 if the client
// disconnected, 504 after a timeout, the error's own HTTPStatus if it has one, and otherwise 500.
func (f *Frontend) Status(r *http.Request, err error) (code int, msg string) {
	code, msg = f.status(r.Context(), r.Method+" "+r.URL.Path, err)
	if code == http.StatusGatewayTimeout {
		msg += storage.OfferClause(offerAfterTimeout(r))
	}
	return code, msg
}

func (f *Frontend) status(ctx context.Context, what string, err error) (code int, msg string) {
	var own interface{ HTTPStatus() int }
	var bad *traceql.RequestError
	cause := context.Cause(ctx)
	switch {
	case errors.Is(cause, errCanceled):
		return errCanceled.Code, errCanceled.Msg
	case errors.Is(cause, errTimeout):
		return http.StatusGatewayTimeout, fmt.Sprintf("no answer within %s: ask for a shorter time range or fewer traces, or raise frontend.query_timeout", f.cfg.QueryTimeout)
	case ctx.Err() != nil:
		return StatusClientGone, "the client is gone"
	case errors.As(err, &own):
		if code := own.HTTPStatus(); code >= 400 && code <= 599 {
			return code, err.Error()
		}
	case errors.As(err, &bad):
		return http.StatusBadRequest, BadParam(bad.Field, "%s", bad.Reason).Error()
	}
	code, msg = http.StatusInternalServerError, err.Error()
	if errors.Is(err, context.DeadlineExceeded) {
		code = http.StatusGatewayTimeout
	} else {
		f.opts.Logger.Error("query failed", "request", what, "err", err)
	}
	if redact.FromContext(ctx) != nil { // the message may contain names that this user must not see
		msg = "something could not be read: try again, or ask the operator of Clew"
	}
	return code, msg
}
