package derived

import (
	"math"
	"strconv"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
)

// Outcome says how a span has ended. TraceQL has it as span:outcome.
type Outcome string

// The outcomes.
const (
	OutcomeOK        Outcome = "ok"
	OutcomeFailed    Outcome = "failed"    // the server is at fault, or the call has got no answer in time
	OutcomeRefused   Outcome = "refused"   // the server has answered that the client is at fault
	OutcomeCancelled Outcome = "cancelled" // the client has left
	// OutcomeUnknown is that of an HTTP server's span without any code. No request has it: package traffic replaces it,
	// by whether the operation usually has a code.
	OutcomeUnknown Outcome = "unknown"
)

// Outcomes lists the outcomes of requests.
var Outcomes = []Outcome{OutcomeOK, OutcomeFailed, OutcomeRefused, OutcomeCancelled}

// Outcome returns the outcome of a span.
func (f Facts) Outcome() Outcome {
	switch {
	case f.Has(Failed):
		return OutcomeFailed
	case f.Has(Refused):
		return OutcomeRefused
	case f.Has(Cancelled):
		return OutcomeCancelled
	case f.Has(NoCode):
		return OutcomeUnknown
	}
	return OutcomeOK
}

// WithOutcome returns the facts with another outcome. The code stays.
func (f Facts) WithOutcome(o Outcome) Facts {
	f &^= OutcomeFacts
	switch o {
	case OutcomeFailed:
		return f | Failed
	case OutcomeRefused:
		return f | Refused
	case OutcomeCancelled:
		return f | Cancelled
	case OutcomeUnknown:
		return f | NoCode
	}
	return f
}

// Code is a status code that means no plain success: one of gRPC from 1 to 16, or one of HTTP from 300 to 599, except
// 304. 0 stands for none.
type Code uint16

const (
	grpcCancelled    Code = 1
	lastGRPCCode     Code = 16
	switchesProtocol Code = 101
	firstRedirect    Code = 300
	notModified      Code = 304
	firstClientError Code = 400
	clientHasLeft    Code = 499
	firstServerError Code = 500
	lastHTTPCode     Code = 599
)

// Code returns the code of a span. That of gRPC comes before that of HTTP. TraceQL has it as span:code.
func (f Facts) Code() Code { return Code(f & CodeFacts >> codeShift) }

// IsGRPC reports whether the code is one of gRPC.
func (c Code) IsGRPC() bool { return c > 0 && c <= lastGRPCCode }

// IsRedirect reports whether the code is one of HTTP's redirects.
func (c Code) IsRedirect() bool { return c >= firstRedirect && c < firstClientError }

// IsServerError reports whether the code is one of HTTP from 500 on.
func (c Code) IsServerError() bool { return c >= firstServerError }

// IsValid reports whether a span can have the code.
func (c Code) IsValid() bool {
	isHTTP := c >= firstRedirect && c <= lastHTTPCode
	return c.IsGRPC() || isHTTP && c != notModified
}

// grpcCodes has the names of gRPC's codes, and whether each is the server's fault.
var grpcCodes = [lastGRPCCode + 1]struct {
	name    string
	isFault bool
}{
	{"OK", false}, {"CANCELLED", false}, {"UNKNOWN", true}, {"INVALID_ARGUMENT", false}, {"DEADLINE_EXCEEDED", true},
	{"NOT_FOUND", false}, {"ALREADY_EXISTS", false}, {"PERMISSION_DENIED", false}, {"RESOURCE_EXHAUSTED", false},
	{"FAILED_PRECONDITION", false}, {"ABORTED", false}, {"OUT_OF_RANGE", false}, {"UNIMPLEMENTED", true}, {"INTERNAL", true},
	{"UNAVAILABLE", true}, {"DATA_LOSS", true}, {"UNAUTHENTICATED", false},
}

// String returns the number of a code of HTTP, and the name of one of gRPC.
func (c Code) String() string {
	if c.IsGRPC() {
		return grpcCodes[c].name
	}
	return strconv.Itoa(int(c))
}

// Label returns the code with its protocol, as in "HTTP 503" and "gRPC UNAVAILABLE", or "" for none.
func (c Code) Label() string {
	switch {
	case c == 0:
		return ""
	case c.IsGRPC():
		return "gRPC " + c.String()
	}
	return "HTTP " + c.String()
}

// Outcome returns what the code says by itself.
func (c Code) Outcome() Outcome {
	switch {
	case c == grpcCancelled || c == clientHasLeft:
		return OutcomeCancelled
	case c.IsServerError() || c.IsGRPC() && grpcCodes[c].isFault:
		return OutcomeFailed
	case c.IsGRPC() || c >= firstClientError:
		return OutcomeRefused
	}
	return OutcomeOK
}

// GRPCCodeNamed returns the code of a name such as NOT_FOUND, not_found or NotFound.
func GRPCCodeNamed(name string) (_ Code, ok bool) {
	if strings.EqualFold(name, "canceled") { // Go and Connect spell it so
		return grpcCancelled, true
	}
	for code, known := range grpcCodes {
		if strings.EqualFold(name, known.name) || strings.EqualFold(name, strings.ReplaceAll(known.name, "_", "")) {
			return Code(code), true
		}
	}
	return 0, false
}

// numberIn accepts a number, or a string as Envoy and Zipkin's clients send it.
func numberIn(v storage.Value) (n int64, ok bool) {
	switch v.Type {
	case storage.Int:
		return int64(v.Num), true
	case storage.Double:
		exact := math.Float64frombits(v.Num)
		return int64(exact), math.Abs(exact) < math.MaxInt32
	case storage.Text:
		n, err := strconv.ParseInt(strings.TrimSpace(v.Text), 10, 64)
		return n, err == nil
	}
	return 0, false
}

// OutcomeCondition returns the TraceQL condition for the spans with an outcome. It can be an operand of &&.
func OutcomeCondition(o Outcome) string {
	return "span:outcome = " + strconv.Quote(string(o))
}

// FailedByHTTPStatus returns the attribute by which a SERVER span without a status has failed, because its first code of
// HTTP is 500 to 599, or "". asText returns an attribute of the span, or "".
func FailedByHTTPStatus(kind ptrace.SpanKind, status ptrace.StatusCode, asText func(key string) string) string {
	if kind != ptrace.SpanKindServer || status != ptrace.StatusCodeUnset {
		return ""
	}
	for _, key := range []string{"http.response.status_code", "http.status_code"} {
		code, err := strconv.ParseFloat(strings.TrimSpace(asText(key)), 64)
		switch {
		case err != nil:
		case code >= 500 && code < 600:
			return key
		default:
			return ""
		}
	}
	return ""
}
