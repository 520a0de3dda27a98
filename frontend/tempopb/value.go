package tempopb

import (
	"strconv"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/querier/traceql"
)

// keyValues writes a list of OTLP's KeyValue. Durations, states and kinds are
// strings there.
func (w *writer) keyValues(num protowire.Number, name string, list []traceql.Attribute) {
	if len(list) == 0 {
		return
	}
	w.list(name)
	for i := range list {
		kv := w.open(num, "")
		w.string(1, "key", list[i].Name)
		v := w.open(2, "value")
		w.value(&list[i].Value)
		w.close(v)
		w.close(kv)
	}
	w.endList()
}

// value writes the one field that an AnyValue has. A list of one is written as its element,
// as Tempo does: clients such as Grafana show no lists.
func (w *writer) value(v *traceql.Value) {
	if v.Type == traceql.Array && len(v.A) == 1 {
		v = &v.A[0]
	}
	switch v.Type {
	case traceql.Int:
		w.putInt64(3, "intValue", v.N)
	case traceql.Float:
		w.putDouble(4, "doubleValue", v.F)
	case traceql.Bool:
		w.putBool(2, "boolValue", v.N != 0)
	case traceql.Array:
		a := w.open(5, "arrayValue")
		if len(v.A) > 0 {
			w.list("values")
			for i := range v.A {
				x := w.open(1, "")
				w.value(&v.A[i])
				w.close(x)
			}
			w.endList()
		}
		w.close(a)
	default:
		w.putString(1, "stringValue", Text(v))
	}
}

var (
	statusNames = [...]string{"unset", "ok", "error"}
	kindNames   = [...]string{"unspecified", "internal", "server", "client", "producer", "consumer"}
)

// Text returns a value as Tempo writes it where only strings fit.
func Text(v *traceql.Value) string {
	named := func(names []string) string {
		if v.N < 0 || v.N >= int64(len(names)) {
			return strconv.FormatInt(v.N, 10)
		}
		return names[v.N]
	}
	switch v.Type {
	case traceql.Int:
		return strconv.FormatInt(v.N, 10)
	case traceql.Float:
		return strconv.FormatFloat(v.F, 'g', -1, 64)
	case traceql.String:
		return v.S
	case traceql.Bool:
		return strconv.FormatBool(v.N != 0)
	case traceql.Duration:
		return time.Duration(v.N).String()
	case traceql.Status:
		return named(statusNames[:])
	case traceql.Kind:
		return named(kindNames[:])
	}
	return "nil"
}

// typeName is the type of a value as the second version of tag values names it.
func typeName(t traceql.Type) string {
	switch t {
	case traceql.Int:
		return "int"
	case traceql.Float:
		return "float"
	case traceql.Bool:
		return "bool"
	case traceql.Duration:
		return "duration"
	case traceql.Status, traceql.Kind:
		return "keyword"
	}
	return "string"
}
