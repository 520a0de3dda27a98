package record

import (
	"bytes"
	"slices"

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

// fieldKeys are the attributes that hold the fields of a record, in the order in which appendEvent writes them.
var fieldKeys = []string{semconv.LogSeverity, semconv.LogSeverityText, semconv.LogBody}

// originKeys are the attributes of a resource that say where a record was written.
var originKeys = []string{semconv.HostName, semconv.K8sPod, "service.instance.id"}

// appendStored appends the fields of the record's event, with sentPrefix where it is needed.
func (r *Record) appendStored(b []byte) []byte {
	toCome := fieldKeys
	for i := 0; i < len(r.Event); {
		f, next := trace.NextField(r.Event, i)
		if next < 0 {
			break
		}
		whole := r.Event[i:next]
		i = next
		key := field(f.Data, 1)
		if f.Num != eventAttributes || string(key) == semconv.EventName {
			b = append(b, whole...)
			continue
		}
		at := slices.Index(toCome, string(key))
		if at >= 0 {
			toCome = toCome[at+1:]
		} else {
			toCome = nil // the record's own attributes have begun
		}
		if at < 0 && r.reserves(key) {
			b = appendAttribute(b, sentPrefix+string(key), field(f.Data, 2))
		} else {
			b = append(b, whole...)
		}
	}
	return b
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
	}
	return bytes.HasPrefix(key, []byte(semconv.LogKind+"."))
}

// originOf returns the originKeys of a resource as attributes of an event.
func originOf(of *trace.Resource) (origin []byte) {
	resource := field(of.Raw, 1)
	for i := 0; i < len(resource); {
		f, next := trace.NextField(resource, i)
		if next < 0 {
			break
		}
		key := field(f.Data, 1)
		if f.Num == 1 && slices.Contains(originKeys, string(key)) {
			origin = appendAttribute(origin, originPrefix+string(key), field(f.Data, 2))
		}
		i = next
	}
	return origin
}
