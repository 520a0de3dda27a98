package sampling

import (
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jaegertracing/jaeger-idl/proto-gen/api_v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

const file = `{
  "service_strategies": [
    {"service": "cart", "type": "probabilistic", "param": 0.8, "operation_strategies": [
      {"operation": "GET /", "type": "probabilistic", "param": 0.2}, {"operation": "health", "type": "probabilistic", "param": 0.5}]},
    {"service": "pay", "type": "ratelimiting", "param": 5}
  ],
  "default_strategy": {"type": "probabilistic", "param": 0.25, "operation_strategies": [
    {"operation": "health", "type": "probabilistic", "param": 0}]}
}`

// answers are what services are told by that file, in the JSON of Jaeger's API.
var answers = map[string]string{
	"cart": `{"strategyType":"PROBABILISTIC","probabilisticSampling":{"samplingRate":0.8},"operationSampling":{"defaultSamplingProbability":0.8,"defaultLowerBoundTracesPerSecond":0,"perOperationStrategies":[{"operation":"GET /","probabilisticSampling":{"samplingRate":0.2}},{"operation":"health","probabilisticSampling":{"samplingRate":0.5}}]}}`,
	"pay":  `{"strategyType":"RATE_LIMITING","rateLimitingSampling":{"maxTracesPerSecond":5},"operationSampling":{"defaultSamplingProbability":0.25,"defaultLowerBoundTracesPerSecond":0,"perOperationStrategies":[{"operation":"health","probabilisticSampling":{"samplingRate":0}}]}}`,
	"any":  `{"strategyType":"PROBABILISTIC","probabilisticSampling":{"samplingRate":0.25},"operationSampling":{"defaultSamplingProbability":0.25,"defaultLowerBoundTracesPerSecond":0,"perOperationStrategies":[{"operation":"health","probabilisticSampling":{"samplingRate":0}}]}}`,
}

func newServer(t *testing.T, text string) *Server {
	t.Helper()
	path := filepath.Join(t.TempDir(), "strategies.json")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := New(path, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func ask(s *Server, target string) (int, string) {
	w := httptest.NewRecorder()
	s.Handler().ServeHTTP(w, httptest.NewRequest("GET", target, nil))
	return w.Code, strings.TrimSpace(w.Body.String())
}

func TestHTTP(t *testing.T) {
	s := newServer(t, file)
	for service, want := range answers {
		for _, path := range []string{"/sampling", "/api/sampling"} {
			if code, got := ask(s, path+"?service="+service); code != 200 || got != want {
				t.Errorf("%s: %d\n%s, want\n%s", service, code, got, want)
			}
		}
	}
	for _, target := range []string{"/sampling", "/sampling?service=a&service=b"} {
		if code, _ := ask(s, target); code != 400 {
			t.Errorf("%s: %d", target, code)
		}
	}
	none, err := New("", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if _, got := ask(none, "/sampling?service=any"); got != `{"strategyType":"PROBABILISTIC","probabilisticSampling":{"samplingRate":1}}` {
		t.Errorf("without a file: %s", got)
	}
	noDefault := newServer(t, `{"service_strategies": [{"service": "cart", "type": "probabilistic", "param": 0.8}]}`)
	if _, got := ask(noDefault, "/sampling?service=any"); got != `{"strategyType":"PROBABILISTIC","probabilisticSampling":{"samplingRate":1}}` {
		t.Errorf("without a default: %s", got)
	}
}

// TestGRPC reads the answers as Jaeger's clients do, and compares them with those over HTTP.
func TestGRPC(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	g := grpc.NewServer()
	newServer(t, file).Register(g)
	go g.Serve(l)
	defer g.Stop()
	conn, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for service, want := range answers {
		out := new(emptypb.Empty) // keeps what it does not know
		if err := conn.Invoke(t.Context(), "/jaeger.api_v2.SamplingManager/GetSamplingStrategy", wrapperspb.String(service), out); err != nil {
			t.Fatal(err)
		}
		var got api_v2.SamplingStrategyResponse
		if err := got.Unmarshal(out.ProtoReflect().GetUnknown()); err != nil {
			t.Fatal(err)
		}
		var s Strategy
		if err := json.Unmarshal([]byte(want), &s); err != nil {
			t.Fatal(err)
		}
		if w := s.message(); got.String() != w.String() || got.GetOperationSampling() == nil {
			t.Errorf("%s: %s, want %s", service, &got, w)
		}
	}
}

func TestSpellings(t *testing.T) {
	for _, text := range []string{
		`{"default_strategy":{"type":"probabilistic","param":"0.25"}}`,
		`{"default_strategy":{"type":"Probabilistic","param":0.25,"comment":"a quarter"}}`,
		"\ufeff" + `{"default_strategy":{"type":"probabilistic","param":25e-2}}` + "\r\n",
	} {
		if s, err := parse([]byte(text)); err != nil || s.other.Probabilistic.Rate != 0.25 {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestBadFiles(t *testing.T) {
	for text, want := range map[string]string{
		"{\n\u00a0}": "line 2: found a no-break space",
		`{"default_strategy":{"type":"probabilistic","param":"10%"}}`: `default_strategy: param "10%": want a number`,
		`{"default_strategy":{"type":"probabilistic","rate":0.5}}`:    `unknown field "rate"`,
		`{"defaultStrategy":{"type":"probabilistic","param":0.5}}`:    `unknown field "defaultStrategy"`,
		``: "JSON", `null`: "no strategies", `[]`: "cannot unmarshal",
		`{"default_strategy":{"type":"probabilistic","param":1.5}}`:                                                                                 "from 0 to 1",
		`{"default_strategy":{"type":"adaptive"}}`:                                                                                                  `type "adaptive"`,
		`{"service_strategies":[{"service":"a","type":"ratelimiting","param":0.5}]}`:                                                                "whole number",
		`{"service_strategies":[{"type":"ratelimiting","param":5}]}`:                                                                                "has no service",
		`{"service_strategies":[{"service":"a","type":"ratelimiting","param":5},{"service":"a","type":"ratelimiting","param":5}]}`:                  "twice",
		`{"default_strategy":{"type":"probabilistic","param":1,"operation_strategies":[{"operation":"x","type":"ratelimiting","param":1}]}}`:        "only be probabilistic",
		`{"default_strategy":{"type":"probabilistic","param":1,"operation_strategies":[{"operation":"x","type":"probabilistic","param":-1}]}}`:      `operation "x"`,
		`{"default_strategy":{"type":"probabilistic","param":1},"service_strategies":[{"service":"b","type":""},{"service":"c","type":"nothing"}]}`: `service "c"`,
	} {
		if _, err := parse([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

// TestReread changes the file: to one that cannot be used, which changes nothing, and to a
// good one.
func TestReread(t *testing.T) { synctest.Test(t, testReread) }

func testReread(t *testing.T) {
	s := newServer(t, `{"default_strategy":{"type":"probabilistic","param":0.5}}`)
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { s.Run(ctx, time.Minute); close(done) }()
	defer func() { stop(); <-done }()
	rate := func() float64 { return s.current.Load().of("any").Probabilistic.Rate }
	if err := os.WriteFile(s.file, []byte(`{"default_strategy":{"type":"probably"}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	time.Sleep(2 * time.Minute)
	if rate() != 0.5 {
		t.Errorf("a bad file made it %v", rate())
	}
	if err := os.WriteFile(s.file, []byte(`{"default_strategy":{"type":"probabilistic","param":0.75}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if time.Sleep(2 * time.Minute); rate() != 0.75 {
		t.Errorf("a good file made it %v", rate())
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(file))
	f.Fuzz(func(t *testing.T, doc []byte) {
		s, err := parse(doc)
		if err != nil {
			return
		}
		if _, err := json.Marshal(s.of("any")); err != nil {
			t.Error(err)
		}
		if _, err := s.of("any").message().Marshal(); err != nil {
			t.Error(err)
		}
	})
}
