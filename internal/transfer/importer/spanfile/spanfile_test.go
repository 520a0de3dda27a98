package spanfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"golang.org/x/text/encoding/unicode"

	"github.com/clewtrace/clew/distributor/formats"
	"github.com/clewtrace/clew/distributor/lenient"
	"github.com/clewtrace/clew/distributor/otlpjson"
	"github.com/clewtrace/clew/internal/transfer/importer"
	it "github.com/clewtrace/clew/internal/transfer/importer/importertest"
)

func protoOf(n uint64) string {
	return string(it.Request("shop", it.Span(n, 1, time.Unix(1_900_000_000, 0))))
}

func resourceOf(n int) string {
	return fmt.Sprintf(`{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"shop"}}]},"scopeSpans":[{"spans":[`+
		`{"traceId":"%032x","spanId":"0000000000000001","name":"work","startTimeUnixNano":"1900000000000000000","endTimeUnixNano":"1900000000001000000"}]}]}`, n)
}

func jsonOf(n int) string { return `{"resourceSpans":[` + resourceOf(n) + `]}` }

func jaegerOf(n int) string {
	return fmt.Sprintf(`{"traceID":"%x","spans":[{"traceID":"%[1]x","spanID":"1","operationName":"work","references":null,"startTime":1900000000000000,"duration":1000,"processID":"p1"}],`+
		`"processes":{"p1":{"serviceName":"shop","tags":[]}},"warnings":null}`, n)
}

func zipkinOf(n int) string {
	return fmt.Sprintf(`{"traceId":"%016x","id":"0000000000000001","name":"work","timestamp":1900000000000000,"duration":1000,"localEndpoint":{"serviceName":"shop"}}`, n)
}

func gzipped(text string) string {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	it.Must(io.WriteString(z, text))
	it.Must(0, z.Close())
	return b.String()
}

func zstded(text string) string {
	return string(it.Must(zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))).EncodeAll([]byte(text), nil))
}

// rotated returns a file that was truncated while its writer had it open.
func rotated(text string) string { return strings.Repeat("\x00", 70_001) + text }

func framed(text string) string {
	return string(binary.BigEndian.AppendUint32(nil, uint32(len(text)))) + text
}

func delimited(text string) string {
	return string(binary.AppendUvarint(nil, uint64(len(text)))) + text
}

func read(text string) *it.Output {
	out := &it.Output{}
	if err := Read(strings.NewReader(text), out); err != nil {
		out.Problem(err)
	}
	return out
}

func TestFormats(t *testing.T) {
	lines := jsonOf(1) + "\n" + jsonOf(2) + "\n"
	padding := string(it.Request(strings.Repeat("x", 100))) // after zeros, a varint of one byte would be a frame's length
	for name, text := range map[string]string{
		"protobuf":                protoOf(1) + protoOf(2),
		"delimited protobuf":      delimited(protoOf(1)+padding) + delimited(protoOf(2)),
		"Collector's protobuf":    framed(protoOf(1)) + framed(protoOf(2)),
		"Collector's zstd":        framed(zstded(protoOf(1))) + framed(zstded(protoOf(2))),
		"Collector's zstd JSON":   framed(zstded(jsonOf(1))) + framed(zstded(jsonOf(2))),
		"lines":                   lines,
		"Windows lines":           utf8BOM + strings.ReplaceAll(lines, "\n", "\r\n\r\n"),
		"UTF-16":                  it.Must(unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(lines)),
		"UTF-16 without a mark":   it.Must(unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewEncoder().String(lines)),
		"indented":                strings.NewReplacer("{", "{\n", "[", "[\n").Replace(`{"resource_spans": [` + resourceOf(1) + "," + resourceOf(2) + "]}"),
		"list of requests":        "[\n" + jsonOf(1) + ",\n" + jsonOf(2) + "\n]\n",
		"without line breaks":     jsonOf(1) + jsonOf(2),
		"Jaeger's v3 response":    `{"result":` + jsonOf(1) + "}\n" + `{"result":` + jsonOf(2) + "}",
		"Tempo's responses":       `{"batches":[` + resourceOf(1) + `]} {"trace":` + jsonOf(2) + `,"metrics":{}}`,
		"Jaeger's download":       `{"data":[` + jaegerOf(1) + "," + jaegerOf(2) + `],"total":0,"limit":0,"errors":null}`,
		"resources in lines":      resourceOf(1) + "\n" + resourceOf(2),
		"joined Windows files":    utf8BOM + jsonOf(1) + "\r\n" + utf8BOM + jsonOf(2),
		"a resource in each line": "{\"batches\":[\n" + resourceOf(1) + ",\n" + resourceOf(2) + "]}\n",
		"list in one line":        "[" + jsonOf(1) + "," + jsonOf(2) + "]",
		"Jaeger's single traces":  jaegerOf(1) + "\n" + jaegerOf(2),
	} {
		for how, compress := range map[string]func(string) string{"plain": strings.Clone, "gzip": gzipped, "zstd": zstded,
			"rotated": rotated, "rotated and then compressed": func(text string) string { return gzipped(rotated(text)) },
			"compressed and then rotated": func(text string) string { return rotated(zstded(text)) }} {
			t.Run(name+", "+how, func(t *testing.T) {
				out := read(compress(text))
				if len(out.Problems) > 0 {
					t.Error(out.Problems)
				}
				it.SameSpans(t, out.OTLP, []byte(protoOf(1)+protoOf(2)))
			})
		}
	}
}

func TestZipkinIsReadAsIfSent(t *testing.T) {
	list := "[" + zipkinOf(1) + "," + zipkinOf(2) + "]"
	want := it.Must(formats.ZipkinJSON([]byte(list), new(lenient.Report)))
	for _, text := range []string{list, "[[" + zipkinOf(1) + "],[" + zipkinOf(2) + "]]", zipkinOf(1) + "\n" + zipkinOf(2)} {
		out := read(text)
		if it.SameSpans(t, out.OTLP, want); len(out.Problems) > 0 || len(it.Identities(want)) != 2 {
			t.Error(out.Problems)
		}
	}
}

// Most of the file is late parts, so a batch that ends by its size alone parts some of them from their span.
func TestZipkinPartsStayWithTheirTrace(t *testing.T) {
	const traces, parts = 100, 9
	var lines []string
	for n := 1; n <= traces; n++ {
		part := fmt.Sprintf(`{"traceId":"%016x","id":"0000000000000001","tags":{"late":%q}}`, n, strings.Repeat("x", 1000))
		lines = append(append(lines, zipkinOf(n)), slices.Repeat([]string{part}, parts)...)
	}
	out := read(strings.Join(lines, "\n"))
	copies := 0
	importer.EachSpan(out.OTLP, func(_, span []byte) {
		if importer.StartOf(span) == 1_900_000_000e9 {
			copies++
		}
	})
	if copies != len(lines) || len(out.Problems) > 0 {
		t.Errorf("%d of %d parts have the start of their span: %q", copies, len(lines), out.Problems)
	}
}

func TestJaegerFields(t *testing.T) {
	out := read(`{"spans":[{"traceID":"a1","spanID":"b2","operationName":"GET","startTime":1900000000000000,"duration":7,
	"references":[{"refType":"CHILD_OF","traceID":"a1","spanID":"b1"},{"refType":"FOLLOWS_FROM","traceID":"a2","spanID":"c1"}],
	"tags":[{"key":"span.kind","type":"string","value":"server"},{"key":"error","type":"bool","value":true},{"key":"large","type":"int64","value":9007199254740993},
	 {"key":"quoted","type":"int64","value":"5"},{"key":"whole","type":"float64","value":2},{"key":"bytes","type":"binary","value":"AQID"},{"key":"text","type":"string","value":"12"}],
	"logs":[{"timestamp":1900000000000001,"fields":[{"key":"event","type":"string","value":"retry"}]}],
	"process":{"serviceName":"shop","tags":[{"key":"host","type":"string","value":"a"}]}}],"traceID":"a1"}`)
	want := it.Must(otlpjson.Read([]byte(`{"resourceSpans":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"shop"}},{"key":"host","value":{"stringValue":"a"}}]},
	"scopeSpans":[{"spans":[{"traceId":"000000000000000000000000000000a1","spanId":"00000000000000b2","parentSpanId":"00000000000000b1","name":"GET","kind":2,"status":{"code":2},
	"startTimeUnixNano":"1900000000000000000","endTimeUnixNano":"1900000000000007000","events":[{"timeUnixNano":"1900000000000001000","name":"retry"}],
	"links":[{"traceId":"000000000000000000000000000000a2","spanId":"00000000000000c1","attributes":[{"key":"opentracing.ref_type","value":{"stringValue":"follows_from"}}]}],
	"attributes":[{"key":"large","value":{"intValue":"9007199254740993"}},{"key":"quoted","value":{"intValue":"5"}},{"key":"whole","value":{"doubleValue":2}},
	 {"key":"bytes","value":{"bytesValue":"AQID"}},{"key":"text","value":{"stringValue":"12"}}]}]}]}]}`)))
	it.SameSpans(t, out.OTLP, want.OTLP)
}

func TestDamageIsNamedAndTheRestIsRead(t *testing.T) {
	compressed := gzipped(jsonOf(1)+"\n"+jsonOf(2)+"\n") + gzipped(jsonOf(3))[:40]
	for _, c := range []struct {
		text, want string
		spans      int
	}{
		{jsonOf(1) + "\n" + jsonOf(2)[:18] + "\n" + jsonOf(3), "line 2: JSON near byte", 2},
		{jsonOf(1)[40:] + "\n" + jsonOf(2) + "\n" + jsonOf(3), "line 1: ", 2},
		{jsonOf(1) + "\n" + `{"orders":[]}`, `line 2: an object with the fields "orders"`, 1},
		{`{"resourceSpans":[` + resourceOf(1) + "," + resourceOf(2)[:50], "ends in the middle", 1},
		{`{"resourceSpans":[` + resourceOf(1) + "," + strings.Replace(resourceOf(2), `"0000000000000001"`, `"xyz"`, 1) + "]}", "xyz", 1},
		{protoOf(1) + protoOf(2)[:30], "ResourceSpans 2: the data ends in the middle", 1},
		{protoOf(1) + "\x0a\xff\xff\xff\xff\x0f", "larger than 128 MiB", 1},
		{framed(protoOf(1)) + framed("\x0a\x7f") + framed(protoOf(2)), "message 2: malformed", 2},
		{framed(protoOf(1)) + framed(protoOf(2))[:30], "message 2: it is cut off", 1},
		{compressed, "line 3: the data ends in the middle", 2},
		{`{"data":[` + strings.Replace(jaegerOf(1), `"spanID":"1"`, `"spanID":"?"`, 1) + "," + jaegerOf(2) + "]}", `spanID "?"`, 1},
		{`{"data":[` + strings.Replace(jaegerOf(1), `"processID":"p1"`, `"processID":"p2"`, 1) + "]}", `no process "p2"`, 0},
		{`{"data":null,"errors":[{"code":404,"msg":"trace not found"}]}`, "trace not found", 0},
		{"[" + zipkinOf(1) + "," + strings.Replace(zipkinOf(2), `"0000000000000001"`, `"?"`, 1) + "," + zipkinOf(3) + "]", `span "?"`, 2},
		{"order,price\n1,2\n", "not OTLP", 0},
		{"\x89PNG\r\n\x1a\n\x00", "not OTLP", 0},
		{strings.Repeat("[", 100), "not OTLP", 0},
		{"PAR1\x15\x00", "use clew import tempo", 0},
		{gzipped(strings.Repeat("\x00", 257) + "ustar"), "tar archive", 0},
		{gzipped(gzipped(gzipped(gzipped(gzipped(jsonOf(1)))))), "layers of compression", 0},
	} {
		out := read(c.text)
		if n := len(it.Identities(out.OTLP)); n != c.spans || len(out.Problems) != 1 || !strings.Contains(out.Problems[0], c.want) {
			t.Errorf("%.60q: %d spans and %q, want %d and %q", c.text, n, out.Problems, c.spans, c.want)
		}
	}
}

func TestList(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"a.json", "sub/b", ".hidden", ".git/c"} {
		it.Must(0, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		it.Must(0, os.WriteFile(filepath.Join(dir, name), []byte(jsonOf(1)), 0o600))
	}
	files := List([]string{dir, filepath.Join(dir, "a.json"), filepath.Join(dir, "missing")}, nil)
	var got []string
	for _, u := range files.Units {
		out := &it.Output{}
		err := u.Read(t.Context(), importer.Always, out)
		got = append(got, fmt.Sprint(filepath.Base(u.Name), " ", len(it.Identities(out.OTLP)), os.IsNotExist(err)))
	}
	if want := []string{"a.json 1 false", "b 1 false", "missing 0 true"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	it.Must(0, os.WriteFile(filepath.Join(dir, "a.json"), []byte(jsonOf(1)+jsonOf(2)), 0o600))
	if List([]string{dir}, nil).Units[0].Key == files.Units[0].Key {
		t.Error("a file that has grown would count as imported")
	}
}
