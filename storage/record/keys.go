package record

import (
	"bytes"
	"slices"

	"github.com/clewtrace/clew/internal/protofield"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// Prefixes of keys in the event that shows a record.
const (
	// sentPrefix comes before the key of a record's own attribute that a client would take for one of Clew's. Only
	// lookups add it, so that the rules for dropping and redacting see the key that was sent.
	sentPrefix = "log.attribute."
	// originPrefix comes before the keys of originKeys.
	originPrefix = semconv.LogKind + ".resource."
)

// templateKey holds the body as it was sent, if the event shows it with values.
const templateKey = semconv.LogKind + ".template"

// lineKey holds the body as it was sent, if the event shows only its message.
const lineKey = semconv.LogKind + ".line"

// originKeys are the attributes of a resource that say where a record was written.
var originKeys = []string{semconv.HostName, semconv.K8sPod, "service.instance.id"}

// appendShown appends the fields of the record's event, with a readable body, and with sentPrefix where it is needed.
func (r *Record) appendShown(b []byte) []byte {
	var s sent
	kind := s.readStored(r)
	sentText := textOf(s.body)
	text := sentText
	var sentLine []byte
	var isTemplate bool
	if message := s.message(); len(message) > 0 {
		text = message
		sentLine = s.body
	} else if kind != Message && !slices.Contains(formattingLanguages, string(r.source.language)) {
		text, isTemplate = s.filled(sentText)
	}
	if len(text) > 0 {
		s.body = appendField(nil, valueString, text)
	}
	b = appendFields(b, &s, kind, r.Time)
	for _, kv := range s.attributes {
		if key := field(kv, 1); r.reserves(key) {
			b = appendAttribute(b, sentPrefix+string(key), field(kv, 2))
		} else {
			b = appendField(b, eventAttributes, kv)
		}
	}
	if isTemplate {
		b = appendText(b, templateKey, sentText)
	}
	if len(sentLine) > 0 {
		b = appendAttribute(b, lineKey, sentLine)
	}
	return protofield.AppendNumber(b, eventDropped, s.dropped)
}

// reserves reports whether a key has a meaning in the event that shows the record.
func (r *Record) reserves(key []byte) bool {
	switch string(key) {
	case semconv.LogSeverity, semconv.LogSeverityText, semconv.LogBody, semconv.LogKind:
		return true
	case "event": // the event's name in Jaeger's API
		return true
	case semconv.LogScope:
		return r.Scope != ""
	case semconv.LogCopiedFrom:
		return false
	}
	return bytes.HasPrefix(key, []byte(semconv.LogKind+"."))
}

// source is what the records of a resource need of it.
type source struct {
	resource []byte // as trace.Identity takes it
	origin   []byte // the originKeys, as attributes of an event
	language []byte
	service  string // empty if the resource names none
	// These are set if service is empty. unnamed is what stands for the name, such as unknown_service:node.
	pod     pod
	unnamed string
}

// pod identifies a pod of Kubernetes. Its name may be empty.
type pod struct{ namespace, name string }

func podOf(of *trace.Resource) pod {
	return pod{trace.ResourceText(of.Raw, semconv.K8sNamespace), trace.ResourceText(of.Raw, semconv.K8sPod)}
}

func sourceOf(of *trace.Resource) (s source) {
	for key, value := range pairs(field(of.Raw, 1), 1) {
		if slices.Contains(originKeys, string(key)) {
			s.origin = appendAttribute(s.origin, originPrefix+string(key), value)
		}
	}
	s.resource = of.Raw
	s.language = languageOf(of.Raw)
	if trace.IsUnnamed(of.Service) {
		s.pod = podOf(of)
		s.unnamed = of.Service
	} else {
		s.service = of.Service
	}
	return s
}

// languageOf returns the telemetry.sdk.language of a ResourceLogs or a ResourceSpans.
func languageOf(envelope []byte) []byte {
	return textOf(valueIn(field(envelope, 1), 1, "telemetry.sdk.language"))
}
