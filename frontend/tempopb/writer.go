// Package tempopb encodes answers of Tempo's API and decodes its gRPC requests, for package tempoapi. An
// answer is defined once, by a method write that lists its fields, and is written as protobuf or as the JSON
// of gogo's jsonpb: camelCase names, zero values left out, 64-bit integers as strings, enums by name.
package tempopb

import (
	"io"
	"math"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/frontend/jsonenc"
	"github.com/clewtrace/clew/storage/trace"
)

// Answer is a message of this package.
type Answer interface{ write(w *writer) }

// WriteJSON writes an answer as JSON. After an error of out it writes no more.
func WriteJSON(out io.Writer, a Answer) {
	w := &writer{json: jsonenc.New(out)}
	w.json.Object()
	a.write(w)
	w.json.EndObject()
	w.json.Close()
}

// Marshal returns an answer as protobuf.
func Marshal(a Answer) []byte {
	w := &writer{}
	a.write(w)
	return w.buf
}

// writer writes fields in one of the two forms. Fields have a number for protobuf
// and a name for JSON; elements of a list have no name.
type writer struct {
	json *jsonenc.Encoder // nil: protobuf, into buf
	buf  []byte
	// elementEnds has where the elements of the list end that an answer begins with, see
	// Parts.
	elementEnds []int
}

func (w *writer) key(name string) {
	if name != "" {
		w.json.Key(name)
	}
}

func (w *writer) tag(num protowire.Number, t protowire.Type) {
	w.buf = protowire.AppendTag(w.buf, num, t)
}

// list and endList enclose the elements of a repeated field. The one that an answer
// begins with is there even if it is empty; others are left out.
func (w *writer) list(name string) {
	if w.json != nil {
		w.json.Key(name)
		w.json.Array()
	}
}

func (w *writer) endList() {
	if w.json != nil {
		w.json.EndArray()
	}
}

// object and endObject enclose the entries of a map, which may be none.
func (w *writer) object(name string) {
	if w.json != nil {
		w.json.Key(name)
		w.json.Object()
	}
}

func (w *writer) endObject() {
	if w.json != nil {
		w.json.EndObject()
	}
}

// open begins a message, which close ends with what open returned.
func (w *writer) open(num protowire.Number, name string) int {
	if w.json != nil {
		w.key(name)
		w.json.Object()
		return 0
	}
	w.tag(num, protowire.BytesType)
	w.buf = append(w.buf, 0) // the length, if it is below 128
	return len(w.buf)
}

func (w *writer) close(start int) {
	if w.json != nil {
		w.json.EndObject()
		return
	}
	w.buf = trace.CloseField(w.buf, start)
}

// entry begins an entry of a map from strings to messages, endEntry ends it.
func (w *writer) entry(num protowire.Number, key string) (entry, value int) {
	if w.json != nil {
		w.json.Name(key)
		w.json.Object()
		return 0, 0
	}
	entry = w.open(num, "")
	w.putString(1, "", key)
	return entry, w.open(2, "")
}

func (w *writer) endEntry(entry, value int) {
	w.close(value)
	if w.json == nil {
		w.close(entry)
	}
}

// The put methods write a value even if it is zero, as elements of lists and members
// of a oneof need.

func (w *writer) putString(num protowire.Number, name, v string) {
	if w.json != nil {
		w.key(name)
		w.json.Str(v)
		return
	}
	w.tag(num, protowire.BytesType)
	w.buf = protowire.AppendString(w.buf, v)
}

func (w *writer) putBool(num protowire.Number, name string, v bool) {
	if w.json != nil {
		w.key(name)
		w.json.Bool(v)
		return
	}
	w.tag(num, protowire.VarintType)
	w.buf = protowire.AppendVarint(w.buf, protowire.EncodeBool(v))
}

func (w *writer) putInt64(num protowire.Number, name string, v int64) {
	if w.json != nil {
		w.key(name)
		w.json.IntString(v)
		return
	}
	w.tag(num, protowire.VarintType)
	w.buf = protowire.AppendVarint(w.buf, uint64(v))
}

func (w *writer) putDouble(num protowire.Number, name string, v float64) {
	if w.json != nil {
		w.key(name)
		w.json.Float(v)
		return
	}
	w.tag(num, protowire.Fixed64Type)
	w.buf = protowire.AppendFixed64(w.buf, math.Float64bits(v))
}

// The others leave out zero.

func (w *writer) string(num protowire.Number, name, v string) {
	if v != "" {
		w.putString(num, name, v)
	}
}

func (w *writer) bool(num protowire.Number, name string, v bool) {
	if v {
		w.putBool(num, name, v)
	}
}

func (w *writer) int64(num protowire.Number, name string, v int64) {
	if v != 0 {
		w.putInt64(num, name, v)
	}
}

func (w *writer) uint64(num protowire.Number, name string, v uint64) {
	switch {
	case v == 0:
	case w.json != nil:
		w.key(name)
		w.json.UintString(v)
	default:
		w.tag(num, protowire.VarintType)
		w.buf = protowire.AppendVarint(w.buf, v)
	}
}

// uint32 holds as much as fits.
func (w *writer) uint32(num protowire.Number, name string, v int64) {
	v = min(max(v, 0), math.MaxUint32)
	switch {
	case v == 0:
	case w.json != nil:
		w.key(name)
		w.json.Int(v)
	default:
		w.tag(num, protowire.VarintType)
		w.buf = protowire.AppendVarint(w.buf, uint64(v))
	}
}

func (w *writer) double(num protowire.Number, name string, v float64) {
	if v != 0 || math.Signbit(v) {
		w.putDouble(num, name, v)
	}
}
