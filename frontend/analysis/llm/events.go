package llm

import (
	"strings"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/record"
	"github.com/clewtrace/clew/storage/semconv"
)

// speaksFor reports whether an event may have the messages of its span. Of log records, only the messages that were
// written in that span do.
func speaksFor(event ptrace.SpanEvent) bool {
	_, isRecord := event.Attributes().Get(semconv.LogKind)
	_, isStray := event.Attributes().Get(semconv.LogSpanID)
	return !isRecord || record.NamesMessage(nameOf(event)) && !isStray
}

// nameOf returns the name of an event. The record of a call that has failed is shown as an exception, with its own
// name in an attribute.
func nameOf(event ptrace.SpanEvent) string {
	name, ok := event.Attributes().Get(semconv.EventName)
	if ok && event.Name() == string(record.Exception) {
		return name.Str()
	}
	return event.Name()
}

// factsOf returns the maps of an event in which facts may be: its attributes, and a structured body.
func factsOf(event ptrace.SpanEvent) []pcommon.Map {
	if !speaksFor(event) {
		return nil
	}
	body, ok := event.Attributes().Get(semconv.LogBody)
	if ok && body.Type() == pcommon.ValueTypeMap && roleOf(event) == "" {
		return []pcommon.Map{event.Attributes(), body.Map()}
	}
	return []pcommon.Map{event.Attributes()}
}

// roleOf returns the role of an event that is one message, or "". Python's instrumentations put whichever role the
// request has into the name, as in gen_ai.developer.message.
func roleOf(event ptrace.SpanEvent) string {
	if role, ok := dialect.MessageEvents[nameOf(event)]; ok {
		return role
	}
	rest, isOfModel := strings.CutPrefix(nameOf(event), "gen_ai.")
	role, isMessage := strings.CutSuffix(rest, ".message")
	if !isOfModel || !isMessage {
		return ""
	}
	return role
}

// bodyOf returns the message in an event. The body of a record is structured, JSON or the text itself.
func bodyOf(event ptrace.SpanEvent) any {
	attributes := event.Attributes().AsRaw()
	if inner, ok := decoded(attributes[dialect.EventContent]).(object); ok {
		return inner
	}
	body := attributes[semconv.LogBody]
	inner, isObject := decoded(body).(object)
	switch {
	case isObject && (isMessage(inner) || len(inner) == 0 || first(inner, "id", "index") != nil):
		return inner
	case body == nil || first(attributes, "content", "tool_calls") != nil:
		return attributes
	}
	return textOf(body)
}

// eventMessages returns the messages of the events that are one message each. An SDK may copy records to their span,
// with or without the body, so those of the span count only if no record has any.
func eventMessages(s ptrace.Span) (input, output []*Message) {
	type exchange struct{ input, output []*Message }
	var own, logged exchange
	for _, event := range s.Events().All() {
		role := roleOf(event)
		if role == "" || !speaksFor(event) {
			continue
		}
		to := &own
		if _, isRecord := event.Attributes().Get(semconv.LogKind); isRecord {
			to = &logged
		}
		switch m := readMessage(bodyOf(event), role); {
		case m == nil:
		case nameOf(event) == dialect.OutputEvent:
			to.output = append(to.output, m)
		default:
			to.input = append(to.input, m)
		}
	}
	return orElse(logged.input, own.input), orElse(logged.output, own.output)
}

func orElse(messages, others []*Message) []*Message {
	if len(messages) > 0 {
		return messages
	}
	return others
}
