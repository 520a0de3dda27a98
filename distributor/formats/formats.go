// Package formats converts the requests of Jaeger and Zipkin clients to OTLP, using the
// OpenTelemetry Collector's translators. It bounds what a request can make them allocate, and
// corrects the cases in which they would silently lose what a client has sent.
//
// Each function takes one request and returns an ExportTraceServiceRequest in protobuf. An
// error always means that the request cannot be read. IDs are not checked.
package formats

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"go.opentelemetry.io/collector/featuregate"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"

	"github.com/clewtrace/clew/distributor/lenient"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// The translators rename some tags to newer conventions. With these feature gates off, they add the new
// name and keep the client's original, so a span has both http.status_code and http.response.status_code.
func init() {
	for _, gate := range []string{
		"pkg.translator.jaeger.DontEmitV0HttpConventions",
		"pkg.translator.zipkin.DontEmitV0HttpConventions",
		"pkg.translator.zipkin.DontEmitV0CloudResourceConventions",
	} {
		if err := featuregate.GlobalRegistry().Set(gate, false); err != nil {
			panic(err) // the translators' version is incompatible with this package
		}
	}
}

// Translator reads requests of one format. It adds to report the fields that it cannot interpret.
type Translator func(req []byte, report *lenient.Report) (otlp []byte, err error)

// MaxTags limits the tags of a span, those of its process, and the fields of each of its logs. The Collector's
// translators take time in proportion to the square of these numbers.
const MaxTags = 5000

// withinMaxTags removes and counts the spans whose longest list of tags exceeds MaxTags.
func withinMaxTags[S any](spans []S, report *lenient.Report, mostTags func(S) int) []S {
	kept := slices.DeleteFunc(spans, func(s S) bool { return mostTags(s) > MaxTags })
	report.TooManyTags += len(spans) - len(kept)
	return kept
}

// translator wraps read as a Translator. It recovers from panics, which the Collector's translators raise
// on some malformed input.
func translator(format string, read func([]byte, *lenient.Report) (ptrace.Traces, error)) Translator {
	return func(req []byte, report *lenient.Report) (otlp []byte, err error) {
		defer func() {
			if p := recover(); p != nil {
				err = errors.New("cannot be decoded")
			}
			if err != nil {
				otlp, err = nil, fmt.Errorf("read %s: %w", format, err)
			}
		}()
		td, err := read(req, report)
		if err != nil {
			return nil, err
		}
		report.Check(td, "microseconds")
		return ptraceotlp.NewExportRequestFromTraces(td).MarshalProto()
	}
}

// checkMicros reports a time that overflows when it is converted to nanoseconds.
func checkMicros(t uint64, report *lenient.Report) {
	if t > math.MaxInt64/1000 {
		report.Add(reasons.InvalidTime, "timestamp %d is too large: want microseconds since 1970", t)
	}
}
