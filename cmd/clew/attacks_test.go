package main

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	_ "google.golang.org/grpc/encoding/gzip" // registers gzip
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"
)

// allocated is how much memory the process takes while fn runs, with all that it gives back.
func allocated(fn func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	fn()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// packed is 32 MiB of zeros, compressed.
func packed(t *testing.T, open func(io.Writer) (io.WriteCloser, error)) string {
	t.Helper()
	var b bytes.Buffer
	w, err := open(&b)
	if err != nil {
		t.Fatal(err)
	}
	for range 32 {
		if _, err := w.Write(make([]byte, 1<<20)); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// TestBombs sends decompression bombs in every supported encoding.
func TestBombs(t *testing.T) {
	c := gatewayConfig(t)
	c.SelfTracing.Enabled = false
	c.Distributor.MaxRequestBytes, c.Frontend.MaxUploadBytes = 1<<20, 1<<20
	bombs := map[string]string{
		"gzip":            packed(t, func(w io.Writer) (io.WriteCloser, error) { return gzip.NewWriterLevel(w, gzip.BestSpeed) }),
		"deflate":         packed(t, func(w io.Writer) (io.WriteCloser, error) { return zlib.NewWriterLevel(w, zlib.BestSpeed) }),
		"zstd":            packed(t, func(w io.Writer) (io.WriteCloser, error) { return zstd.NewWriter(w, zstd.WithEncoderConcurrency(1)) }),
		"lz4":             packed(t, func(w io.Writer) (io.WriteCloser, error) { return lz4.NewWriter(w), nil }),
		"x-snappy-framed": packed(t, func(w io.Writer) (io.WriteCloser, error) { return snappy.NewBufferedWriter(w), nil }),
		"snappy":          string(snappy.Encode(nil, make([]byte, 32<<20))),
	}
	bombs["zlib"] = bombs["deflate"]
	codesOf := map[string]int{"gzip": 413, "deflate": 413, "zlib": 413, "zstd": 413, "lz4": 413, "x-snappy-framed": 413, "snappy": 413}
	bombs["gzip, gzip"], codesOf["gzip, gzip"] = bombs["gzip"], 400
	bombs["snappy "], codesOf["snappy "] = "\xff\xff\xff\xff\x0f", 413                                   // says that it is 4 GiB, and has nothing
	bombs["zstd "], codesOf["zstd "] = "\x28\xb5\x2f\xfd\x00\xa8\x01\x00\x00", 400                       // wants a window of 2 GiB
	bombs["lz4 "], codesOf["lz4 "] = "\x04\x22\x4d\x18\x6c\x70\xff\xff\xff\xff\xff\xff\xff\x7f\x00", 400 // says that it is 8 EiB
	runFor(t, c, func(addr map[string]string) {
		base := "http://" + addr["ports.gateway"] + "/api/traces/v1/a"
		for name, bomb := range bombs {
			for _, kind := range []string{"application/x-protobuf", "application/json"} {
				var code int
				var answer string
				if n := allocated(func() {
					code, answer = send(t, "POST", base+"/v1/traces", bomb, "Content-Type", kind, "Content-Encoding", strings.TrimSpace(name), "Authorization", "Bearer writer-a")
				}); n > 24<<20 {
					t.Errorf("%s, %s: %d bytes took %d MiB of memory", name, kind, len(bomb), n>>20)
				}
				if code != codesOf[name] {
					t.Errorf("%s, %s: %d %.200s, want %d", name, kind, code, answer, codesOf[name])
				}
			}
		}
		// What is uploaded to be looked at is never decompressed.
		if code, answer := send(t, "POST", base+"/api/transform", bombs["gzip"], "Content-Encoding", "gzip", "Authorization", "Bearer reader-a"); code != 400 {
			t.Errorf("upload: %d %.200s", code, answer)
		}
		if code, answer := send(t, "POST", base+"/api/transform", strings.Repeat(" ", 2<<20), "Authorization", "Bearer reader-a"); code != 413 {
			t.Errorf("large upload: %d %.200s", code, answer)
		}

		conn, err := grpc.NewClient(addr["ports.gateway_grpc"], grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		var zeros emptypb.Empty // what it does not know it keeps
		zeros.ProtoReflect().SetUnknown(protowire.AppendBytes(protowire.AppendTag(nil, 100, protowire.BytesType), make([]byte, 32<<20)))
		for _, name := range []string{"gzip", "zstd", "snappy"} {
			ctx := metadata.AppendToOutgoingContext(t.Context(), "x-scope-orgid", "a", "authorization", "Bearer writer-a")
			err := conn.Invoke(ctx, "/opentelemetry.proto.collector.trace.v1.TraceService/Export", &zeros, new(emptypb.Empty), grpc.UseCompressor(name))
			if status.Code(err) != codes.ResourceExhausted || !strings.Contains(err.Error(), "larger than max") {
				t.Errorf("gRPC, %s: %v", name, err)
			}
		}
	})
}

// nested is a value in lists in lists, as a span in OTLP.
func nested(levels int) string {
	// From the inside out, as lengths come first. Each level is AnyValue.array_value.values.
	b := make([]byte, 24*levels+1000)
	at := len(b)
	put := func(p []byte) { at -= len(p); copy(b[at:], p) }
	wrap := func(fields ...protowire.Number) {
		for _, f := range fields {
			put(protowire.AppendVarint(protowire.AppendTag(nil, f, protowire.BytesType), uint64(len(b)-at)))
		}
	}
	put([]byte{0x10, 1}) // true
	for range levels {
		wrap(1, 5)
	}
	wrap(2)                  // KeyValue.value
	put([]byte("\x0a\x01k")) // KeyValue.key
	wrap(9)                  // Span.attributes
	put([]byte("\x0a\x10aaaaaaaaaaaaaaaa\x12\x08bbbbbbbb"))
	wrap(2, 2, 1) // of a scope, of a resource, of a request
	return string(b[at:])
}

// TestDepths sends input nested a hundred thousand levels deep to every parser of nested data. A stack
// overflow would kill the process.
func TestDepths(t *testing.T) {
	const levels = 100_000
	c := gatewayConfig(t)
	c.SelfTracing.Enabled = false
	deep := func(before, open, inside, close, after string) string {
		return before + strings.Repeat(open, levels) + inside + strings.Repeat(close, levels) + after
	}
	span := `{"resourceSpans":[{"scopeSpans":[{"spans":[{"traceId":"00000000000000000000000000000001","spanId":"0000000000000001","attributes":[{"key":"k","value":`
	jsons := []string{
		deep(span, `{"arrayValue":{"values":[`, `{"boolValue":true}`, `]}}`, `}]}]}]}]}`),
		deep(span, `{"kvlistValue":{"values":[{"key":"k","value":`, `{"boolValue":true}`, `}]}}`, `}]}]}]}]}`),
		deep("", "[", "", "]", ""), deep("", `{"a":`, "1", "}", ""), strings.Repeat("[", levels), strings.Repeat(`{"resourceSpans":`, levels),
		deep(`{"unknown":`, "[", "", "]", `,"resourceSpans":[]}`), deep(`{"result":`, `{"result":`, "{}", "}", "}"),
	}
	out := runFor(t, c, func(addr map[string]string) {
		base := "http://" + addr["ports.gateway"] + "/api/traces/v1/a"
		for i, doc := range jsons {
			for path, token := range map[string]string{"/v1/traces": "writer-a", "/api/transform": "reader-a"} {
				if code, answer := send(t, "POST", base+path, doc, "Content-Type", "application/json", "Authorization", "Bearer "+token); code != 400 && code != 200 || strings.Contains(answer, "panic") {
					t.Errorf("%s, document %d: %d %.200s", path, i, code, answer)
				}
			}
		}
		for _, c := range []struct{ name, body, want string }{
			{"three lists", nested(3), "200 "},
			{"lists", nested(1000), "200 \n(\b\x01\x12$spans refused: 1 malformed_attribute"},
			{"groups", strings.Repeat("\x0b", levels), "400 "},
		} {
			if code, answer := send(t, "POST", base+"/v1/traces", c.body, "Content-Type", "application/x-protobuf", "Authorization", "Bearer writer-a"); !strings.HasPrefix(fmt.Sprint(code, " ", answer), c.want) || code == 200 && len(answer) != len(c.want)-4 {
				t.Errorf("protobuf, %s: %d %q, want %q", c.name, code, answer, c.want)
			}
		}
		code, answer := send(t, "POST", base+"/v1/traces", nested(levels), "Content-Type", "application/x-protobuf", "Authorization", "Bearer writer-a")
		if code != 200 || !strings.Contains(answer, "spans refused: 1 too_many_parts") {
			t.Errorf("protobuf, more lists than a span may have parts: %d %q", code, answer)
		}
		for _, c := range []struct{ port, path, kind, body string }{
			{"jaeger_http", "/api/traces", "application/x-thrift", strings.Repeat("\x0c\x00\x01", levels)},                     // structs in structs
			{"jaeger_http", "/api/traces", "application/x-thrift", strings.Repeat("\x0f\x00\x01\x0f\x7f\xff\xff\xff", levels)}, // lists that say they have two billion lists
			{"zipkin", "/api/v1/spans", "application/x-thrift", "\x0c\x7f\xff\xff\xff"},
			{"zipkin", "/api/v2/spans", "application/json", deep(`[{"traceId":"1","id":"1","tags":{"a":`, "[", "", "]", "}}]")},
			{"zipkin", "/api/v1/spans", "application/json", deep(`[{"traceId":"1","id":"1","binaryAnnotations":[{"key":"a","value":`, `{"a":`, "1", "}", "}]}]")},
			{"zipkin", "/api/v2/spans", "application/x-protobuf", strings.Repeat("\x0b", levels)},
		} {
			if code, answer := send(t, "POST", "http://"+addr["ports."+c.port]+c.path, c.body, "Content-Type", c.kind, "X-Scope-OrgID", "id-of-a"); code != 400 {
				t.Errorf("%s%s, %.20q…: %d %.200s, want 400", c.port, c.path, c.body, code, answer)
			}
		}
		for _, q := range []string{deep("", "(", "{}", ")", ""), deep("{", "(", "true", ")", "}"), "{" + strings.Repeat("!", levels) + "true}", "{ 1 = " + strings.Repeat("-", levels) + "1 }",
			"{ name =~ `" + deep("", "(", "a", ")", "") + "` }", "{}" + strings.Repeat(" | {}", levels/5), "{" + strings.Repeat("true&&", levels/6) + "true}"} {
			// In a request of its own port: the gateway takes no address of this length, nor does any browser.
			ask, cancel := context.WithTimeout(t.Context(), time.Minute)
			if got := streamedQuery(ask, t, addr["ports.tempo_grpc"], q); got != codes.InvalidArgument && got != codes.OK {
				t.Errorf("%.20s…: %s", q, got)
			}
			cancel()
		}
		tags, _ := json.Marshal(map[string]string{"a": strings.Repeat("[", 10_000)})
		for _, q := range []string{"/api/traces?service=x&tags=" + url.QueryEscape(string(tags)), "/api/traces?service=x&tags=" + strings.Repeat("%5B", 10_000), "/tempo/api/search?q=" + strings.Repeat("(", 30_000)} {
			if code, answer := send(t, "GET", base+q, "", "Authorization", "Bearer reader-a"); code != 400 && code != 200 {
				t.Errorf("%.40s…: %d %.200s", q, code, answer)
			}
		}
	})
	if strings.Contains(out, "bug") || strings.Contains(out, "panic") {
		t.Errorf("%.2000s", out)
	}
}

// streamedQuery asks over gRPC, and returns how that ended.
func streamedQuery(ctx context.Context, t *testing.T, addr, q string) codes.Code {
	t.Helper()
	conn, err := grpc.NewClient(addr, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	s, err := conn.NewStream(metadata.AppendToOutgoingContext(ctx, "x-scope-orgid", "id-of-a"), &grpc.StreamDesc{ServerStreams: true}, "/tempopb.StreamingQuerier/Search")
	if err != nil {
		t.Fatal(err)
	}
	var req, got emptypb.Empty
	req.ProtoReflect().SetUnknown(protowire.AppendString(protowire.AppendTag(nil, 8, protowire.BytesType), q))
	if err := s.SendMsg(&req); err != nil {
		t.Fatal(err)
	}
	_ = s.CloseSend()
	for err == nil {
		err = s.RecvMsg(&got)
	}
	if errors.Is(err, io.EOF) {
		return codes.OK
	}
	return status.Code(err)
}

// TestLargeHeaders sends oversized headers to every port, over HTTP/1, HTTP/2 and gRPC.
func TestLargeHeaders(t *testing.T) {
	c := gatewayConfig(t)
	c.SelfTracing.Enabled = false
	runFor(t, c, func(addr map[string]string) {
		var all sync.WaitGroup // closing a connection with grace takes half a second each
		for key, at := range addr {
			for _, two := range []bool{false, true} {
				if two || !strings.Contains(key, "grpc") {
					all.Go(func() { largeHeaders(t, key, at, two) })
				}
			}
		}
		all.Wait()
		if code, _ := fetch(t, "http://"+addr["ports.tempo"]+"/ready"); code != 200 {
			t.Errorf("afterwards: %d", code)
		}
	})
}

func largeHeaders(t *testing.T, port, at string, two bool) {
	p := new(http.Protocols)
	p.SetHTTP1(!two)
	p.SetUnencryptedHTTP2(two)
	client := &http.Client{Transport: &http.Transport{Protocols: p}, Timeout: time.Minute}
	defer client.CloseIdleConnections()
	for name, fill := range map[string][]string{"none": nil, "one": {strings.Repeat("x", 200<<10)}, "many": slices.Repeat([]string{strings.Repeat("y", 25)}, 5000)} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+at+"/nothing", http.NoBody)
		if err != nil {
			t.Error(err)
			return
		}
		r.Header["X-Large"] = fill
		r.Header.Set("Content-Type", "application/grpc")
		r.Header.Set("Te", "trailers")
		resp, err := client.Do(r)
		if err != nil {
			if fill == nil {
				t.Errorf("%s, HTTP/2: %t: %v", port, two, err)
			}
			continue // the connection or the stream was ended
		}
		if resp.Body.Close(); (resp.StatusCode == http.StatusRequestHeaderFieldsTooLarge) != (fill != nil) {
			t.Errorf("%s, HTTP/2: %t, %s: %s", port, two, name, resp.Status)
		}
	}
}
