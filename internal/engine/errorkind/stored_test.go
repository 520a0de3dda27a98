package errorkind

import (
	"fmt"
	"reflect"
	"testing"
	"unsafe"

	"github.com/clewtrace/clew/internal/engine/packing"
)

// A field that summaries lacked would change the IDs and the conditions of groups.
func TestPackHasEveryField(t *testing.T) {
	var c, got Class
	var fill func(v reflect.Value)
	n := 0
	fill = func(v reflect.Value) {
		n++
		switch v := reflect.NewAt(v.Type(), unsafe.Pointer(v.UnsafeAddr())).Elem(); v.Kind() {
		case reflect.String:
			v.SetString(fmt.Sprint(n))
		case reflect.Bool:
			v.SetBool(true)
		case reflect.Int:
			v.SetInt(int64(n))
		default:
			for i := range v.NumField() {
				fill(v.Field(i))
			}
		}
	}
	fill(reflect.ValueOf(&c).Elem())
	c.Mixed = false // only families are
	var w packing.Writer
	c.Pack(&w)
	r := packing.NewReader(w.Bytes(), nil)
	got.Unpack(r)
	if r.Close() != nil || *got.Clone() != c {
		t.Errorf("got %+v, want %+v", got, c)
	}
}
