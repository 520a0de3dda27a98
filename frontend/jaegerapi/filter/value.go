package filter

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jaegertracing/jaeger-idl/query/expression/v1"
	"go.opentelemetry.io/collector/pdata/pcommon"
)

// kind is the type of a value. Values of different kinds are not comparable, except for integer and
// double.
type kind uint8

const (
	untyped  kind = iota // a constant that takes the kind of what it is compared with
	text                 // also the enum names of span.kind and span.status
	integer              // in n
	double               // in f
	boolean              // n is 0 or 1
	duration             // n nanoseconds
	instant              // n nanoseconds since 1970
	listText             // a list as text; only untyped constants can equal it
	opaque               // bytes and maps, which exist but equal nothing
)

type value struct {
	kind kind
	text string
	n    int64
	f    float64
	// strict marks a constant with a declared type. It matches only values of that type.
	strict bool
}

func boolValue(b bool) value {
	if b {
		return value{kind: boolean, n: 1}
	}
	return value{kind: boolean}
}

// as converts an untyped constant.
func (v value) as(k kind) (value, bool) {
	switch k {
	case untyped, text, listText:
		v.kind = k
		return v, true
	case boolean:
		return boolValue(v.text == "true"), v.text == "true" || v.text == "false"
	case integer, double:
		return number(v.text)
	}
	return v, false
}

// number parses an integer or a finite float.
func number(s string) (value, bool) {
	if n, err := strconv.ParseInt(s, 10, 64); err == nil {
		return value{kind: integer, n: n}, true
	}
	f, err := strconv.ParseFloat(s, 64)
	return value{kind: double, f: f}, err == nil && f-f == 0
}

func (v *value) float() float64 {
	if v.kind == integer {
		return float64(v.n)
	}
	return v.f
}

// compare returns the order of two values; ok is false if they are not comparable.
func compare(a, b value) (order int, ok bool) {
	if a.kind == untyped {
		if a, ok = a.as(b.kind); !ok {
			return 0, false
		}
	} else if b.kind == untyped {
		if b, ok = b.as(a.kind); !ok {
			return 0, false
		}
	}
	numbers := func(v value) bool { return v.kind == integer || v.kind == double }
	switch {
	case a.kind == opaque || b.kind == opaque, (a.strict || b.strict) && a.kind != b.kind:
		return 0, false
	case a.kind == integer && b.kind == integer:
		return cmp.Compare(a.n, b.n), true
	case numbers(a) && numbers(b):
		x, y := a.float(), b.float()
		return cmp.Compare(x, y), !math.IsNaN(x) && !math.IsNaN(y)
	case a.kind != b.kind:
		return 0, false
	case a.kind == untyped || a.kind == text || a.kind == listText:
		return strings.Compare(a.text, b.text), true
	}
	return cmp.Compare(a.n, b.n), true
}

// satisfies reports whether `a op b` holds, op one of eq, gt, lt, gte, lte.
func satisfies(op string, a, b value) bool {
	order, ok := compare(a, b)
	if !ok || op != "eq" && (a.kind == listText || b.kind == listText || a.kind == boolean || b.kind == boolean) {
		return false
	}
	switch op {
	case "eq":
		return order == 0
	case "gt":
		return order > 0
	case "lt":
		return order < 0
	case "gte":
		return order >= 0
	}
	return order <= 0
}

// appendValues appends the values of an attribute. A list contributes each element and its own text form.
// An attribute without a value counts as missing.
func appendValues(dst []value, v pcommon.Value) []value {
	switch v.Type() {
	case pcommon.ValueTypeEmpty:
		return dst
	case pcommon.ValueTypeStr:
		return append(dst, value{kind: text, text: v.Str()})
	case pcommon.ValueTypeInt:
		return append(dst, value{kind: integer, n: v.Int()})
	case pcommon.ValueTypeDouble:
		return append(dst, value{kind: double, f: v.Double()})
	case pcommon.ValueTypeBool:
		return append(dst, boolValue(v.Bool()))
	case pcommon.ValueTypeSlice:
		for _, e := range v.Slice().All() {
			dst = appendValues(dst, e)
		}
		if s := v.AsString(); s != "" { // empty if the list has a number that JSON cannot represent
			dst = append(dst, value{kind: listText, text: s})
		}
		return dst
	}
	return append(dst, value{kind: opaque})
}

// constantOf parses a constant; typ is its declared type or empty.
func constantOf(s, typ string) (v value, err error) {
	v = value{kind: untyped, text: s, strict: typ != ""}
	switch expression.ValueType(typ) {
	case "":
	case expression.ValueTypeString:
		v.kind = text
	case expression.ValueTypeInt:
		v.kind = integer
		v.n, err = strconv.ParseInt(s, 10, 64)
	case expression.ValueTypeDouble:
		v.kind = double
		v.f, err = strconv.ParseFloat(s, 64)
	case expression.ValueTypeBool:
		var b bool
		b, err = strconv.ParseBool(s)
		v.kind, v.n = boolean, boolValue(b).n
	default:
		return v, fmt.Errorf("type %.40q: want string, int, double, bool or none", typ)
	}
	if err != nil {
		return v, fmt.Errorf("%.100q is not a valid %s, which is its declared type", s, typ)
	}
	return v, nil
}

// ofField converts a constant to the type of a field.
func (v value) ofField(f *expression.Field) (value, error) {
	name := string(f.Level) + "." + f.Name
	want := kindOf(f.Type)
	if v.kind != untyped && v.kind != want {
		return v, fmt.Errorf("%s is a %s: %.100q is declared with another type", name, f.Type, v.text)
	}
	switch f.Type {
	case expression.FieldTypeDuration:
		d, err := time.ParseDuration(v.text)
		if err != nil {
			return v, fmt.Errorf("%s: %.100q: want a duration such as 2s or 50us", name, v.text)
		}
		return value{kind: duration, n: int64(d)}, nil
	case expression.FieldTypeTimestamp:
		t, err := time.Parse(time.RFC3339Nano, v.text)
		if err != nil || t.Year() < 1678 || t.Year() > 2261 {
			return v, fmt.Errorf("%s: %.100q: want a time such as 2026-01-02T15:04:05.678Z", name, v.text)
		}
		return value{kind: instant, n: t.UnixNano()}, nil
	case expression.FieldTypeSpanKind, expression.FieldTypeSpanStatus:
		if words := enumWords(f.Type); !slices.Contains(words, v.text) {
			return v, fmt.Errorf("%s: %.100q: want one of %s", name, v.text, strings.Join(words, ", "))
		}
	}
	return value{kind: text, text: v.text}, nil
}

func kindOf(t expression.FieldType) kind {
	switch t {
	case expression.FieldTypeDuration:
		return duration
	case expression.FieldTypeTimestamp:
		return instant
	}
	return text
}

// enumWords returns the values of an enum field; nil for others.
func enumWords(t expression.FieldType) []string {
	switch t {
	case expression.FieldTypeSpanKind:
		return expression.SpanKinds()
	case expression.FieldTypeSpanStatus:
		return expression.SpanStatuses()
	}
	return nil
}
