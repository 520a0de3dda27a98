package tempo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	pq "github.com/parquet-go/parquet-go"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/cmd/internal/importer"
	it "github.com/clewtrace/clew/cmd/internal/importer/importertest"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/backend/s3"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/vfs"
)

// encoding writes blocks with Tempo's schema, reduced to the columns that an import reads.
type encoding string

const v4, v5 encoding = "vParquet4", "vParquet5"

type row = map[string]any

func (e encoding) list(element pq.Node) pq.Node {
	if e == v4 {
		return pq.List(element)
	}
	return pq.Repeated(element)
}

func (e encoding) withAttributes(g pq.Group) pq.Group {
	g["DroppedAttributesCount"] = pq.Int(32)
	g["Attrs"] = e.list(pq.Group{"Key": pq.Encoded(pq.String(), &pq.RLEDictionary), "IsArray": pq.Leaf(pq.BooleanType), "Value": e.list(pq.String()), "ValueInt": e.list(pq.Int(64)),
		"ValueDouble": e.list(pq.Leaf(pq.DoubleType)), "ValueBool": e.list(pq.Leaf(pq.BooleanType)), "ValueUnsupported": pq.Optional(pq.String())})
	return g
}

func (e encoding) schema() *pq.Schema {
	id, text, long := pq.Leaf(pq.ByteArrayType), pq.String(), pq.Int(64)
	span := e.withAttributes(pq.Group{"SpanID": id, "ParentSpanID": id, "Name": text, "Kind": long, "TraceState": text, "StartTimeUnixNano": long, "DurationNano": long,
		"StatusCode": long, "StatusMessage": text, "DroppedEventsCount": pq.Int(32), "DroppedLinksCount": pq.Int(32),
		"Events": e.list(e.withAttributes(pq.Group{"TimeSinceStartNano": long, "Name": text})),
		"Links":  e.list(e.withAttributes(pq.Group{"TraceID": id, "SpanID": id, "TraceState": text}))})
	resource := e.withAttributes(pq.Group{"ServiceName": text})
	if e == v4 {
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
func (e encoding) trace(n uint64) (row, []byte) {
	attribute := func(key, column string, isArray bool, value any) row {
		return row{"Key": key, "IsArray": isArray, column: value}
	}
	start := int64(1_900_000_000e9 + n)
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
	if e == v4 {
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

// file returns data.parquet, and the spans of each row group.
func (e encoding) file(groups, traces uint64) (data []byte, want [][]byte) {
	var b bytes.Buffer
	schema := e.schema()
	w := pq.NewWriter(&b, schema, pq.PageBufferSize(1024))
	for g := range groups {
		want = append(want, nil)
		for n := range traces {
			r, otlp := e.trace(1 + g*traces + n)
			it.Must(0, w.Write(r))
			want[g] = append(want[g], otlp...)
		}
		it.Must(0, w.Flush())
	}
	it.Must(0, w.Close())
	return b.Bytes(), want
}

func (e encoding) meta() string {
	return fmt.Sprintf(`{"format":%q,"startTime":"2030-03-17T17:46:40Z","endTime":"2030-03-17T17:46:41Z","totalObjects":7,"dedicatedColumns":%s}`, e, dedicated)
}

// storeWith returns a store with one block that has some objects.
func storeWith(t *testing.T, objects map[string]string) backend.Store {
	store := it.Must(local.Open(vfs.NewMemory(), "tempo"))
	t.Cleanup(func() { store.Close() })
	addBlock(store, "acme", objects)
	return store
}

func addBlock(store backend.Store, tenant string, objects map[string]string) {
	folder := tenant + "/" + uuid.NewString() + "/"
	for name, content := range objects {
		it.Must(0, store.Put(context.Background(), folder+name, []byte(content)))
	}
}

func onlyUnit(t *testing.T, store backend.Store) importer.Unit {
	t.Helper()
	units := it.Must(List(t.Context(), store, "acme")).Units
	if len(units) != 1 {
		t.Fatalf("%d units", len(units))
	}
	return units[0]
}

func TestReadsBothEncodings(t *testing.T) {
	for _, e := range []encoding{v4, v5} {
		t.Run(string(e), func(t *testing.T) {
			data, want := e.file(3, 150) // more entries than a cursor decodes at a time
			u := onlyUnit(t, storeWith(t, map[string]string{metaObject: e.meta(), dataObject: string(data)}))
			if from := uint64(1_900_000_000e9); u.Times != (importer.Range{From: from, To: from + uint64(2*time.Second)}) {
				t.Errorf("times: %v", u.Times)
			}
			if n := it.Must(u.Count(t.Context())); n != 900 {
				t.Errorf("%d spans", n)
			}
			out := &it.Output{Done: map[int]bool{1: true}}
			if err := u.Read(t.Context(), importer.Always, out); err != nil || len(out.Problems) > 0 {
				t.Fatal(err, out.Problems)
			}
			it.SameSpans(t, out.OTLP, slices.Concat(want[0], want[2]))
		})
	}
}

func TestReadsBucketWithoutWriting(t *testing.T) {
	bucket := it.Must(s3.Open(s3test.Start(t).Config(), "tempo", nil))
	defer bucket.Close()
	data, want := v4.file(2, 3)
	addBlock(bucket, "acme", map[string]string{metaObject: v4.meta(), dataObject: string(data)})
	store := backend.Guard(bucket, func(context.Context) error {
		t.Error("the import writes to Tempo's bucket")
		return errors.ErrUnsupported
	})
	out := &it.Output{}
	if names := it.Must(Tenants(t.Context(), store)); !slices.Equal(names, []string{"acme"}) {
		t.Errorf("tenants: %v", names)
	}
	it.Must(0, onlyUnit(t, store).Read(t.Context(), importer.Always, out))
	it.SameSpans(t, out.OTLP, slices.Concat(want...))
}

func TestLists(t *testing.T) {
	store := storeWith(t, map[string]string{metaObject: v5.meta(), dataObject: "12345"})
	addBlock(store, "acme", map[string]string{compactedObject: v5.meta(), dataObject: "1"})
	addBlock(store, "acme-2", map[string]string{metaObject: v4.meta(), dataObject: "1"})
	for _, key := range []string{"tempo_cluster_seed.json", "acme/index.json.gz", "overrides/acme/overrides.json"} {
		it.Must(0, store.Put(t.Context(), key, []byte("{}")))
	}
	if names := it.Must(Tenants(t.Context(), store)); !slices.Equal(names, []string{"acme", "acme-2"}) {
		t.Errorf("tenants: %v", names)
	}
	if got := it.Must(List(t.Context(), store, "acme")); len(got.Units) != 1 || got.Compacted != 1 || got.Traces != 7 || got.Bytes != 5 {
		t.Errorf("%+v", got)
	}
	if _, err := Tenants(t.Context(), storeWith(t, nil)); err == nil || !strings.Contains(err.Error(), "TENANT/BLOCK-ID/meta.json") {
		t.Errorf("an empty folder: %v", err)
	}
}

func TestNamesWhatItCannotRead(t *testing.T) {
	data, _ := v5.file(1, 2)
	var foreign bytes.Buffer
	it.Must(0, pq.Write(&foreign, []struct{ Order int }{{1}}))
	for want, objects := range map[string]map[string]string{
		`its encoding is "vParquet3"`:     {metaObject: encoding("vParquet3").meta(), dataObject: string(data)},
		`its encoding is "v2"`:            {metaObject: encoding("v2").meta(), "data": "x"},
		"meta.json is damaged":            {metaObject: "{", dataObject: string(data)},
		"meta.json names no encoding":     {metaObject: "{}", dataObject: string(data)},
		"meta.json is missing":            {dataObject: string(data)},
		"data.parquet is missing":         {metaObject: v5.meta()},
		"data.parquet: parquet: file too": {metaObject: v5.meta(), dataObject: ""},
		"data.parquet: parquet: ":         {metaObject: v5.meta(), dataObject: string(data[:len(data)/2])},
		"the column TraceID is missing":   {metaObject: v5.meta(), dataObject: foreign.String()},
	} {
		u := onlyUnit(t, storeWith(t, objects))
		if err := u.Read(t.Context(), importer.Always, &it.Output{}); err == nil || !strings.Contains(err.Error(), want) || !strings.HasPrefix(u.Name, "block acme/") {
			t.Errorf("%s: got %v, want %q", u.Name, err, want)
		}
	}
}

// TestDamagedPage changes a span ID, which only the page's checksum can show.
func TestDamagedPage(t *testing.T) {
	data, want := v5.file(2, 2)
	data[bytes.Index(data, []byte("1234567822222222"))] ^= 1
	out := &it.Output{}
	err := onlyUnit(t, storeWith(t, map[string]string{metaObject: v5.meta(), dataObject: string(data)})).Read(t.Context(), importer.Always, out)
	if err != nil || len(out.Problems) != 1 || !strings.Contains(out.Problems[0], "row group 1 of 2: column rs.ss.Spans.SpanID") || !strings.Contains(out.Problems[0], "checksum") {
		t.Errorf("%v, %q", err, out.Problems)
	}
	it.SameSpans(t, out.OTLP, want[1])
}

// failingBucket is a bucket that answers only the first reads of ranges.
type failingBucket struct {
	backend.Store
	reads *int
}

func (failingBucket) Local() bool { return false }

func (b failingBucket) ReadRange(ctx context.Context, key string, off, length int64) ([]byte, error) {
	if *b.reads--; *b.reads < 0 {
		return nil, errors.New("connection refused")
	}
	return b.Store.ReadRange(ctx, key, off, length)
}

func TestOutageIsNotDamage(t *testing.T) {
	data, _ := v5.file(1, 2)
	for _, reads := range []int{0, 10} {
		store := failingBucket{storeWith(t, map[string]string{metaObject: v5.meta(), dataObject: string(data)}), &reads}
		if err := onlyUnit(t, store).Read(t.Context(), importer.Always, &it.Output{}); !errors.Is(err, importer.ErrSourceDown) {
			t.Errorf("got %v", err)
		}
	}
}
