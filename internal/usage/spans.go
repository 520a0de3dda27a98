package usage

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	"github.com/cespare/xxhash/v2"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// Limits of one profile. What exceeds them is counted as "other".
const (
	maxOrigins    = 4000
	maxAttributes = 1000
	maxCells      = 20_000
	maxSlots      = 16_000
	maxName       = 256 // bytes
)

const (
	// valueSample is how many bytes of an attribute's values are compressed to estimate its ratio.
	valueSample = 4 << 10
	// firstSlot is the finest resolution of time, in milliseconds.
	firstSlot = 5000
	// maxCached limits the resources and span names for which results are cached.
	maxCached = 2000
)

// scope is what an attribute belongs to.
type scope uint8

const (
	spanScope scope = iota
	resourceScope
	eventScope
	linkScope
	instrumentationScope
	// The following scopes have one unnamed attribute each, for what is not in an attribute.
	baseScope
	eventsScope
	linksScope
	statusScope
	deletedScope
	scopes
)

var (
	scopePrefixes = [...]string{"span.", "resource.", "event.", "link.", "instrumentation."}
	scopeLabels   = [scopes]label{baseScope: baseLabel, eventsScope: eventsLabel, linksScope: linksLabel, statusScope: statusLabel, deletedScope: deletedLabel}
)

// attribute is an attribute of the sample.
type attribute struct {
	scope  scope
	key    string
	label  label
	values []byte // the first distinct values
	naming bool   // operations may depend on it
}

// tally counts an attribute of an origin. A value is novel if the row group has not had it before: only
// those take much room.
type tally struct {
	spans, received         float64
	novel, novelBytes, seen float64
}

func (t *tally) add(o tally, times float64) {
	t.spans += o.spans * times
	t.received += o.received * times
	t.novel += o.novel * times
	t.novelBytes += o.novelBytes * times
	t.seen += o.seen * times
}

// occurrence is a value of an attribute, which takes size bytes in OTLP.
type occurrence struct {
	attribute int32
	size      int
	value     []byte
}

type cellKey struct{ origin, attribute int32 }

// slotKey has no padding, so that a map hashes it in one piece.
type slotKey struct{ origin, slot int64 }

// counter counts the bytes of sampled spans.
type counter struct {
	operations *derived.Rules
	storedAt   int64
	wild       bool // the current row group is out of window

	origins       []origin
	originOf      map[origin]int32
	attributes    []attribute
	byKey         [scopes]map[string]int32
	cells         map[cellKey]*tally
	slots         map[slotKey]amount
	slotWidth     int64
	times         interval
	spans         uint64
	resourceCount int

	pending        []occurrence    // of a span whose origin is not known yet
	values         [1 << 16]uint64 // hashes of recent values
	resources      map[uint64]origin
	operationNames map[string]label
	scratch        []byte
}

func newCounter(operations *derived.Rules, storedAt int64) *counter {
	c := &counter{operations: operations, storedAt: storedAt, originOf: map[origin]int32{}, cells: map[cellKey]*tally{}, slots: map[slotKey]amount{}, slotWidth: firstSlot,
		resources: map[uint64]origin{}, operationNames: map[string]label{}}
	for s := range scopes { // attribute s stands for all of scope s that has no attribute of its own
		c.byKey[s] = map[string]int32{}
		c.attributes = append(c.attributes, attribute{scope: s, label: cmp.Or(scopeLabels[s], otherLabel)})
	}
	return c
}

// eachField calls fn with each field of a message and its encoded size.
func eachField(b []byte, fn func(f trace.Field, size int)) {
	for i := 0; i < len(b); {
		f, next := trace.NextField(b, i)
		if next < 0 {
			return
		}
		fn(f, next-i)
		i = next
	}
}

func eachSpan(otlp []byte, fn func(span []byte)) {
	trace.EachOccurrence(otlp, 1, func(rs []byte) {
		trace.EachOccurrence(rs, 2, func(ss []byte) { trace.EachOccurrence(ss, 2, fn) })
	})
}

// lastField returns the data of a field, or nil.
func lastField(b []byte, num uint32) (data []byte) {
	trace.EachOccurrence(b, num, func(d []byte) { data = d })
	return data
}

// nameLabel shortens a name from a span.
func nameLabel(name string) label {
	if len(name) > maxName {
		name = name[:maxName] + "…"
	}
	return label{name: strings.ToValidUTF8(name, "\uFFFD")}
}

// addTrace counts the spans of one trace.
func (c *counter) addTrace(otlp []byte) {
	healthCheck, failed := classify(otlp)
	trace.EachOccurrence(otlp, 1, func(rs []byte) {
		resource := lastField(rs, 1)
		o, known := c.resource(rs, resource)
		o.healthCheck, o.failed = healthCheck, failed
		trace.EachOccurrence(rs, 2, func(ss []byte) {
			eachField(ss, func(f trace.Field, size int) {
				if f.Num != 2 {
					return
				}
				at := c.addSpan(o, f.Data, size)
				if !known { // requests repeat them once for many spans, and a block stores them once
					c.noteAttributes(resourceScope, resource, 1)
					c.noteAttributes(instrumentationScope, lastField(ss, 1), 3)
					c.addPending(at)
					known = true
				}
			})
		})
	})
}

// resource returns the service and namespace of a resource, and whether it has been counted.
func (c *counter) resource(rs, resource []byte) (o origin, known bool) {
	hash := xxhash.Sum64(resource)
	if o, known = c.resources[hash]; !known {
		o.service = nameLabel(trace.ServiceNameFromResource(rs))
		o.namespace = nameLabel(cmp.Or(trace.ResourceText(rs, semconv.K8sNamespace), trace.ResourceText(rs, semconv.ServiceNamespace)))
		if len(c.resources) == 5*maxCached {
			clear(c.resources)
		}
		c.resources[hash] = o
		c.resourceCount++
	}
	return o, known
}

// addSpan counts a span that takes size bytes, and returns its origin.
func (c *counter) addSpan(o origin, span []byte, size int) int32 {
	rest := size
	var start uint64
	c.scratch = c.scratch[:0]
	var pathKeys []string
	for i := 0; i < len(span); {
		f, next := trace.NextField(span, i)
		if next < 0 {
			break
		}
		field := span[i:next]
		i = next
		switch f.Num {
		case 5: // a block emits the name before the attributes
			pathKeys = derived.PathKeys(string(f.Data))
			c.scratch = append(c.scratch, field...)
			continue
		case 7:
			start = f.Val
			continue
		case 9:
			key, a := c.noteAttribute(spanScope, f.Data, len(field))
			if a.naming || a.label.summary && operationKeys()[string(key)] || pathKeys != nil && slices.Contains(pathKeys, string(key)) {
				c.scratch = append(c.scratch, field...)
			}
		case 11:
			c.note(eventsScope, lastField(f.Data, 2), len(field)-c.noteAttributes(eventScope, f.Data, 3))
		case 13:
			c.note(linksScope, f.Data[:min(len(f.Data), 28)], len(field)-c.noteAttributes(linkScope, f.Data, 4))
		case 3:
			c.note(statusScope, f.Data, len(field))
		case 15:
			message := lastField(f.Data, 2)
			if len(message) == 0 {
				continue
			}
			c.note(statusScope, message, len(field))
		default:
			continue
		}
		rest -= len(field)
	}
	o.operation = c.operationOf(c.scratch)
	at := c.origin(o)
	c.addPending(at)
	c.tally(at, int32(baseScope)).add(tally{spans: 1, received: float64(rest)}, 1)
	c.addTime(at, start, amount{spans: 1, received: float64(size)})
	c.spans++
	return at
}

func (c *counter) addPending(origin int32) {
	for i := range c.pending {
		c.addValue(origin, &c.pending[i])
	}
	c.pending = c.pending[:0]
}

// addDeleted counts bytes of a trace that a tombstone hides: all of it, or some attributes.
func (c *counter) addDeleted(otlp []byte, bytes int, whole bool) {
	var spans, spanBytes float64
	var start uint64
	eachSpan(otlp, func(span []byte) {
		spans, spanBytes = spans+1, spanBytes+float64(len(span))
		eachField(span, func(f trace.Field, _ int) {
			if f.Num == 7 {
				start = f.Val
			}
		})
	})
	a := amount{received: min(float64(bytes), spanBytes)}
	if whole {
		a.spans = spans
		c.spans += uint64(spans)
	}
	at := c.origin(summaryOrigin(deletedLabel))
	t := c.tally(at, int32(deletedScope))
	t.spans, t.received = t.spans+a.spans, t.received+a.received
	c.addTime(at, start, a)
}

func (c *counter) origin(o origin) int32 {
	at, ok := c.originOf[o]
	if !ok && len(c.origins) >= maxOrigins*3/4 && !o.operation.summary { // leaves room for further services
		o.operation = otherLabel
		at, ok = c.originOf[o]
	}
	if !ok && len(c.origins) >= maxOrigins && !o.service.summary {
		o = summaryOrigin(otherLabel)
		at, ok = c.originOf[o]
	}
	if !ok {
		at = int32(len(c.origins))
		c.origins, c.originOf[o] = append(c.origins, o), at
	}
	return at
}

var operationKeys = sync.OnceValue(func() map[string]bool {
	keys := map[string]bool{}
	for _, f := range derived.OperationFields() {
		if f.Key != "" {
			keys[f.Key] = true
		}
	}
	return keys
})

// operationOf returns the operation that the other pages show for a span, given the fields that it depends on. It
// decodes equal ones only once.
func (c *counter) operationOf(fields []byte) label {
	l, ok := c.operationNames[string(fields)]
	if ok {
		return l
	}
	l = nameLabel(string(lastField(fields, 5)))
	if td, err := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(wrap(1, wrap(2, wrap(2, fields)))); err == nil {
		l = nameLabel(derived.SpanOperation(c.operations, td.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0)))
	}
	if len(c.operationNames) == maxCached {
		clear(c.operationNames)
	}
	if len(fields) <= 2*maxName {
		c.operationNames[string(fields)] = l
	}
	return l
}

func wrap(num protowire.Number, message []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, num, protowire.BytesType), message)
}

// note makes a value of a scope's unnamed attribute pending.
func (c *counter) note(s scope, value []byte, size int) {
	c.pending = append(c.pending, occurrence{int32(s), size, value})
}

// noteAttributes makes the attributes in a field of a message pending, and returns their size.
func (c *counter) noteAttributes(s scope, message []byte, num uint32) (bytes int) {
	eachField(message, func(f trace.Field, size int) {
		if f.Num == num {
			c.noteAttribute(s, f.Data, size)
			bytes += size
		}
	})
	return bytes
}

// splitAttribute returns the fields of a KeyValue.
func splitAttribute(b []byte) (key, value []byte) {
	const keyTag = 1<<3 | 2
	const valueTag = 2<<3 | 2
	if len(b) > 2 && len(b) < 0x80 && b[0] == keyTag { // nearly all: the two fields in order, with lengths of one byte
		if end := 2 + int(b[1]); end+2 <= len(b) && b[end] == valueTag && end+2+int(b[end+1]) == len(b) {
			return b[2:end], b[end+2:]
		}
	}
	return lastField(b, 1), lastField(b, 2)
}

func (c *counter) noteAttribute(s scope, keyValue []byte, size int) (key []byte, a *attribute) {
	key, value := splitAttribute(keyValue)
	at, ok := c.byKey[s][string(key)]
	if !ok {
		if at = int32(s); len(c.attributes) < maxAttributes && len(key) <= maxName {
			at = int32(len(c.attributes))
			c.attributes = append(c.attributes, attribute{scope: s, key: string(key), label: label{name: scopePrefixes[s] + nameLabel(string(key)).name},
				naming: operationKeys()[string(key)]})
			c.byKey[s][string(key)] = at
		}
	}
	if len(value) > 0 {
		if f, next := trace.NextField(value, 0); next > 0 && f.Data != nil {
			value = f.Data
		}
	}
	c.pending = append(c.pending, occurrence{at, size, value})
	return key, &c.attributes[at]
}

func (c *counter) addValue(origin int32, o *occurrence) {
	at := o.attribute
	value := o.value
	t := c.tally(origin, at)
	t.spans++
	t.received += float64(o.size)
	hash := xxhash.Sum64(value) ^ uint64(at)*0x9e3779b97f4a7c15
	if slot := &c.values[hash>>48]; *slot == hash {
		t.seen++
	} else {
		*slot = hash
		t.novel, t.novelBytes = t.novel+1, t.novelBytes+float64(len(value))
		a := &c.attributes[at]
		a.values = append(a.values, value[:min(len(value), valueSample-len(a.values))]...)
	}
}

func (c *counter) tally(origin, at int32) *tally {
	t := c.cells[cellKey{origin, at}]
	if t == nil && len(c.cells) >= maxCells {
		at = int32(c.attributes[at].scope)
		t = c.cells[cellKey{origin, at}]
	}
	if t == nil {
		t = new(tally)
		c.cells[cellKey{origin, at}] = t
	}
	return t
}

// addTime counts spans by their start. It halves the resolution when there are too many slots.
func (c *counter) addTime(origin int32, start uint64, a amount) {
	at := millis(start)
	if c.wild {
		at = c.storedAt
	}
	if len(c.slots) == 0 {
		c.times = interval{at, at + 1}
	}
	c.times = interval{min(c.times.from, at), max(c.times.to, at+1)}
	k := slotKey{int64(origin), at / c.slotWidth}
	sum := c.slots[k]
	sum.add(a)
	c.slots[k] = sum
	for len(c.slots) > maxSlots {
		wider := make(map[slotKey]amount, len(c.slots))
		for k, a := range c.slots {
			k.slot /= 2
			a.add(wider[k])
			wider[k] = a
		}
		c.slots, c.slotWidth = wider, 2*c.slotWidth
	}
}
