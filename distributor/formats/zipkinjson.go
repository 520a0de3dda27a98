package formats

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	zipkin "github.com/openzipkin/zipkin-go/model"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/distributor/lenient"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// decodeZipkin decodes each JSON span as API v1 or v2 by its fields, regardless of the request path.
func decodeZipkin(list []byte, report *lenient.Report) (ptrace.Traces, error) {
	spans, err := decodeV2(list)
	if err == nil {
		return translateV2(spans, report)
	}
	v1, v2, err := splitByVersion(list)
	out := ptrace.NewTraces()
	if err == nil && v1 != nil {
		out, err = decodeV1(v1, report)
	}
	if err != nil || v2 == nil {
		return out, err
	}
	if spans, err = decodeOddV2(v2, report); err != nil {
		return out, err
	}
	td, err := translateV2(spans, report)
	if err == nil {
		td.ResourceSpans().MoveAndAppendTo(out.ResourceSpans())
	}
	return out, err
}

func translateV2(spans []*spanV2, report *lenient.Report) (_ ptrace.Traces, err error) {
	models := make([]*zipkin.SpanModel, len(spans))
	for i, s := range spans {
		if models[i], err = s.model(report); err != nil {
			return ptrace.Traces{}, err
		}
	}
	return fromZipkin(models, report)
}

// versionSigns are the fields of a span that only one version of the API has.
type versionSigns struct {
	BinaryAnnotations []struct{}
	Annotations       []annotationSigns

	Kind                                string
	LocalEndpoint, RemoteEndpoint, Tags *struct{}
}

type annotationSigns struct{ Endpoint *struct{} }

// isV1 is false for a span with a local endpoint, whatever else it has. As v1 it would lose its service.
func (s versionSigns) isV1() bool {
	hasEndpoint := func(a annotationSigns) bool { return a.Endpoint != nil }
	return s.LocalEndpoint == nil && (len(s.BinaryAnnotations) > 0 || slices.ContainsFunc(s.Annotations, hasEndpoint))
}

func (s versionSigns) isV2() bool {
	return !s.isV1() && (s.LocalEndpoint != nil || s.RemoteEndpoint != nil || s.Tags != nil || s.Kind != "")
}

// splitByVersion returns the spans of each version of the API as a list, or nil if there are none. Spans that fit both
// versions go with those of v1 if there are any. Every other list, including an empty or invalid one, is v2.
func splitByVersion(list []byte) (v1, v2 []byte, err error) {
	if !bytes.Contains(list, []byte(`"binaryAnnotations"`)) && !bytes.Contains(list, []byte(`"endpoint"`)) {
		return nil, list, nil
	}
	var signs []versionSigns
	_ = json.Unmarshal(list, &signs) // the full decoder reports any error
	switch {
	case !slices.ContainsFunc(signs, versionSigns.isV1):
		return nil, list, nil
	case !slices.ContainsFunc(signs, versionSigns.isV2):
		return list, nil, nil
	}
	var all, ofV1, ofV2 []json.RawMessage
	if err := json.Unmarshal(list, &all); err != nil {
		return nil, nil, err
	}
	for i, s := range signs {
		if s.isV2() {
			ofV2 = append(ofV2, all[i])
		} else {
			ofV1 = append(ofV1, all[i])
		}
	}
	if v1, err = json.Marshal(ofV1); err == nil {
		v2, err = json.Marshal(ofV2)
	}
	return v1, v2, err
}

// spanV2 is a span of API v2. The type of Zipkin's Go library hides unknown fields, and reads an
// ID that is a JSON number without its first and last digit.
type spanV2 struct {
	TraceID, ParentID, ID, Name, Kind string
	Timestamp, Duration               uint64
	Debug, Shared                     bool
	LocalEndpoint, RemoteEndpoint     *zipkin.Endpoint
	Annotations                       []struct {
		Timestamp uint64
		Value     string
	}
	Tags map[string]string
}

var (
	spanV2Fields = lenient.NewFields("a span", "traceId", "parentId", "id", "name", "kind", "timestamp", "duration", "debug", "shared",
		"localEndpoint", "remoteEndpoint", "annotations", "tags")
	endpointFields   = lenient.NewFields("an endpoint", "serviceName", "ipv4", "ipv6", "port")
	annotationFields = lenient.NewFields("an annotation", "timestamp", "value", "endpoint")
)

// maxTagsHint is the most tags for which a span gets room before they are read.
const maxTagsHint = 64

// decodeV2 reads spans that have only the fields and types of API v2, in one pass.
func decodeV2(list []byte) (spans []*spanV2, err error) {
	tags := 0 // of the last span; a map that grows costs more than its decoding
	err = eachElement(list, func(d *jsontext.Decoder) error {
		s := &spanV2{Tags: make(map[string]string, tags)}
		err := jsonv2.UnmarshalDecode(d, &s)
		if tags = 0; s != nil { // the tags of a span pay for one map, and not for that of each null after it
			spans, tags = append(spans, s), min(len(s.Tags), maxTagsHint)
		}
		return err
	})
	return spans, err
}

// decodeOddV2 is decodeV2 for what Zipkin's own server also accepts: unknown fields, quoted numbers, tags that are
// numbers, and invalid addresses.
func decodeOddV2(list []byte, report *lenient.Report) (spans []*spanV2, err error) {
	if list, err = normalizeList(list, report, func(s map[string]any) map[string]any { return normalizeV2(s, report) }); err == nil {
		err = json.Unmarshal(list, &spans)
	}
	return spans, err
}

// decodeList is json.Unmarshal that keeps numbers as they are written.
func decodeList(list []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(list))
	d.UseNumber()
	if err := d.Decode(into); err != nil {
		return err
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return errors.New("something comes after the list")
	}
	return nil
}

// normalizeList rewrites each span of a list.
func normalizeList(list []byte, report *lenient.Report, normalize func(map[string]any) map[string]any) ([]byte, error) {
	var spans []map[string]any
	if err := decodeList(list, &spans); err != nil {
		return nil, fmt.Errorf("want a list of spans: %w", err)
	}
	spans = slices.DeleteFunc(spans, func(s map[string]any) bool { return s == nil })
	for i, s := range spans {
		spans[i] = normalize(s)
	}
	return json.Marshal(withinMaxTags(spans, report, func(s map[string]any) int {
		tagsOfV1, _ := s["binaryAnnotations"].([]any)
		return len(tagsOfV1)
	}))
}

func (s *spanV2) model(report *lenient.Report) (*zipkin.SpanModel, error) {
	out := &zipkin.SpanModel{Name: s.Name, Kind: zipkin.Kind(s.Kind), Duration: time.Duration(s.Duration) * time.Microsecond,
		Timestamp: time.Unix(0, int64(s.Timestamp)*1000), LocalEndpoint: s.LocalEndpoint, RemoteEndpoint: s.RemoteEndpoint, Tags: s.Tags}
	checkMicros(s.Timestamp, report)
	id, err := strconv.ParseUint(s.ID, 16, 64)
	if out.ID = zipkin.ID(id); err != nil || id == 0 {
		return nil, fmt.Errorf("id %.40q: want 1 to 16 hexadecimal digits, not all zero", s.ID)
	}
	if s.TraceID != "" { // a span without one is rejected individually later
		if out.TraceID, err = zipkin.TraceIDFromHex(s.TraceID); err != nil {
			return nil, fmt.Errorf("traceId %.40q: want 1 to 32 hexadecimal digits", s.TraceID)
		}
	}
	if s.ParentID != "" {
		if id, err = strconv.ParseUint(s.ParentID, 16, 64); err != nil {
			return nil, fmt.Errorf("parentId %.40q: want 1 to 16 hexadecimal digits", s.ParentID)
		}
		out.ParentID = new(zipkin.ID(id))
	}
	for _, a := range s.Annotations {
		if a.Timestamp == 0 {
			return nil, fmt.Errorf("annotation %.40q has no timestamp", a.Value)
		}
		out.Annotations = append(out.Annotations, zipkin.Annotation{Timestamp: time.Unix(0, int64(a.Timestamp)*1000), Value: a.Value})
	}
	return out, nil
}

// normalizeV2 gives the fields of a span the names and types of spanV2.
func normalizeV2(s map[string]any, report *lenient.Report) map[string]any {
	s = lenient.Rename(s, spanV2Fields, report)
	normalizeCommon(s, report)
	toStrings(s, "kind")
	normalizeEndpoint(s, "localEndpoint", report)
	normalizeEndpoint(s, "remoteEndpoint", report)
	if tags, ok := s["tags"].(map[string]any); ok {
		dropNulls(tags)
		for k := range tags {
			toStrings(tags, k)
		}
	}
	return s
}

// normalizeCommon normalizes the fields that spans have in both versions of the API.
func normalizeCommon(s map[string]any, report *lenient.Report) {
	toIntegers(s, report, "timestamp", "duration")
	toStrings(s, "name")
	if s["parentId"] == json.Number("0") {
		delete(s, "parentId")
	}
	for _, name := range []string{"debug", "shared"} {
		if text, ok := s[name].(string); ok {
			s[name] = strings.EqualFold(text, "true")
		}
	}
	notes, _ := s["annotations"].([]any)
	for i, n := range notes {
		if n, ok := n.(map[string]any); ok {
			n = lenient.Rename(n, annotationFields, report)
			toIntegers(n, report, "timestamp")
			toStrings(n, "value")
			normalizeEndpoint(n, "endpoint", report)
			notes[i] = n
		}
	}
}

func normalizeEndpoint(o map[string]any, name string, report *lenient.Report) {
	e, ok := o[name].(map[string]any)
	if !ok {
		return
	}
	e = lenient.Rename(e, endpointFields, report)
	toIntegers(e, report, "port")
	for _, ip := range []string{"ipv4", "ipv6"} {
		// Only API v2 needs an address: v1, which calls the object "endpoint", keeps any text.
		if text, ok := e[ip].(string); ok && name != "endpoint" && net.ParseIP(text) == nil {
			if delete(e, ip); text != "" {
				report.Add(reasons.InvalidValue, "%s.%s %.40q is not an IP address", name, ip, text)
			}
		}
	}
	o[name] = e
}

func dropNulls(o map[string]any) {
	for k, v := range o {
		if v == nil {
			delete(o, k)
		}
	}
}

// toIntegers converts the named fields to integers from any notation, such as "5", 5.0 or 5e3. Negative
// values become 0, as in Zipkin.
func toIntegers(o map[string]any, report *lenient.Report, names ...string) {
	for _, name := range names {
		text := ""
		switch v := o[name].(type) {
		case string:
			text = strings.TrimSpace(v)
		case json.Number:
			text = v.String()
		}
		n, ok := lenient.Integer(text, 64, lenient.Almost)
		if !ok {
			continue
		}
		if n.Sign() < 0 {
			report.Add(reasons.InvalidValue, "%s %s is negative, and is stored as 0", name, text)
			n.SetInt64(0)
		}
		o[name] = json.Number(n.String())
	}
}

// toStrings makes strings of fields that are numbers or booleans.
func toStrings(o map[string]any, names ...string) {
	for _, name := range names {
		switch v := o[name].(type) {
		case json.Number, bool:
			o[name] = fmt.Sprint(v)
		}
	}
}
