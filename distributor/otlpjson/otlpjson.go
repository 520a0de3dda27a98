// Package otlpjson converts OTLP requests from JSON to protobuf.
//
// It accepts all that protobuf's JSON mapping allows, and other spellings that have one possible
// meaning: field and enum names in any case, enums as quoted numbers or without their prefix.
// IDs may be hexadecimal, as OTLP specifies, or base64, as the mapping does; their lengths tell
// them apart. A request goes through the Collector's fast decoder if that understands every
// field. Any other request is read here, span by span.
package otlpjson

import (
	"bytes"
	"errors"
	"fmt"

	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"

	"github.com/clewtrace/clew/distributor/lenient"
	"github.com/clewtrace/clew/storage/reasons"
)

// Request is what was read.
type Request struct {
	OTLP    []byte         // an ExportTraceServiceRequest in protobuf
	Dropped map[string]int // spans that were left out since they cannot be read, by reason
	// Warning says what the sender should change although no span was refused; else it is
	// empty.
	Warning string
	// WhyDropped is what is wrong with the first span in Dropped.
	WhyDropped error
	// Unread has the fields of the other spans that could not be interpreted.
	Unread lenient.Report
}

const timeUnit = "nanoseconds"

// Read reads a request. A span that cannot be read is left out alone. What cannot be read
// around the spans is an error, and so is a request of which no span can be read.
func Read(body []byte) (Request, error) {
	body = bytes.TrimPrefix(body, []byte("\ufeff"))
	if td, err := decodeWithCollector(body); err == nil && !mayBeSeveral(body) {
		var out Request
		out.Unread.Check(td, timeUnit)
		out.OTLP, err = ptraceotlp.NewExportRequestFromTraces(td).MarshalProto()
		return out, err
	}
	out, err := read(body)
	if err != nil {
		return Request{}, fmt.Errorf("read OTLP JSON: %w", err)
	}
	return out, nil
}

func decodeWithCollector(body []byte) (td ptrace.Traces, err error) {
	defer func() {
		if p := recover(); p != nil { // the decoder's, on odd input
			err = errors.New("cannot be decoded")
		}
	}()
	return (&ptrace.JSONUnmarshaler{DisallowUnknownFields: true}).UnmarshalTraces(body)
}

// mayBeSeveral reports whether a body may hold several requests. The Collector's decoder would
// read the first one and ignore the rest.
func mayBeSeveral(body []byte) bool {
	return bytes.Count(body, []byte(`"resourceSpans"`))+bytes.Count(body, []byte(`"resource_spans"`)) > 1
}

// refuse counts a span that cannot be read.
func (r *Request) refuse(why error) {
	if r.Dropped == nil {
		r.Dropped, r.WhyDropped = map[string]int{}, why
	}
	r.Dropped[reasons.MalformedSpan]++
}
