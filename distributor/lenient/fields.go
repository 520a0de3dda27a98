package lenient

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// foreign are the folded names under which other trace formats keep data of a span.
var foreign = strings.Fields(`annotations attributes binaryannotations context description duration error events kind labels links localendpoint
	logs meta parent process references remoteendpoint resource service servicename status tags timestamp`)

// Fields are the names that one type of JSON object has.
type Fields struct {
	in     string
	byFold map[string]string
	// Closed makes Rename report every unknown field of an object that has no known field.
	Closed bool
}

// NewFields returns the Fields for one type of object. in is the object's name in reports.
func NewFields(in string, names ...string) *Fields {
	f := &Fields{in: in, byFold: map[string]string{}}
	for _, name := range names {
		f.byFold[Fold(name)] = name
	}
	return f
}

// Has reports whether name is a spelling of one of the fields.
func (f *Fields) Has(name string) bool { return f.byFold[Fold(name)] != "" }

// Rename returns an object with the fields of o under their proper names: parentSpanID and
// parent_span_id become parentSpanId. It leaves out null values and unknown fields.
//
// The protocols require receivers to ignore unknown fields, so that newer senders keep working.
// Rename reports only those that probably hold data meant for a known field: a name like that
// of a field that is missing, or the name that another trace format uses.
func Rename[V any](o map[string]V, f *Fields, r *Report) map[string]V {
	out := make(map[string]V, len(o))
	var unknown []string
	for _, key := range slices.Sorted(maps.Keys(o)) {
		name, known := f.byFold[Fold(key)]
		switch earlier, twice := out[name]; {
		case isNull(o[key]):
		case !known && !isEmpty(o[key]):
			unknown = append(unknown, key)
		case known && twice && !isEmpty(earlier):
			if !isEmpty(o[key]) {
				r.Add(reasons.UnknownField, "%s has %s twice, in different spellings", f.in, name)
			}
		case known:
			out[name] = o[key]
		}
	}
	for _, key := range unknown {
		if meant := resembled(Fold(key), f, out); meant != "" {
			r.Add(reasons.UnknownField, "%s has no field %.40q: did you mean %s?", f.in, key, meant)
		} else if f.Closed && len(out) == 0 || slices.Contains(foreign, Fold(key)) {
			r.Add(reasons.UnknownField, "%s has no field %.40q", f.in, key)
		}
	}
	return out
}

// resembled returns the missing field that shares the longest beginning or end with a folded
// name, if that has at least four letters.
func resembled[V any](name string, f *Fields, present map[string]V) (meant string) {
	longest := 3
	for fold, field := range f.byFold {
		if _, ok := present[field]; ok {
			continue
		}
		most, head, tail := min(len(name), len(fold)), 0, 0
		for head < most && name[head] == fold[head] {
			head++
		}
		for tail < most && name[len(name)-1-tail] == fold[len(fold)-1-tail] {
			tail++
		}
		if n := max(head, tail); n > longest || n == longest && cmp.Or(len(field)-len(meant), strings.Compare(field, meant)) < 0 {
			longest, meant = n, field
		}
	}
	return meant
}

func isNull(v any) bool {
	raw, ok := v.(json.RawMessage)
	return v == nil || ok && string(raw) == "null"
}

// isEmpty reports whether a JSON value says no more than a missing field.
func isEmpty(v any) bool {
	switch v := v.(type) {
	case json.RawMessage:
		return len(v) <= 5 && slices.Contains([]string{`""`, "0", "false", "[]", "{}"}, string(v))
	case map[string]any:
		return len(v) == 0
	case []any:
		return len(v) == 0
	}
	return v == "" || v == false || v == json.Number("0")
}
