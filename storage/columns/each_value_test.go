package columns

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/storage"
)

// TestEachValueOnWire uses an event with a repeated key, and a KeyValue whose value field is repeated.
func TestEachValueOnWire(t *testing.T) {
	field := func(num protowire.Number, parts ...[]byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, num, protowire.BytesType), slices.Concat(parts...))
	}
	key, text := field(1, []byte("k")), func(s string) []byte { return field(2, field(1, []byte(s))) }
	raw := slices.Concat(field(11, field(2, []byte("name")), field(3, key, text("first")), field(3, key, text("second"))),
		field(11, field(3, key, text("merged"), field(2))))
	var got []string
	EachValueOnWire(storage.OfEvent, raw, func(typ ValueType, bits uint64, val []byte) {
		if v := ValueOf(typ, bits, val); v.Type == storage.Text {
			got = append(got, v.Text)
		}
	})
	if want := []string{"first", "second", "merged"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
