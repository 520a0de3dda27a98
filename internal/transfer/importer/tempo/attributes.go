package tempo

import (
	"cmp"
	"fmt"
	"math"

	"github.com/apache/arrow-go/v18/parquet"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// The fields of OTLP's KeyValue and AnyValue.
const (
	keyField, valueField                                      = 1, 2
	stringValue, boolValue, intValue, doubleValue, arrayValue = 1, 2, 3, 4, 5
	arrayElement                                              = 1
)

// valueColumn is a column with the values of one type. In a repeated column, an attribute may have several.
type valueColumn struct {
	*cursor
	// write consumes a value, and writes it as a field of an AnyValue.
	write func(*wire)
}

func stringsOf(g *rowGroup, path string) valueColumn {
	c := open[parquet.ByteArray](g, path)
	return valueColumn{&c.cursor, func(w *wire) { w.bytes(stringValue, c.value()) }}
}

func intsOf(g *rowGroup, path string) valueColumn {
	c := open[int64](g, path)
	return valueColumn{&c.cursor, func(w *wire) { w.varint(intValue, uint64(c.value())) }}
}

func doublesOf(g *rowGroup, path string) valueColumn {
	c := open[float64](g, path)
	return valueColumn{&c.cursor, func(w *wire) { w.fixed64(doubleValue, math.Float64bits(c.value())) }}
}

func boolsOf(g *rowGroup, path string) valueColumn {
	c := open[bool](g, path)
	return valueColumn{&c.cursor, func(w *wire) {
		if c.value() {
			w.varint(boolValue, 1)
		} else {
			w.varint(boolValue, 0)
		}
	}}
}

// present reports whether the next attribute has a value in this column. If not, it consumes the attribute.
func (c *valueColumn) present() bool {
	if c.def() == c.max.def {
		return true
	}
	c.at++
	return false
}

// writeAll consumes the values of one attribute, and writes the content of an AnyValue. A single value becomes
// an array only if isArray is set.
func (c *valueColumn) writeAll(w *wire, repeated, isArray bool) {
	at := len(w.b)
	c.write(w)
	if !isArray && (!repeated || !c.continues(c.max.rep)) {
		return
	}
	first := append([]byte(nil), w.b[at:]...)
	w.b = w.b[:at]
	array := w.open(arrayValue)
	w.bytes(arrayElement, first)
	for c.continues(c.max.rep) {
		element := w.open(arrayElement)
		c.write(w)
		w.close(element)
	}
	w.close(array)
}

// keyedColumn holds one attribute: it is a dedicated column, or one of the fixed columns of vParquet4.
type keyedColumn struct {
	valueColumn
	key      []byte
	repeated bool
}

// attributes reads all attributes of a resource, scope, span, event or link.
type attributes struct {
	field byte // of the attributes in OTLP's message

	list    *list
	key     *textColumn
	isArray *column[bool]
	typed   [4]valueColumn
	other   *textColumn // an AnyValue in JSON, if no typed column can hold the value

	keyed   []keyedColumn
	dropped *column[int32]
}

// newAttributes opens the attributes of the group with a path.
func newAttributes(g *rowGroup, path string, field byte) *attributes {
	list := path + ".Attrs"
	a := &attributes{field: field, key: open[parquet.ByteArray](g, list+".Key"), isArray: open[bool](g, list+".IsArray"),
		typed:   [...]valueColumn{stringsOf(g, list+".Value"), intsOf(g, list+".ValueInt"), doublesOf(g, list+".ValueDouble"), boolsOf(g, list+".ValueBool")},
		other:   open[parquet.ByteArray](g, list+".ValueUnsupported"),
		dropped: open[int32](g, path+".DroppedAttributesCount")}
	a.list = g.list(list, &a.key.cursor)
	return a
}

// addKeyed adds the column of an attribute, if the encoding has it.
func (a *attributes) addKeyed(g *rowGroup, path, key string, values func(*rowGroup, string) valueColumn) {
	if g.has(path) {
		_, repeated := g.lists[path]
		a.keyed = append(a.keyed, keyedColumn{values(g, path), []byte(key), repeated})
	}
}

// addDedicated adds the dedicated columns of a scope. The nth key of a type is in the nth column of that type.
func (a *attributes) addDedicated(g *rowGroup, path, scope string, all []dedicatedColumn) {
	var strings, ints int
	for _, d := range all {
		if cmp.Or(d.Scope, d.LongScope, "span") != scope {
			continue
		}
		switch key := cmp.Or(d.Name, d.LongName); cmp.Or(d.Type, d.LongType, "string") {
		case "string":
			strings++
			a.addKeyed(g, fmt.Sprintf("%s.DedicatedAttributes.String%02d", path, strings), key, stringsOf)
		case "int":
			ints++
			a.addKeyed(g, fmt.Sprintf("%s.DedicatedAttributes.Int%02d", path, ints), key, intsOf)
		}
	}
}

// write writes the next attributes, and the number of dropped ones, which is always the field after them.
func (a *attributes) write(w *wire) {
	for more := a.list.begin(); more; more = a.list.more() {
		pair := w.open(a.field)
		w.text(keyField, a.key.value())
		value := w.open(valueField)
		a.writeValue(w)
		w.close(value)
		w.close(pair)
	}
	for i := range a.keyed {
		if c := &a.keyed[i]; c.present() {
			pair := w.open(a.field)
			w.text(keyField, c.key)
			value := w.open(valueField)
			c.writeAll(w, c.repeated, false)
			w.close(value)
			w.close(pair)
		}
	}
	w.number(a.field+1, int64(uint32(a.dropped.value())))
}

func (a *attributes) writeValue(w *wire) {
	isArray, at := a.isArray.value(), len(w.b)
	for i := range a.typed {
		if c := &a.typed[i]; c.present() {
			c.writeAll(w, true, isArray)
		}
	}
	switch text := a.other.value(); {
	case len(w.b) > at:
	case len(text) > 0:
		w.b = appendJSONValue(w.b, text)
	case isArray:
		w.bytes(arrayValue, nil)
	}
}

// appendJSONValue appends the content of an AnyValue that is given in JSON. If it is not one, the attribute
// keeps the text.
func appendJSONValue(dst, text []byte) []byte {
	var v commonpb.AnyValue
	if protojson.Unmarshal(text, &v) == nil {
		if out, err := (proto.MarshalOptions{}).MarshalAppend(dst, &v); err == nil {
			return out
		}
	}
	w := wire{dst}
	w.bytes(stringValue, text)
	return w.b
}
