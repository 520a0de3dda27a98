package export

import (
	"encoding/hex"
	"strconv"

	"github.com/clewtrace/clew/querier/offline"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/trace"
)

// The tables have the columns of the views in package sqlviews, so that the same queries work on both. Only
// the last two columns of spans are not in the view.
var (
	spansTable = &table{"spans", []column{
		{name: "trace_id"}, {name: "span_id"}, {name: "parent_span_id", nullIfEmpty: true},
		{name: "start_time", typ: timestamp}, {name: "duration_ns", typ: integer},
		{name: "service", typ: repeated}, {name: "name", typ: repeated}, {name: "kind", typ: repeated},
		{name: "status", typ: repeated}, {name: "status_message", typ: repeated, nullIfEmpty: true},
		{name: "attributes", json: true}, {name: "resource", typ: repeated, json: true},
		{name: "scope_name", typ: repeated, nullIfEmpty: true}, {name: "scope_version", typ: repeated, nullIfEmpty: true},
		{name: "scope_attributes", typ: repeated, json: true},
		{name: "weight", typ: double}, {name: "retention_weight", typ: integer},
		{name: "start_unix_nano", typ: integer}, {name: "trace_state", nullIfEmpty: true},
	}}
	eventsTable = &table{"events", []column{
		{name: "trace_id"}, {name: "span_id"}, {name: "start_time", typ: timestamp},
		{name: "service", typ: repeated}, {name: "span_name", typ: repeated}, {name: "weight", typ: double},
		{name: "event_time", typ: timestamp}, {name: "offset_ns", typ: integer}, {name: "name", typ: repeated},
		{name: "attributes", json: true},
	}}
	linksTable = &table{"links", []column{
		{name: "trace_id"}, {name: "span_id"}, {name: "start_time", typ: timestamp},
		{name: "service", typ: repeated}, {name: "span_name", typ: repeated}, {name: "weight", typ: double},
		{name: "linked_trace_id", nullIfEmpty: true}, {name: "linked_span_id", nullIfEmpty: true}, {name: "trace_state", nullIfEmpty: true},
		{name: "attributes", json: true},
	}}
)

// The numbers of the fields in OTLP's messages.
const (
	spanTraceID, spanID, spanTraceState, spanParent, spanName, spanKind = 1, 2, 3, 4, 5, 6
	spanStart, spanEnd, spanAttributes, spanEvents, spanLinks           = 7, 8, 9, 11, 13
	spanStatus, statusMessage, statusCode                               = 15, 2, 3
	eventTime, eventName, eventAttributes                               = 1, 2, 3
	linkTraceID, linkSpanID, linkTraceState, linkAttributes             = 1, 2, 3, 4
	scopeName, scopeVersion, scopeAttributes, resourceAttributes        = 1, 2, 3, 1
	// inner is the Resource of ResourceSpans, the InstrumentationScope of ScopeSpans, and a pair of a KeyValueList.
	inner, anyValueMap = 1, 6
)

// The names that TraceQL has for kinds and statuses.
var (
	kinds    = []string{"unspecified", "internal", "server", "client", "producer", "consumer"}
	statuses = []string{"unset", "ok", "error"}
)

// tables writes spans as the rows of the three tables.
type tables struct {
	partitions
	resources map[string]resource
	scopes    map[string]scope
	cached    int // bytes in resources and scopes
	hasRows   map[*table]bool
	lastHour  int64
	// Buffers whose contents are valid until they are used again.
	pairs, value, out []byte
}

type resource struct{ service, attributes []byte }

type scope struct{ name, version, attributes []byte }

// maxCached limits the bytes of the resources and scopes whose columns are cached.
const maxCached = 4 << 20

func newTables(dir string, bufferBytes int) *tables {
	return &tables{dir: dir, limit: bufferBytes, buffers: map[partition]*rowGroup{},
		resources: map[string]resource{}, scopes: map[string]scope{}, hasRows: map[*table]bool{}}
}

func (t *tables) add(s *offline.Span) (err error) {
	if t.cached > maxCached {
		t.resources, t.scopes, t.cached = map[string]resource{}, map[string]scope{}, 0
	}
	f, res, sc := fieldsOf(s.Raw), t.resourceOf(s.Resource), t.scopeOf(s.Scope)
	start := f[spanStart].Val
	micros := int64(start / 1000)
	t.lastHour = micros / 3_600_000_000
	row := func(to *table, fill func(*rowGroup)) {
		if t.hasRows[to] = true; err == nil {
			err = t.partitions.add(partition{to, t.lastHour}, fill)
		}
	}
	row(spansTable, func(g *rowGroup) {
		status := fieldsOf(f[spanStatus].Data)
		g.text(t.hex(f[spanTraceID])).text(t.hex(f[spanID])).text(t.hex(parentOf(s.Raw, f[spanTraceID], f[spanParent]))).integer(micros).integer(trace.Duration(start, f[spanEnd].Val))
		g.text(res.service).text(t.valid(f[spanName])).text(t.enum(kinds, f[spanKind])).text(t.enum(statuses, status[statusCode])).text(t.valid(status[statusMessage]))
		g.text(t.attributes(s.Raw, spanAttributes)).text(res.attributes).text(sc.name).text(sc.version).text(sc.attributes)
		g.double(s.Weight).integer(int64(s.RetentionWeight)).integer(int64(start)).text(t.valid(f[spanTraceState]))
	})
	ofSpan := func(g *rowGroup) *rowGroup {
		return g.text(t.hex(f[spanTraceID])).text(t.hex(f[spanID])).integer(micros).text(res.service).text(t.valid(f[spanName])).double(s.Weight)
	}
	trace.EachOccurrence(s.Raw, spanEvents, func(event []byte) {
		row(eventsTable, func(g *rowGroup) {
			e := fieldsOf(event)
			offset := int64(e[eventTime].Val - start)
			ofSpan(g).integer(micros + offset/1000).integer(offset).text(t.valid(e[eventName])).text(t.attributes(event, eventAttributes))
		})
	})
	trace.EachOccurrence(s.Raw, spanLinks, func(link []byte) {
		row(linksTable, func(g *rowGroup) {
			l := fieldsOf(link)
			ofSpan(g).text(t.hex(l[linkTraceID])).text(t.hex(l[linkSpanID])).text(t.valid(l[linkTraceState])).text(t.attributes(link, linkAttributes))
		})
	})
	return err
}

// parentOf returns the parent ID of a span, given its fields trace_id and parent_span_id.
func parentOf(span []byte, traceID, parent trace.Field) trace.Field {
	var named trace.SpanID
	if copy(named[:], parent.Data); !named.IsZero() {
		return parent
	}
	own, _ := trace.IDFromBytes(traceID.Data)
	if linked := trace.LinkedParent(own, span); !linked.IsZero() {
		return trace.Field{Data: linked[:]}
	}
	return parent
}

// finish gives a table without rows an empty file, because engines refuse a table without files.
func (t *tables) finish() error {
	for _, to := range []*table{spansTable, eventsTable, linksTable} {
		if !t.hasRows[to] {
			if _, err := t.fileOf(partition{to, t.lastHour}); err != nil {
				return err
			}
		}
	}
	return t.partitions.finish()
}

func (t *tables) resourceOf(raw []byte) resource {
	r, ok := t.resources[string(raw)]
	if !ok {
		r.service = block.AppendValidText(nil, []byte(trace.ServiceNameFromResource(raw)))
		r.attributes = append(r.attributes, t.attributes(innerOf(raw), resourceAttributes)...)
		t.resources[string(raw)], t.cached = r, t.cached+len(raw)+len(r.attributes)
	}
	return r
}

func (t *tables) scopeOf(raw []byte) scope {
	s, ok := t.scopes[string(raw)]
	if !ok {
		message := innerOf(raw)
		f := fieldsOf(message)
		s.name, s.version = block.AppendValidText(nil, f[scopeName].Data), block.AppendValidText(nil, f[scopeVersion].Data)
		s.attributes = append(s.attributes, t.attributes(message, scopeAttributes)...)
		t.scopes[string(raw)], t.cached = s, t.cached+2*len(raw)+len(s.attributes)
	}
	return s
}

// innerOf returns the resource or the scope. Protobuf allows it to be sent in several parts.
func innerOf(raw []byte) (message []byte) {
	trace.EachOccurrence(raw, inner, func(part []byte) { message = append(message, part...) })
	return message
}

// fieldsOf returns the fields of a message by their numbers. Of a repeated field it has the last value.
func fieldsOf(message []byte) (fields [spanStatus + 1]trace.Field) {
	for i := 0; i < len(message); {
		f, next := trace.NextField(message, i)
		if i = next; next < 0 {
			break
		}
		if f.Num < uint32(len(fields)) {
			fields[f.Num] = f
		}
	}
	return fields
}

// attributes returns a field with attributes as a JSON object, encoded as in blocks.
func (t *tables) attributes(message []byte, field uint32) []byte {
	t.pairs = t.pairs[:0]
	trace.EachOccurrence(message, field, func(pair []byte) { t.pairs = offline.AppendField(t.pairs, inner, pair) })
	t.value = offline.AppendField(t.value[:0], anyValueMap, t.pairs)
	t.out = block.AppendJSONValue(t.out[:0], t.value)
	return t.out
}

func (t *tables) hex(f trace.Field) []byte {
	t.out = hex.AppendEncode(t.out[:0], f.Data)
	return t.out
}

func (t *tables) valid(f trace.Field) []byte {
	t.out = block.AppendValidText(t.out[:0], f.Data)
	return t.out
}

// enum returns the name of a value, or its number if OTLP does not define it.
func (t *tables) enum(names []string, f trace.Field) []byte {
	if n := int32(f.Val); n >= 0 && int(n) < len(names) {
		t.out = append(t.out[:0], names[n]...)
	} else {
		t.out = strconv.AppendInt(t.out[:0], int64(n), 10)
	}
	return t.out
}
