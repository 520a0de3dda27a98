package sqlviews

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/querier/offline"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/trace"
)

// No row has the span that counts for differing copies, and the statements must not contain its values. But each of these
// is in one of the copies, so the statements say where. That takes the keys of attributes, and those within maps.

// place is a row of a block.
type place struct{ Block, Row int }

// mergedSpan is a span that SQL makes of one of its copies, and of the JSON of the fields that differ from it.
type mergedSpan struct {
	place
	Pieces string // a literal; see views.sql
}

type storedCopy struct {
	place
	trace.Encoded
}

// copiesBySpan collects offline.Block.Copies.
type copiesBySpan map[trace.SpanKey][]storedCopy

// add adds the copies that start within a time range. All copies of a span have one start.
func (c copiesBySpan) add(number int, b *offline.Block, within storage.TimeRange) error {
	for _, row := range slices.Sorted(maps.Keys(b.Copies)) {
		s := b.Copies[row]
		if start := lastField(s.Raw, startField).Val; start < within.Start || within.End != 0 && start >= within.End {
			continue
		}
		hash, err := (&trace.Identities{By: trace.SameSpan}).Of(0, s.Resource, 0, s.Scope, s.Raw)
		if err != nil {
			return err
		}
		key, _ := trace.KeyAndDuration(hash)
		c[key] = append(c[key], storedCopy{place{number, row}, trace.Encoded{Resource: s.Resource, Scope: s.Scope, Span: s.Raw}})
	}
	return nil
}

// merge returns the merged spans in the order of their rows.
func (c copiesBySpan) merge() (list []mergedSpan, err error) {
	size := 0
	for _, copies := range c {
		m, err := mergeCopies(copies)
		if err != nil {
			start := time.Unix(0, int64(lastField(copies[0].Span, startField).Val))
			return nil, fmt.Errorf("the span that starts at %s: %w", start.UTC().Format(time.RFC3339Nano), err)
		}
		if list, size = append(list, m), size+len(m.Pieces); size > maxMarkBytes {
			return nil, errTooManyMarks
		}
	}
	slices.SortFunc(list, func(a, b mergedSpan) int { return cmp.Or(cmp.Compare(a.Block, b.Block), cmp.Compare(a.Row, b.Row)) })
	return list, nil
}

// The fields of an OTLP Span and of its Status.
const (
	traceIDField, traceStateField, parentField, nameField, startField, endField = 1, 3, 4, 5, 7, 8
	attributesField, statusField, messageField, codeField                       = 9, 15, 2, 3
)

func mergeCopies(copies []storedCopy) (mergedSpan, error) {
	encoded, all, from := make([]trace.Encoded, len(copies)), make([]int, len(copies)), make([]value, len(copies))
	for k, c := range copies {
		encoded[k], all[k], from[k] = c.Encoded, k, value{place: c.place, decoded: fieldsOf(c.Encoded)}
	}
	merged, _, err := trace.MergeCopies(encoded, all)
	if err != nil {
		return mergedSpan{}, err
	}
	// A row may have its parent as the distance to another row, so the span is made of a copy that has the right one.
	parent := parentOf(merged.Span)
	own := max(0, slices.IndexFunc(copies, func(c storedCopy) bool { return parentOf(c.Span) == parent }))
	changed := fieldsOf(merged)
	maps.DeleteFunc(changed, func(key string, v any) bool { return reflect.DeepEqual(v, from[own].decoded.(map[string]any)[key]) })
	var id trace.ID
	copy(id[:], lastField(merged.Span, traceIDField).Data)
	if linked := trace.LinkedParent(id, merged.Span); parent.IsZero() && !linked.IsZero() {
		changed["parent"] = hex.EncodeToString(linked[:])
	}
	var r recipe
	err = r.addObject(changed, func(key string) []value {
		if key == "parent" {
			return members(elements(members(from, "links")), "span_id")
		}
		return members(from, key)
	})
	r.take(value{place: copies[own].place})
	pieces, _ := json.Marshal(r.pieces) // texts and numbers cannot fail
	return mergedSpan{copies[own].place, literal(string(pieces))}, err
}

func parentOf(span []byte) (id trace.SpanID) {
	copy(id[:], lastField(span, parentField).Data)
	return id
}

func lastField(message []byte, num uint32) (last trace.Field) {
	for i := 0; i >= 0 && i < len(message); {
		var f trace.Field
		if f, i = trace.NextField(message, i); i >= 0 && f.Num == num {
			last = f
		}
	}
	return last
}

// fieldsOf returns the object that views.sql calls fields. Its values differ from those of SQL, but are equal for two
// spans only if those are, and have the same paths.
func fieldsOf(e trace.Encoded) map[string]any {
	var status, attributes []byte
	trace.EachOccurrence(e.Span, statusField, func(b []byte) { status = append(status, b...) })
	trace.EachOccurrence(e.Span, attributesField, func(b []byte) { attributes = offline.AppendField(attributes, 1, b) })
	const mapValue = 6
	resource, scope := decode(block.AppendJSONResource(nil, e.Resource)).(map[string]any), decode(block.AppendJSONScope(nil, e.Scope)).(map[string]any)
	return map[string]any{
		"name":             string(lastField(e.Span, nameField).Data),
		"duration_ns":      lastField(e.Span, endField).Val,
		"status_code":      uint32(lastField(status, codeField).Val),
		"status_message":   string(lastField(status, messageField).Data),
		"weight":           string(lastField(e.Span, traceStateField).Data),
		"attributes":       decode(block.AppendJSONValue(nil, offline.AppendField(nil, mapValue, attributes))),
		"resource":         resource["attributes"],
		"scope_name":       scope["name"],
		"scope_version":    scope["version"],
		"scope_attributes": scope["attributes"],
		"events":           decode(block.AppendJSONEvents(nil, e.Span, lastField(e.Span, startField).Val)),
		"links":            decode(block.AppendJSONLinks(nil, e.Span)),
	}
}

func decode(text []byte) (v any) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	_ = d.Decode(&v) // package block writes only valid JSON
	return v
}

// value is a part of the fields of a row.
type value struct {
	place
	path    string // a JSON pointer
	decoded any
}

var pointerEscapes = strings.NewReplacer("~", "~0", "/", "~1")

// members returns what the objects among some values have for a key.
func members(list []value, key string) (out []value) {
	for _, v := range list {
		object, _ := v.decoded.(map[string]any)
		if member, ok := object[key]; ok {
			out = append(out, value{v.place, v.path + "/" + pointerEscapes.Replace(key), member})
		}
	}
	return out
}

// elements returns the elements of the arrays among some values.
func elements(list []value) (out []value) {
	for _, v := range list {
		array, _ := v.decoded.([]any)
		for n, element := range array {
			out = append(out, value{v.place, v.path + "/" + strconv.Itoa(n), element})
		}
	}
	return out
}

// recipe makes a JSON text of values that rows have.
type recipe struct {
	pieces [][4]any
	text   string // it precedes the next value
}

var errValueOfNoCopy = errors.New("SQL cannot take one of its values from its copies: choose another time range, wait until the compactor has merged them, or use clew export")

// take adds a value. One without a path only ends the text.
func (r *recipe) take(v value) {
	piece := [4]any{r.text, v.Block, v.Row, v.path}
	if v.path == "" {
		piece[3] = nil
	}
	r.pieces, r.text = append(r.pieces, piece), ""
}

// add adds a value that is one of some others, or is made of their parts.
func (r *recipe) add(want any, from []value) (err error) {
	if k := slices.IndexFunc(from, func(v value) bool { return reflect.DeepEqual(v.decoded, want) }); k >= 0 {
		r.take(from[k])
		return nil
	}
	switch want := want.(type) {
	case string:
		if want == "" { // the status messages of all copies are overruled
			r.text += `""`
			return nil
		}
	case map[string]any:
		return r.addObject(want, func(key string) []value { return members(from, key) })
	case []any:
		from = append(elements(from), from...) // a list of namespaces is made of single ones
		r.text += "["
		for n := 0; n < len(want) && err == nil; n++ {
			r.separate(n)
			err = r.add(want[n], from)
		}
		r.text += "]"
		return err
	}
	return errValueOfNoCopy
}

func (r *recipe) addObject(want map[string]any, from func(key string) []value) error {
	r.text += "{"
	for n, key := range slices.Sorted(maps.Keys(want)) {
		r.separate(n)
		r.text += jsonKey(key)
		if err := r.add(want[key], from(key)); err != nil {
			return err
		}
	}
	r.text += "}"
	return nil
}

func (r *recipe) separate(n int) {
	if n > 0 {
		r.text += ","
	}
}
