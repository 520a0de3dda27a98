package distributor

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"

	"github.com/clewtrace/clew/distributor/formats"
	"github.com/clewtrace/clew/storage/spanlimit"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// Outcome describes what happened to the spans of an accepted request.
type Outcome struct {
	Spans   int            // number of durable spans
	Dropped map[string]int // permanently rejected spans, by reason
	// Warnings say what else the sender should change.
	Warnings []string
}

// limitOf maps a reason for dropping spans to its limit, or the key of that.
var limitOf = map[string]string{
	reasons.TooOld:          "limits.ingest.max_span_age",
	reasons.TooFarAhead:     "limits.ingest.max_span_ahead",
	reasons.TooManyParts:    fmt.Sprintf("a span, its resource and its scope may each have %d attributes, events, links and elements of arrays and maps, or %d tags in Jaeger's and Zipkin's formats", spanlimit.MaxParts, formats.MaxTags),
	reasons.RequestTooLarge: "the request would take too much memory for distributor.max_in_flight_bytes: send smaller batches",
	reasons.MalformedEvent:  "a value cannot be decoded, or is nested more than 40 deep",
}

// DroppedSpans returns the number of permanently rejected spans.
func (o *Outcome) DroppedSpans() (n int64) {
	for _, c := range o.Dropped {
		n += int64(c)
	}
	return n
}

// Message says why spans were dropped and what else the sender should change. It is empty if
// there is nothing to say.
func (o *Outcome) Message() string { return o.message("spans refused") }

// message is Message with the given words before the reasons.
func (o *Outcome) message(refused string) string {
	if len(o.Dropped) == 0 {
		return strings.Join(o.Warnings, "; ")
	}
	parts := make([]string, 0, len(o.Dropped))
	for _, r := range slices.Sorted(maps.Keys(o.Dropped)) {
		text := fmt.Sprintf("%d %s", o.Dropped[r], r)
		if key := limitOf[r]; key != "" {
			text += " (" + key + ")"
		}
		parts = append(parts, text)
	}
	return strings.Join(append([]string{refused + ": " + strings.Join(parts, ", ")}, o.Warnings...), "; ")
}

// response returns the OTLP response.
func (o *Outcome) response() *collectortrace.ExportTraceServiceResponse {
	r := &collectortrace.ExportTraceServiceResponse{}
	if text := o.Message(); text != "" {
		r.PartialSuccess = &collectortrace.ExportTracePartialSuccess{RejectedSpans: o.DroppedSpans(), ErrorMessage: strings.ToValidUTF8(text, "\uFFFD")}
	}
	return r
}

// allDropped returns an error if every span of a request was dropped. It is for protocols without partial
// success, where a request succeeds if any span was accepted.
func (o *Outcome) allDropped() error {
	if o.Spans > 0 || len(o.Dropped) == 0 {
		return nil
	}
	return badRequest("%s", o.Message())
}

// addCounts adds the counts in b to a and returns the result. It may modify a, but never b.
func addCounts(a, b map[string]int) map[string]int {
	if a == nil && len(b) > 0 {
		a = make(map[string]int, len(b))
	}
	for reason, n := range b {
		a[reason] += n
	}
	return a
}
