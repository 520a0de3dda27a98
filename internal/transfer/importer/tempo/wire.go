package tempo

import (
	"encoding/binary"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/storage/trace"
)

// wire writes protobuf. Building OTLP's messages first would take several times as long.
type wire struct{ b []byte }

func (w *wire) tag(field byte, t protowire.Type) { w.b = append(w.b, field<<3|byte(t)) }

// open starts a message, which close ends.
func (w *wire) open(field byte) (at int) {
	w.b = append(w.b, field<<3|byte(protowire.BytesType), 0)
	return len(w.b)
}

func (w *wire) close(at int) { w.b = trace.CloseField(w.b, at) }

func (w *wire) bytes(field byte, v []byte) {
	w.tag(field, protowire.BytesType)
	w.b = append(binary.AppendUvarint(w.b, uint64(len(v))), v...)
}

func (w *wire) varint(field byte, v uint64) {
	w.tag(field, protowire.VarintType)
	w.b = binary.AppendUvarint(w.b, v)
}

func (w *wire) fixed64(field byte, v uint64) {
	w.tag(field, protowire.Fixed64Type)
	w.b = binary.LittleEndian.AppendUint64(w.b, v)
}

// text and number omit a field that has the default value.

func (w *wire) text(field byte, v []byte) {
	if len(v) > 0 {
		w.bytes(field, v)
	}
}

func (w *wire) number(field byte, v int64) {
	if v != 0 {
		w.varint(field, uint64(v))
	}
}
