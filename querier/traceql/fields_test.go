package traceql

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
)

// reachableFields finds the fields by reflection, so it knows every type of node, also one that is added later.
func reachableFields(v reflect.Value) (list []*Field) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if v.IsNil() {
			return nil
		}
		if v.Type() == reflect.TypeFor[*Field]() {
			return []*Field{v.Interface().(*Field)}
		}
		return reachableFields(v.Elem())
	case reflect.Slice:
		for i := range v.Len() {
			list = append(list, reachableFields(v.Index(i))...)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			list = append(list, reachableFields(v.Field(i))...)
		}
	default:
	}
	return list
}

func TestFieldsFindsEveryField(t *testing.T) {
	texts := []string{
		`({ !.a && -.b < 1 } >> ({ .c } | by(.d))) | avg(.e) + max(.f) > min(.g) | count() > 1 | select(.h, .i)`,
		`({ .a } | max_over_time(.b) by (.c)) / ({ .d } | rate() by (.c))`,
		`{ .a } | compare({ .b })`,
	}
	for _, c := range canonical {
		texts = append(texts, c[0])
	}
	for _, text := range texts {
		q, err := Parse(text)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		if want := reachableFields(reflect.ValueOf(q)); !slices.Equal(Fields(q), want) {
			t.Errorf("%s has %v, want %v", text, Fields(q), want)
		}
	}
	if got := Fields(nil, (*Query)(nil), (*Filter)(nil), (*Field)(nil)); len(got) > 0 {
		t.Errorf("nil has %v", got)
	}
}

func TestUsesIgnoresStringsAndAttributes(t *testing.T) {
	for format, want := range map[string]bool{
		`{ %s = "a" }`:        true,
		`{} | rate() by (%s)`: true,
		`{ name = "%s" }`:     false,
		`{ span."%s" = "a" }`: false,
		`{ tag("%s", "a") }`:  false,
	} {
		text := fmt.Sprintf(format, SpanEnvironment)
		q, err := Parse(text)
		if err != nil || Uses(q, SpanEnvironment) != want {
			t.Errorf("%s: want %v: %v", text, want, err)
		}
	}
}
