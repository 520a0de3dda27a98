// Package lenient has what the receivers share for values that senders spell in their own way.
// A receiver reads such a value if it has only one possible meaning. Otherwise it stores the
// span without the value and says so in a [Report].
package lenient

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// Report counts the fields of a request that could not be interpreted. The zero Report is empty.
type Report struct {
	Counts   map[string]int    // by reason
	examples map[string]string // the first of each reason
	// TooManyTags counts the spans that were left out for having them. Message does not mention these.
	TooManyTags int
}

// Add counts a field. The format describes it for the sender, and must bound what it quotes.
func (r *Report) Add(reason, format string, args ...any) {
	if r.Counts == nil {
		r.Counts, r.examples = map[string]int{}, map[string]string{}
	}
	if r.Counts[reason]++; r.Counts[reason] == 1 {
		r.examples[reason] = strings.ToValidUTF8(fmt.Sprintf(format, args...), "\uFFFD")
	}
}

// Example describes the first field that was counted for a reason.
func (r *Report) Example(reason string) string { return r.examples[reason] }

// Message is the report as a sentence for the sender, or empty.
func (r *Report) Message() string { return r.MessageAbout("spans") }

// MessageAbout is Message for a request that has stored something else than spans.
func (r *Report) MessageAbout(stored string) string {
	if len(r.Counts) == 0 {
		return ""
	}
	return stored + " stored, but " + r.Fields()
}

// Fields is the report without a word on what has become of the spans. The report must not be empty.
func (r *Report) Fields() string {
	var parts []string
	for _, reason := range slices.Sorted(maps.Keys(r.Counts)) {
		parts = append(parts, fmt.Sprintf("%d %s (%s)", r.Counts[reason], reason, r.examples[reason]))
	}
	return "fields not understood: " + strings.Join(parts, ", ")
}

// Fold returns a name in lower case without separators, so that its spellings compare equal.
func Fold(name string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune("_-. \t\r\n\u00a0", r) {
			return -1
		}
		return r
	}, strings.ToLower(name))
}

// The numbers are OTLP's. The SDKs' APIs number kinds and codes differently, but no SDK sends those.
var (
	kinds = map[string]ptrace.SpanKind{
		"": ptrace.SpanKindUnspecified, "unspecified": ptrace.SpanKindUnspecified, "unset": ptrace.SpanKindUnspecified,
		"internal": ptrace.SpanKindInternal, "server": ptrace.SpanKindServer, "client": ptrace.SpanKindClient,
		"producer": ptrace.SpanKindProducer, "consumer": ptrace.SpanKindConsumer,
	}
	codes = map[string]ptrace.StatusCode{
		"": ptrace.StatusCodeUnset, "unset": ptrace.StatusCodeUnset, "ok": ptrace.StatusCodeOk, "error": ptrace.StatusCodeError,
	}
)

// KindNamed reads the name of a span kind: server, SERVER, SPAN_KIND_SERVER or SpanKind.SERVER.
func KindNamed(text string) (kind ptrace.SpanKind, ok bool) {
	kind, ok = kinds[strings.TrimPrefix(Fold(text), "spankind")]
	return kind, ok
}

// Kind is [KindNamed] that reports an unknown name. It does not read numbers, because Zipkin
// and OTLP give them different meanings.
func (r *Report) Kind(text string) ptrace.SpanKind {
	kind, ok := KindNamed(text)
	if !ok {
		r.Add(reasons.UnknownKind, "kind %.40q: want server, client, producer, consumer or internal", text)
	}
	return kind
}

// Status reads a status code: 2, error, ERROR, STATUS_CODE_ERROR or StatusCode.ERROR. It reports
// any other text and returns unset for it.
func (r *Report) Status(text string) ptrace.StatusCode {
	if n, err := strconv.ParseUint(strings.TrimSpace(text), 10, 8); err == nil && n <= uint64(ptrace.StatusCodeError) {
		return ptrace.StatusCode(n)
	}
	code, ok := codes[strings.TrimPrefix(strings.TrimPrefix(strings.TrimPrefix(Fold(text), "span"), "status"), "code")]
	if !ok {
		r.Add(reasons.UnknownStatus, "status code %.40q: want 0 (unset), 1 (ok) or 2 (error)", text)
	}
	return code
}

// Check reports values of decoded spans that are stored as they came, but that queries will not
// find: kinds and codes outside OTLP's, missing starts and times in a wrong unit. unit is the protocol's unit of time.
func (r *Report) Check(td ptrace.Traces, unit string) {
	for _, rs := range td.ResourceSpans().All() {
		for _, ss := range rs.ScopeSpans().All() {
			for _, s := range ss.Spans().All() {
				r.CheckSpan(s.Kind(), s.Status().Code(), uint64(s.StartTimestamp()), uint64(s.EndTimestamp()), unit)
			}
		}
	}
}

// zeroTime is what a missing time becomes in Jaeger's protobuf.
var zeroTime = uint64(pcommon.NewTimestampFromTime(time.Time{}))

// CheckSpan is [Report.Check] for one span. Its times are nanoseconds since 1970.
func (r *Report) CheckSpan(kind ptrace.SpanKind, code ptrace.StatusCode, start, end uint64, unit string) {
	if kind < ptrace.SpanKindUnspecified || kind > ptrace.SpanKindConsumer {
		r.Add(reasons.UnknownKind, "kind %d: want 0 to 5", int32(kind))
	}
	if code < ptrace.StatusCodeUnset || code > ptrace.StatusCodeError {
		r.Add(reasons.UnknownStatus, "status code %d: want 0 (unset), 1 (ok) or 2 (error)", int32(code))
	}
	if start == 0 || start == zeroTime {
		r.Add(reasons.InvalidTime, "a span has no start: want %s since 1970", unit)
		return
	}
	for _, t := range [...]uint64{start, end} {
		// A present-day time in too coarse a unit falls between these bounds, in 1970 to 1973.
		if t >= 1e9 && t < 1e17 {
			r.Add(reasons.InvalidTime, "a span's time is %s: want %s since 1970", time.Unix(0, int64(t)).UTC().Format(time.RFC3339), unit)
			return
		}
	}
}
