package otlpjson

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"sync"

	logspb "go.opentelemetry.io/proto/otlp/logs/v1"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/clewtrace/clew/distributor/lenient"
	"github.com/clewtrace/clew/storage/record"
)

// decode reads a span, a resource or a scope. It first rewrites what has one possible meaning
// into the form of protobuf's JSON mapping. protojson then gets only known fields and runs in its
// strict mode, because its lenient mode turns an unknown enum name into zero without a word.
func (r *reader) decode(raw json.RawMessage, m proto.Message) error {
	var tree any
	d := json.NewDecoder(bytes.NewReader(raw))
	d.UseNumber()
	if err := d.Decode(&tree); err != nil {
		return err
	}
	tree, err := r.normalizeMessage(tree, m.ProtoReflect().Descriptor())
	if err != nil {
		return err
	}
	if raw, err = json.Marshal(tree); err != nil {
		return err
	}
	return protojson.Unmarshal(raw, m)
}

// knownFields caches the *lenient.Fields of each message descriptor.
var knownFields sync.Map

func fieldsOf(m protoreflect.MessageDescriptor) *lenient.Fields {
	if f, ok := knownFields.Load(m); ok {
		return f.(*lenient.Fields)
	}
	var names []string
	for i := range m.Fields().Len() {
		names = append(names, m.Fields().Get(i).JSONName())
	}
	f := lenient.NewFields(string(m.Name()), names...)
	f.Closed = true
	knownFields.Store(m, f)
	return f
}

func (r *reader) normalizeMessage(v any, m protoreflect.MessageDescriptor) (any, error) {
	o, ok := v.(map[string]any)
	if !ok {
		if o = shorthand(v, m); o == nil {
			return nil, fmt.Errorf("%s: want an object", m.Name())
		}
	}
	o = lenient.Rename(o, fieldsOf(m), &r.Unread)
	for i := range m.Fields().Len() {
		f := m.Fields().Get(i)
		value, ok := o[f.JSONName()]
		if !ok {
			continue
		}
		var err error
		if f.IsList() {
			o[f.JSONName()], err = r.normalizeList(value, f)
		} else {
			o[f.JSONName()], err = r.normalizeValue(value, f)
		}
		if err != nil {
			return nil, err
		}
	}
	return o, nil
}

// shorthand returns the object that a bare value stands for, or nil: "status": "ERROR", or an
// attribute's "value": "text".
func shorthand(v any, m protoreflect.MessageDescriptor) map[string]any {
	if m.Name() == "Status" {
		return map[string]any{"code": v}
	}
	if m.Name() != "AnyValue" {
		return nil
	}
	switch v := v.(type) {
	case nil:
		return map[string]any{}
	case string:
		return map[string]any{"stringValue": v}
	case bool:
		return map[string]any{"boolValue": v}
	case json.Number:
		if strings.ContainsAny(v.String(), ".eE") {
			return map[string]any{"doubleValue": v}
		}
		return map[string]any{"intValue": v}
	}
	return nil
}

// normalizeList leaves out null, except in an array value, where it is an empty element.
func (r *reader) normalizeList(v any, f protoreflect.FieldDescriptor) (any, error) {
	list, ok := v.([]any)
	if !ok {
		return nil, fmt.Errorf("%s: want a list", f.JSONName())
	}
	kept := list[:0]
	for _, e := range list {
		if e == nil && f.ContainingMessage().Name() != "ArrayValue" {
			continue
		}
		e, err := r.normalizeValue(e, f)
		if err != nil {
			return nil, err
		}
		kept = append(kept, e)
	}
	return kept, nil
}

// idBytes is the length of each ID field.
var idBytes = map[string]int{"traceId": 16, "spanId": 8, "parentSpanId": 8}

func (r *reader) normalizeValue(v any, f protoreflect.FieldDescriptor) (any, error) {
	if r.saved {
		v = repair(v, f)
	}
	text, isText := v.(string)
	switch f.Kind() {
	case protoreflect.MessageKind:
		return r.normalizeMessage(v, f.Message())
	case protoreflect.EnumKind:
		return enum(fmt.Sprint(v), f, &r.Unread), nil
	case protoreflect.BytesKind:
		if n := idBytes[f.JSONName()]; n > 0 && isText && text != "" {
			return idOf(f.JSONName(), text, n)
		}
	case protoreflect.StringKind:
		switch v.(type) {
		case json.Number, bool:
			return fmt.Sprint(v), nil
		}
	case protoreflect.BoolKind:
		if b, err := strconv.ParseBool(strings.ToLower(text)); err == nil {
			return b, nil
		}
	default: // a number
		if isText {
			return strings.TrimSpace(text), nil
		}
	}
	return v, nil
}

// enum reads a kind, a status code or a severity. It keeps any number, as protobuf does.
func enum(text string, f protoreflect.FieldDescriptor, report *lenient.Report) int32 {
	if n, err := strconv.ParseFloat(strings.TrimSpace(text), 64); err == nil && n == float64(int32(n)) {
		return int32(n)
	}
	if f.JSONName() == "severityNumber" {
		const prefix = "SEVERITY_NUMBER_"
		name := strings.TrimPrefix(strings.ToUpper(strings.TrimSpace(text)), prefix)
		return cmp.Or(logspb.SeverityNumber_value[prefix+name], int32(record.SeverityOf(name)))
	}
	if f.JSONName() == "kind" {
		return int32(report.Kind(text))
	}
	return int32(report.Status(text))
}

// idOf reads an ID of n bytes. It marshals as base64, which the JSON mapping wants.
func idOf(name, text string, n int) ([]byte, error) {
	if digits := strings.TrimPrefix(text, "0x"); len(digits) == hex.EncodedLen(n) {
		if id, err := hex.DecodeString(digits); err == nil {
			return id, nil
		}
	}
	for _, enc := range []*base64.Encoding{base64.StdEncoding, base64.RawStdEncoding, base64.URLEncoding, base64.RawURLEncoding} {
		if id, err := enc.DecodeString(text); err == nil && len(id) == n {
			return id, nil
		}
	}
	return nil, fmt.Errorf("%s: %.40q is not an ID of %d bytes: want %d hexadecimal digits", name, text, n, 2*n)
}
