// Package tempotest writes small blocks in Tempo's formats, for tests of the import.
package tempotest

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	pq "github.com/parquet-go/parquet-go"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	it "github.com/clewtrace/clew/internal/transfer/importer/importertest"
)

// Encoding writes blocks with Tempo's schema, reduced to the columns that an import reads.
type Encoding string

// The encodings that an import reads.
const V4, V5 Encoding = "vParquet4", "vParquet5"

type row = map[string]any

func (e Encoding) list(element pq.Node) pq.Node {
	if e == V4 {
		return pq.List(element)
	}
	return pq.Repeated(element)
}

func (e Encoding) withAttributes(g pq.Group) pq.Group {
	g["DroppedAttributesCount"] = pq.Int(32)
	g["Attrs"] = e.list(pq.Group{"Key": pq.Encoded(pq.String(), &pq.RLEDictionary), "IsArray": pq.Leaf(pq.BooleanType), "Value": e.list(pq.String()), "ValueInt": e.list(pq.Int(64)),
		"ValueDouble": e.list(pq.Leaf(pq.DoubleType)), "ValueBool": e.list(pq.Leaf(pq.BooleanType)), "ValueUnsupported": pq.Optional(pq.String())})
	return g
}

func (e Encoding) schema() *pq.Schema {
	id, text, long := pq.Leaf(pq.ByteArrayType), pq.String(), pq.Int(64)
	span := e.withAttributes(pq.Group{"SpanID": id, "ParentSpanID": id, "Name": text, "Kind": long, "TraceState": text, "StartTimeUnixNano": long, "DurationNano": long,
		"StatusCode": long, "StatusMessage": text, "DroppedEventsCount": pq.Int(32), "DroppedLinksCount": pq.Int(32),
		"Events": e.list(e.withAttributes(pq.Group{"TimeSinceStartNano": long, "Name": text})),
		"Links":  e.list(e.withAttributes(pq.Group{"TraceID": id, "SpanID": id, "TraceState": text}))})
	resource := e.withAttributes(pq.Group{"ServiceName": text})
	if e == V4 {
		span["HttpStatusCode"], resource["K8sPodName"] = pq.Optional(long), pq.Optional(text)
		span["DedicatedAttributes"] = pq.Group{"String01": pq.Optional(text), "String02": pq.Optional(text)}
	} else {
		span["DedicatedAttributes"] = pq.Group{"String01": pq.Repeated(text), "String02": pq.Repeated(text), "Int01": pq.Repeated(long)}
		resource["DedicatedAttributes"] = pq.Group{"String01": pq.Repeated(text)}
	}
	return pq.NewSchema("Trace", pq.Group{"TraceID": id, "rs": e.list(pq.Group{"Resource": resource,
		"ss": e.list(pq.Group{"Scope": e.withAttributes(pq.Group{"Name": text, "Version": text}), "Spans": e.list(span)})})})
}

const dedicated = `[{"n":"unused"},{"s":"resource","n":"k8s.pod.name"},{"n":"http.status_code","t":"int"},{"scope":"span","name":"user","type":"string"}]`

// trace returns a row, and the same trace as OTLP.
func (e Encoding) trace(n uint64, at time.Time) (row, []byte) {
	attribute := func(key, column string, isArray bool, value any) row {
		return row{"Key": key, "IsArray": isArray, column: value}
	}
	start := at.UnixNano() + int64(n)
	first := row{"SpanID": []byte("12345678"), "Name": "GET", "Kind": int64(2), "TraceState": "ot=th:c", "StartTimeUnixNano": start, "DurationNano": int64(5),
		"StatusCode": int64(2), "StatusMessage": "no", "DroppedAttributesCount": int32(1), "DroppedEventsCount": int32(2), "DroppedLinksCount": int32(3),
		"Attrs": []row{attribute("empty", "Value", false, []string{""}), attribute("one", "Value", true, []string{"x"}), attribute("ints", "ValueInt", true, []int64{-1, 0}),
			attribute("double", "ValueDouble", false, []float64{0.5}), attribute("bools", "ValueBool", true, []bool{false, true}), attribute("none", "Value", true, []string{}),
			attribute("long", "Value", false, []string{strings.Repeat("é", 100)}),
			attribute("map", "ValueUnsupported", false, `{"kvlistValue":{"values":[{"key":"k","value":{"bytesValue":"AQID"}}]}}`)},
		"Events": []row{{"TimeSinceStartNano": int64(-7), "Name": "early"}, {"TimeSinceStartNano": int64(1), "Name": "late", "Attrs": []row{attribute("n", "ValueInt", false, []int64{4})}}},
		"Links":  []row{{"TraceID": it.TraceID(9), "SpanID": []byte("87654321"), "TraceState": "a=b"}}}
	second := row{"SpanID": []byte("22222222"), "ParentSpanID": []byte("12345678"), "StartTimeUnixNano": start}
	resource, user := row{"ServiceName": "shop"}, `{"stringValue":"ann"}`
	if e == V4 {
		first["HttpStatusCode"], first["DedicatedAttributes"], resource["K8sPodName"] = int64(503), row{"String02": "ann"}, "pod-1"
	} else {
		first["DedicatedAttributes"], resource["DedicatedAttributes"] = row{"String02": []string{"ann", "bob"}, "Int01": []int64{503}}, row{"String01": []string{"pod-1"}}
		user = `{"arrayValue":{"values":[{"stringValue":"ann"},{"stringValue":"bob"}]}}`
	}
	r := row{"TraceID": it.TraceID(n), "rs": []row{
		{"Resource": resource, "ss": []row{{"Scope": row{"Name": "no spans"}}, {"Scope": row{"Name": "lib", "Version": "1", "Attrs": []row{attribute("s", "ValueBool", false, []bool{true})}}, "Spans": []row{first}}}},
		{"Resource": row{"ServiceName": ""}, "ss": []row{{"Scope": row{"Name": ""}, "Spans": []row{second}}}}}}

	var want tracepb.TracesData
	it.Must(0, protojson.Unmarshal(fmt.Appendf(nil, `{"resourceSpans":[
	{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"shop"}},{"key":"k8s.pod.name","value":{"stringValue":"pod-1"}}]},
	 "scopeSpans":[{"scope":{"name":"lib","version":"1","attributes":[{"key":"s","value":{"boolValue":true}}]},"spans":[
	  {"spanId":"MTIzNDU2Nzg=","name":"GET","kind":2,"traceState":"ot=th:c","startTimeUnixNano":"%[1]d","endTimeUnixNano":"%[2]d","status":{"code":2,"message":"no"},
	   "droppedAttributesCount":1,"droppedEventsCount":2,"droppedLinksCount":3,
	   "attributes":[{"key":"empty","value":{"stringValue":""}},{"key":"one","value":{"arrayValue":{"values":[{"stringValue":"x"}]}}},
	    {"key":"ints","value":{"arrayValue":{"values":[{"intValue":"-1"},{"intValue":"0"}]}}},{"key":"double","value":{"doubleValue":0.5}},
	    {"key":"bools","value":{"arrayValue":{"values":[{"boolValue":false},{"boolValue":true}]}}},{"key":"none","value":{"arrayValue":{}}},
	    {"key":"map","value":{"kvlistValue":{"values":[{"key":"k","value":{"bytesValue":"AQID"}}]}}},
	    {"key":"http.status_code","value":{"intValue":"503"}},{"key":"user","value":%[3]s}],
	   "events":[{"timeUnixNano":"%[4]d","name":"early"},{"timeUnixNano":"%[5]d","name":"late","attributes":[{"key":"n","value":{"intValue":"4"}}]}],
	   "links":[{"traceId":"AAAAAAAAAAAAAAAAAAAACQ==","spanId":"ODc2NTQzMjE=","traceState":"a=b"}]}]}]},
	{"scopeSpans":[{"spans":[{"spanId":"MjIyMjIyMjI=","parentSpanId":"MTIzNDU2Nzg=","startTimeUnixNano":"%[1]d","endTimeUnixNano":"%[1]d"}]}]}]}`,
		start, start+5, user, start-7, start+1), &want))
	for i, rs := range want.ResourceSpans {
		span := rs.ScopeSpans[0].Spans[0]
		if span.TraceId = it.TraceID(n); i == 0 {
			span.Attributes = append([]*commonpb.KeyValue{it.Text("long", strings.Repeat("é", 100))}, span.Attributes...)
		}
	}
	return r, it.Must(proto.Marshal(&want))
}

// File returns data.parquet, and the spans of each row group. Each trace has two spans, which start just after at.
func (e Encoding) File(groups, traces uint64, at time.Time) (data []byte, want [][]byte) {
	var b bytes.Buffer
	schema := e.schema()
	w := pq.NewWriter(&b, schema, pq.PageBufferSize(1024))
	for g := range groups {
		want = append(want, nil)
		for n := range traces {
			r, otlp := e.trace(1+g*traces+n, at)
			it.Must(0, w.Write(r))
			want[g] = append(want[g], otlp...)
		}
		it.Must(0, w.Flush())
	}
	it.Must(0, w.Close())
	return b.Bytes(), want
}

// Meta returns meta.json for a File with the same time.
func (e Encoding) Meta(at time.Time) string {
	return fmt.Sprintf(`{"format":%q,"startTime":%q,"endTime":%q,"totalObjects":7,"dedicatedColumns":%s}`,
		e, at.Format(time.RFC3339), at.Add(time.Second).Format(time.RFC3339), dedicated)
}
