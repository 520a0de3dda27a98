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
	"github.com/clewtrace/clew/internal/bom"
)

// Request is a decoded request.
type Request struct {
	OTLP    []byte         // an ExportTraceServiceRequest in protobuf
	Dropped map[string]int // spans that were left out since they cannot be read, by reason
	// Warning, if not empty, says what the sender should change even though no span was rejected.
	Warning string
	// WhyDropped is the error for the first span in Dropped.
	WhyDropped error
	// Unread reports the fields of accepted spans that could not be interpreted.
	Unread lenient.Report
}

const timeUnit = "nanoseconds"

// Read decodes a request. It drops unreadable spans individually. It returns an error if the structure
// around the spans is unreadable, or if every span is.
func Read(body []byte) (Request, error) { return readRequest(body, false) }

// ReadSaved is Read for a request in a file, whose writer cannot be told to correct it. It also accepts IDs without
// their leading zeros, and numbers that floating-point arithmetic has changed.
func ReadSaved(body []byte) (Request, error) { return readRequest(body, true) }

func readRequest(body []byte, saved bool) (Request, error) {
	body = bom.Decode(body)
	if td, err := decodeWithCollector(body); err == nil && !mayBeSeveral(body) && (!saved || !hasHugeNumber(body)) {
		var out Request
		out.Unread.Check(td, timeUnit)
		out.OTLP, err = ptraceotlp.NewExportRequestFromTraces(td).MarshalProto()
		return out, err
	}
	out, err := read(body, saved)
	if err != nil {
		return Request{}, fmt.Errorf("read OTLP JSON: %w", err)
	}
	return out, nil
}

func decodeWithCollector(body []byte) (td ptrace.Traces, err error) {
	defer func() {
		if p := recover(); p != nil { // the decoder panics on some malformed input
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

// refuse counts a span or a log record that cannot be read.
func (r *Request) refuse(reason string, why error) {
	if r.Dropped == nil {
		r.Dropped, r.WhyDropped = map[string]int{}, why
	}
	r.Dropped[reason]++
}
