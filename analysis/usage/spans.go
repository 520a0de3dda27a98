package usage

import (
	"cmp"
	"context"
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
}

// tally counts an attribute of an origin. A value is novel if the row group has not had it before: only
// those take much room.
type tally struct {
	spans, received         float64
	novel, novelBytes, seen float64
}

type cellKey struct{ origin, attribute int32 }

// slotKey has no padding, so that a map hashes it in one piece.
type slotKey struct{ origin, slot int64 }

// counter counts the bytes of sampled spans.
type counter struct {
	operations *derived.Rules
	storedAt   int64
	wild       bool // the current row group is out of window

	origins    []origin
	originOf   map[origin]int32
	attributes []attribute
	byKey      [scopes]map[string]int32
	cells      map[cellKey]*tally
	slots      map[slotKey]amount
	slotWidth  int64
	times      interval
	spans      uint64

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

func (c *counter) beginRowGroup(wild bool) {
	c.wild = wild
	clear(c.values[:])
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
					c.addAttributes(at, resourceScope, resource, 1)
					c.addAttributes(at, instrumentationScope, lastField(ss, 1), 3)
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
	}
	return o, known
}

// addSpan counts a span that takes size bytes, and returns its origin.
func (c *counter) addSpan(o origin, span []byte, size int) int32 {
	o.operation = c.operationOf(span)
	at, rest, start := c.origin(o), size, uint64(0)
	eachField(span, func(f trace.Field, size int) {
		switch f.Num {
		case 7:
			start = f.Val
			return
		case 9:
			c.addAttribute(at, spanScope, f.Data, size)
		case 11:
			c.addValue(at, int32(eventsScope), lastField(f.Data, 2), size-c.addAttributes(at, eventScope, f.Data, 3))
		case 13:
			c.addValue(at, int32(linksScope), f.Data[:min(len(f.Data), 28)], size-c.addAttributes(at, linkScope, f.Data, 4))
		case 3:
			c.addValue(at, int32(statusScope), f.Data, size)
		case 15:
			message := lastField(f.Data, 2)
			if len(message) == 0 {
				return
			}
			c.addValue(at, int32(statusScope), message, size)
		default:
			return
		}
		rest -= size
	})
	t := c.tally(at, int32(baseScope))
	t.spans, t.received = t.spans+1, t.received+float64(rest)
	c.addTime(at, start, amount{spans: 1, received: float64(size)})
	c.spans++
	return at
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
	for _, f := range derived.OperationFields(context.Background()) {
		if f.Key != "" {
			keys[f.Key] = true
		}
	}
	return keys
})

// operationOf returns the operation that the other pages show for a span. It decodes only the fields that
// the operation depends on, and only once for equal ones.
func (c *counter) operationOf(span []byte) label {
	keys, fields, i := operationKeys(), c.scratch[:0], 0
	pathKeys := derived.PathKeys(string(lastField(span, 5)))
	isRead := func(key []byte) bool { return keys[string(key)] || slices.Contains(pathKeys, string(key)) }
	eachField(span, func(f trace.Field, size int) {
		if f.Num == 5 || f.Num == 9 && isRead(lastField(f.Data, 1)) {
			fields = append(fields, span[i:i+size]...)
		}
		i += size
	})
	c.scratch = fields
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

// addAttributes counts the attributes in a field of a message, and returns their size.
func (c *counter) addAttributes(origin int32, s scope, message []byte, num uint32) (bytes int) {
	eachField(message, func(f trace.Field, size int) {
		if f.Num == num {
			c.addAttribute(origin, s, f.Data, size)
			bytes += size
		}
	})
	return bytes
}

func (c *counter) addAttribute(origin int32, s scope, keyValue []byte, size int) {
	key := lastField(keyValue, 1)
	at, ok := c.byKey[s][string(key)]
	if !ok {
		if at = int32(s); len(c.attributes) < maxAttributes && len(key) <= maxName {
			at = int32(len(c.attributes))
			c.attributes = append(c.attributes, attribute{scope: s, key: string(key), label: label{name: scopePrefixes[s] + nameLabel(string(key)).name}})
			c.byKey[s][string(key)] = at
		}
	}
	value := lastField(keyValue, 2)
	if len(value) > 0 {
		if f, next := trace.NextField(value, 0); next > 0 && f.Data != nil {
			value = f.Data
		}
	}
	c.addValue(origin, at, value, size)
}

func (c *counter) addValue(origin, at int32, value []byte, size int) {
	t := c.tally(origin, at)
	t.spans, t.received = t.spans+1, t.received+float64(size)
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
