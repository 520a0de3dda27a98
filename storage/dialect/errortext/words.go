// Package errortext knows how libraries write about an error: where they put its words if they record no exception, and
// which frames of a stack trace are theirs. Unlike the rows of package dialect, it decides no outcome. If it changes after a
// release, raise errorkind.Grouping.
package errortext

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage/dialect"
)

// A Tag is a span attribute in which some library has the message or the type of an error.
type Tag struct {
	Key string
	// Shown is as in dialect.Dialect.
	Shown string

	isType bool
	// isGeneric is as in Words.
	isGeneric bool
	// read, if not nil, returns the words of a value.
	read func(string) string
}

// Tags has the most telling attributes first.
var Tags = [...]Tag{
	{Key: dialect.ProxyFlags, Shown: "envoy-sidecars-only", read: dialect.ProxyReason, isGeneric: true},
	{Key: "grpc.message", Shown: "envoy-sidecars-only", read: unescaped},
	{Key: "error.reason", Shown: "https://github.com/envoyproxy/envoy/blob/main/source/common/tracing/common_values.h", isGeneric: true},
	{Key: "error.message", Shown: "https://opentelemetry.io/docs/specs/semconv/registry/attributes/error/"},
	{Key: "error.msg", Shown: "https://github.com/DataDog/dd-trace-java/blob/v1.0.0/dd-trace-api/src/main/java/datadog/trace/api/DDTags.java"},
	{Key: "echo.error", Shown: "echo-chi"},
	{Key: "celery.retry.reason", Shown: "celery"},
	{Key: "gin.errors", Shown: "https://github.com/open-telemetry/opentelemetry-go-contrib/tree/v1.24.0/instrumentation/github.com/gin-gonic"},
	{Key: "error", Shown: "https://github.com/openzipkin/zipkin-api/blob/master/thrift/zipkinCore.thrift"},
	{Key: "exception", Shown: "spring-boot3-micrometer-otlp", isType: true},
}

// Keys returns the keys of Tags.
func Keys() (keys []string) {
	for i := range Tags {
		keys = append(keys, Tags[i].Key)
	}
	return keys
}

// placeholders are what libraries send instead of words: Envoy and OpenTracing a Boolean, and Micrometer "none".
var placeholders = []string{"", "true", "false", "none", "null", "-"}

// IsPlaceholder reports whether the type or the message of an error says that there is none.
func IsPlaceholder(text string) bool {
	text = strings.TrimSpace(text)
	return slices.ContainsFunc(placeholders, func(p string) bool { return strings.EqualFold(p, text) })
}

// unescaped reads the header grpc-message.
func unescaped(sent string) string {
	text, err := url.PathUnescape(sent)
	if err != nil {
		return sent
	}
	return text
}

// Rust's tracing makes an event of each log line, and names it by its text. See the recording axum-plain.
const (
	// LevelKey is the attribute of such an event that has its level.
	LevelKey = "level"
	// SummaryKey is where tower-http describes a failed response, in an event that has always the same name.
	SummaryKey  = "classification"
	summaryName = "response failed"
)

// ReasonKey is the attribute of an event in which BullMQ has the message of a failed run. See the recording bullmq-5.
const ReasonKey = "bullmq.job.failed.reason"

// Span has what a span may say about its failure outside of exceptions and its status.
type Span struct {
	// Tags has the values of the variable Tags that are texts.
	Tags [len(Tags)]string
	// Reason is the last text of ReasonKey among its events.
	Reason string
	// line and summary are set by SetEvents.
	line, summary string
}

// SetEvents takes the names of all events, and the texts of those that have LevelKey and SummaryKey. Levels count only
// if all events have one, because a search result does not show which do.
func (s *Span) SetEvents(names, levels, summaries []string) {
	if len(levels) != len(names) {
		return
	}
	for i, name := range names {
		switch {
		case !strings.EqualFold(levels[i], "error"):
		case name != summaryName:
			s.line = name // the span went on after the earlier ones
		case len(summaries) > 0:
			s.summary = summaries[len(summaries)-1]
		}
	}
}

// Words is the message or the type of an error.
type Words struct {
	Text string
	// Field is the TraceQL field that has Sent, from which Text was read.
	Field, Sent string
	// IsGeneric is set if many unrelated errors have the same words.
	IsGeneric bool
}

// StatusField is Words.Field for the status message.
const StatusField = "statusMessage"

// Message returns the message of the span's error, given that of its status. Its Text is empty if there is none.
func (s *Span) Message(status string) Words {
	if status != "" {
		return Words{Text: status, Field: StatusField, Sent: status}
	}
	tagged := s.tagged(false)
	switch {
	case tagged.Text != "":
		return tagged
	case s.Reason != "":
		return Words{Text: s.Reason, Field: "event." + ReasonKey, Sent: s.Reason}
	case s.line != "":
		return Words{Text: s.line, Field: "event:name", Sent: s.line}
	case s.summary != "":
		return Words{Text: s.summary, Field: "event." + SummaryKey, Sent: s.summary, IsGeneric: true}
	}
	return Words{}
}

// Type returns the type of the span's error, if a tag has it.
func (s *Span) Type() Words { return s.tagged(true) }

// Sentence returns the type and the message in one text, or "".
func (s *Span) Sentence() string {
	typ := s.Type().Text
	message := s.Message("").Text
	if typ == "" || message == "" || message == typ {
		return cmp.Or(message, typ)
	}
	return typ + ": " + message
}

func (s *Span) tagged(isType bool) Words {
	for i := range Tags {
		tag := &Tags[i]
		text := s.Tags[i]
		if text == "" || tag.isType != isType || IsPlaceholder(text) || isNumber(text) {
			continue
		}
		if tag.read != nil {
			text = tag.read(text)
		}
		if text != "" {
			return Words{text, "span." + tag.Key, s.Tags[i], tag.isGeneric}
		}
	}
	return Words{}
}

// isNumber finds the status code that Brave sends if it has no message.
func isNumber(text string) bool {
	_, err := strconv.Atoi(text)
	return err == nil
}
