package otlpclients

import (
	"encoding/hex"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
	"uuid"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/component/componenttest"
	"go.opentelemetry.io/collector/confmap"
	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/exporter/otlpexporter"
	"go.opentelemetry.io/collector/exporter/otlphttpexporter"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/contrib/bridges/otelslog"
	"go.opentelemetry.io/otel/exporters/otlp/otlplog/otlploggrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	sdklog "go.opentelemetry.io/otel/sdk/log"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/trace"
)

// TestLogRecords has stock clients send spans and log records to a process and to a cluster, and reads them back
// while they are live and from blocks.
func TestLogRecords(t *testing.T) {
	for name, start := range map[string]func(*testing.T) []*harness.Process{"one process": startOne, "cluster": startCluster} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			all := start(t)
			to, from := all[0], all[len(all)-1]
			node := sendFromNode(t, to)
			want := map[trace.ID][]string{
				node:              {"checkout: exception cannot pay", "checkout: log stock is low"},
				sendFromGo(t, to): {"pay: exception cannot pay", "pay: log slow", "pay: log slow"},
				sendFromCollector(t, otlpexporter.NewFactory(), to.OTLPGRPC):               {"op: log collected"},
				sendFromCollector(t, otlphttpexporter.NewFactory(), "http://"+to.OTLPHTTP): {"op: log collected"},
			}
			check := func(where string) {
				for id, records := range want {
					if got := recordsOf(t, from, id); !slices.Equal(got, records) {
						t.Errorf("%s: records %q, want %q", where, got, records)
					}
				}
				expectTexts(t, from, "/api/clew/llm?trace="+node.String(), "Is the blue kettle in stock?", "Two are left.")
				expectTexts(t, from, "/api/clew/errors", "RangeError", "card declined")
			}
			check("live")
			for _, p := range all {
				p.Flush(t)
			}
			check("in blocks")
		})
	}
}

func startOne(t *testing.T) []*harness.Process {
	p := harness.Start(t, t.TempDir(), "--set", "self_tracing.enabled=false")
	p.AwaitReady(t)
	return []*harness.Process{p}
}

// startCluster starts three processes in three zones, each with all roles.
func startCluster(t *testing.T) (all []*harness.Process) {
	bucket := harness.OnS3(s3test.Start(t))
	var join []string
	for _, name := range []string{"a", "b", "c"} {
		p := harness.Start(t, t.TempDir(), append(slices.Clone(bucket), "--set", "self_tracing.enabled=false", "--set", "ring.enabled=true", "--set", "ring.port=0",
			"--set", "ring.name="+name, "--set", "ring.zone="+name, "--set", "ring.join=["+strings.Join(join, ", ")+"]")...)
		address, _ := p.RingOf(t)
		all, join = append(all, p), append(join, address)
	}
	harness.AwaitRing(t, "a ACTIVE, b ACTIVE, c ACTIVE", all...)
	for _, p := range all {
		p.AwaitReady(t)
	}
	testwait.NoError(t, "log records are accepted", func() error { return all[0].SendRecords(t.Context(), harness.NewTraffic().Records(0)) })
	return all
}

// recordsOf returns the sorted records of a trace, as "span: event text".
func recordsOf(t *testing.T, p *harness.Process, id trace.ID) (records []string) {
	for _, s := range p.SpansOf(t, id) {
		for _, e := range s.Events {
			text := s.Name + ": " + e.Name
			for _, a := range e.Attributes {
				if a.Key == semconv.LogBody {
					text += " " + a.Value.GetStringValue()
				}
			}
			records = append(records, strings.TrimSpace(text))
		}
	}
	slices.Sort(records)
	return records
}

func expectTexts(t *testing.T, p *harness.Process, path string, texts ...string) {
	t.Helper()
	code, body := harness.Get(t, "http://"+p.Jaeger+path)
	for _, text := range texts {
		if code != http.StatusOK || !strings.Contains(string(body), text) {
			t.Errorf("%s lacks %q: %d %.3000s", path, text, code, body)
		}
	}
}

// sendFromNode runs testdata/shop.js against a stand-in for a language model.
func sendFromNode(t *testing.T, to *harness.Process) (id trace.ID) {
	cache, noCache := os.UserCacheDir()
	modules := filepath.Join(cache, "clew-tests", "sdks", "node_modules")
	_, noModules := os.Stat(modules)
	if err := errors.Join(noCache, noModules); err != nil {
		t.Fatalf("%v: integration/clients.sh installs the packages for Node", err)
	}
	model := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, `{"id":"1","object":"chat.completion","model":"small-chat","usage":{"prompt_tokens":7,"completion_tokens":4},
			"choices":[{"index":0,"finish_reason":"stop","message":{"role":"assistant","content":"Two are left."}}]}`)
	}))
	defer model.Close()
	var log strings.Builder
	cmd := exec.CommandContext(t.Context(), "node", "testdata/shop.js")
	cmd.Stderr = &log
	cmd.Env = []string{"NODE_PATH=" + modules, "OPENAI_BASE_URL=" + model.URL, "OPENAI_API_KEY=none", "OTEL_SERVICE_NAME=shop",
		"OTEL_EXPORTER_OTLP_ENDPOINT=http://" + to.OTLPHTTP, "OTEL_METRICS_EXPORTER=none", "OTEL_NODE_RESOURCE_DETECTORS=env"}
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("node: %v\n%s", err, &log)
	}
	raw, err := hex.DecodeString(strings.TrimSpace(string(out)))
	if err != nil || len(raw) != len(id) {
		t.Fatalf("node prints %q\n%s", out, &log)
	}
	return trace.ID(raw)
}

// sendFromGo logs with slog in a span.
func sendFromGo(t *testing.T, to *harness.Process) trace.ID {
	spanExporter, err := otlptracegrpc.New(t.Context(), otlptracegrpc.WithEndpoint(to.OTLPGRPC), otlptracegrpc.WithInsecure())
	if err != nil {
		t.Fatal(err)
	}
	logExporter, err := otlploggrpc.New(t.Context(), otlploggrpc.WithEndpoint(to.OTLPGRPC), otlploggrpc.WithInsecure())
	if err != nil {
		t.Fatal(err)
	}
	tracers := sdktrace.NewTracerProvider(sdktrace.WithBatcher(spanExporter))
	loggers := sdklog.NewLoggerProvider(sdklog.WithProcessor(sdklog.NewBatchProcessor(logExporter)))
	log := otelslog.NewLogger("payments", otelslog.WithLoggerProvider(loggers))

	ctx, span := tracers.Tracer("payments").Start(t.Context(), "pay")
	log.InfoContext(ctx, "chatter")
	log.WarnContext(ctx, "slow")
	log.WarnContext(ctx, "slow")
	log.ErrorContext(ctx, "cannot pay", "err", errors.New("no funds"))
	span.End()

	// This exporter would report a partial success as an error.
	if err := loggers.Shutdown(ctx); err != nil {
		t.Fatal(err)
	}
	if err := tracers.Shutdown(ctx); err != nil {
		t.Fatal(err)
	}
	return trace.ID(span.SpanContext().TraceID())
}

// sendFromCollector exports a record twice, as a retry does, and then its span.
func sendFromCollector(t *testing.T, f exporter.Factory, endpoint string) trace.ID {
	id, now := pcommon.TraceID(uuid.New()), pcommon.NewTimestampFromTime(time.Now())
	spans := traces()
	for _, s := range spans.ResourceSpans().At(0).ScopeSpans().At(0).Spans().All() {
		s.SetTraceID(id)
		s.SetStartTimestamp(now)
		s.SetEndTimestamp(now)
	}
	cfg := f.CreateDefaultConfig()
	err := confmap.NewFromStringMap(map[string]any{"endpoint": endpoint, "timeout": "1m", "tls": map[string]any{"insecure": true},
		"sending_queue": map[string]any{"enabled": false}}).Unmarshal(cfg)
	if err != nil {
		t.Fatal(err)
	}
	ofLogs, noLogs := f.CreateLogs(t.Context(), settingsOf(f), cfg)
	ofSpans, noSpans := f.CreateTraces(t.Context(), settingsOf(f), cfg)
	if err := errors.Join(noLogs, noSpans); err != nil {
		t.Fatal(err)
	}
	ctx, host := t.Context(), componenttest.NewNopHost()
	if err := errors.Join(ofLogs.Start(ctx, host), ofSpans.Start(ctx, host)); err != nil {
		t.Fatal(err)
	}
	err = errors.Join(ofLogs.ConsumeLogs(ctx, warning(id, now)), ofLogs.ConsumeLogs(ctx, warning(id, now)), ofSpans.ConsumeTraces(ctx, spans))
	if err := errors.Join(err, ofLogs.Shutdown(ctx), ofSpans.Shutdown(ctx)); err != nil {
		t.Fatalf("%s: %v", f.Type(), err)
	}
	return trace.ID(id)
}

func settingsOf(f exporter.Factory) exporter.Settings {
	return exporter.Settings{ID: component.NewID(f.Type()), TelemetrySettings: componenttest.NewNopTelemetrySettings()}
}

// warning returns a record of the first span of traces.
func warning(id pcommon.TraceID, at pcommon.Timestamp) plog.Logs {
	logs := plog.NewLogs()
	r := logs.ResourceLogs().AppendEmpty().ScopeLogs().AppendEmpty().LogRecords().AppendEmpty()
	r.SetTraceID(id)
	r.SetSpanID(pcommon.SpanID{1})
	r.SetTimestamp(at)
	r.SetSeverityNumber(plog.SeverityNumberWarn)
	r.Body().SetStr("collected")
	return logs
}
