package integration

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	resourcepb "go.opentelemetry.io/proto/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"

	"github.com/clewtrace/clew/frontend/remotewrite"
	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

const trafficMinutes = 240

// TestPromQLAgainstPrometheus remote-writes four hours of traffic with gaps, births and deaths to a real
// Prometheus, and asks both the same random expressions. They must have the same series at the same times,
// with the same values, whatever range is asked. It leaves out what docs/prometheus.md lists as different:
// absent, and the extrapolation of rate and increase.
//
// The spans have several environments. If the target asks for that label, so does every query.
func TestPromQLAgainstPrometheus(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	for _, environments := range []bool{false, true} {
		t.Run(fmt.Sprint("environments=", environments), func(t *testing.T) { comparePromQL(t, environments) })
	}
}

func comparePromQL(t *testing.T, environments bool) {
	t.Parallel()
	rounds := effort.Rounds(t, 120, 120, 3000)
	r := rand.New(rand.NewPCG(testseed.New(t), 0))
	prometheus, dir := harness.StartReceiver(t), t.TempDir()
	end := time.Now().Truncate(time.Minute).Add(-2 * time.Minute)
	begin := end.Add(-trafficMinutes * time.Minute)
	flags := []string{"--set", "self_tracing.enabled=false", "--set", "limits.metrics.attributes=[span.http.route]"}

	p := harness.Start(t, dir, flags...)
	p.MustSend(t, trafficWithGaps(r, begin))
	p.Flush(t)
	p.Stop(t, syscall.SIGKILL)
	target := harness.RemoteWriteTo(t, "{name: main, name_label: span_name, exemplars: false, environment_label: "+fmt.Sprint(environments)+", endpoint: '"+prometheus.URL+"/api/v1/write'}", time.Minute)
	beginRemoteWriteAt(t, dir, strings.TrimPrefix(target[1], "remote_write.file="), begin)
	p = harness.Start(t, dir, slices.Concat(flags, target, []string{"--set", "remote_write.max_backlog=24h"})...)
	for at := begin; at.Before(end); { // each wait has its own deadline
		at = at.Add(30 * time.Minute)
		testwait.Until(t, "remote write has reached "+at.String(), func() bool {
			return p.Metric(t, "clew_remote_write_reached_timestamp_seconds") >= float64(at.Unix())
		})
	}
	if dropped := p.Metric(t, "clew_remote_write_dropped_samples_total"); dropped > 0 {
		t.Fatalf("%v samples were dropped", dropped)
	}
	p.Stop(t, syscall.SIGKILL)

	g := &expressions{Rand: r, begin: begin, environments: environments, recorded: map[grouping][]recordedRule{}}
	rules := filepath.Join(t.TempDir(), "rules.yaml")
	if err := os.WriteFile(rules, []byte(g.rules()), 0o600); err != nil {
		t.Fatal(err)
	}
	p = harness.Start(t, dir, append(flags, "--set", "ruler.path="+rules)...)
	own := &harness.Prometheus{URL: "http://" + p.Tempo + "/prometheus"}

	var values, zeros int
	for range rounds {
		e := g.expression(g.IntN(3), oneOf(r, groupings...))
		step := time.Duration(oneOf(r, 1, 1, 1, 2, 5, 7, 20, 90)) * time.Minute
		from := begin.Add(time.Duration(oneOf(r, -5, -5, r.IntN(trafficMinutes))) * time.Minute)
		asked := url.Values{"start": {fmt.Sprint(from.Unix())}, "end": {fmt.Sprint(end.Unix())}, "step": {fmt.Sprint(step.Seconds())}}
		want := prometheus.Samples(t, "query_range", e.prometheus, asked)
		compareSamples(t, e, asked, own.Samples(t, "query_range", e.clew, asked), want)
		for _, v := range want {
			if values++; v == 0 {
				zeros++
			}
		}
		for range 2 {
			at := from.Add(time.Duration(r.IntN(int(end.Sub(from)/step)+1)) * step).Unix()
			asked, then := url.Values{"time": {fmt.Sprint(at)}}, maps.Clone(want)
			maps.DeleteFunc(then, func(k harness.SampleKey, _ float64) bool { return k.Time != at })
			compareSamples(t, e, asked, own.Samples(t, "query", e.clew, asked), then)
		}
	}
	if t.Logf("%d values were compared, %d of them 0", values, zeros); values < 20*rounds || zeros < rounds {
		t.Error("that is too few")
	}
}

func oneOf[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }

// trafficWithGaps returns the spans of eight series, three of which are called over an edge of their own.
//
// No pause is 61 minutes plus one of rateRanges long. After just such a pause Prometheus has a rate of 0 one
// minute before the next span, from the sample with which remote write announces that span.
func trafficWithGaps(r *rand.Rand, begin time.Time) *collectortrace.ExportTraceServiceRequest {
	out := &collectortrace.ExportTraceServiceRequest{}
	scopeOf := func(service string) *tracepb.ScopeSpans {
		scope := &tracepb.ScopeSpans{}
		environment := []string{"prod", "", "test"}[len(out.ResourceSpans)%3]
		attributes := append(textAttribute("service.name", service), textAttribute("deployment.environment.name", environment)...)
		out.ResourceSpans = append(out.ResourceSpans, &tracepb.ResourceSpans{Resource: &resourcepb.Resource{Attributes: attributes}, ScopeSpans: []*tracepb.ScopeSpans{scope}})
		return scope
	}
	for n := range 8 {
		server, client := scopeOf([]string{"shop", "cart"}[n%2]), &tracepb.ScopeSpans{}
		if n%3 == 0 {
			client = scopeOf(fmt.Sprint("web-", n))
		}
		status, route := []tracepb.Status_StatusCode{0, tracepb.Status_STATUS_CODE_ERROR}[n/2%2], []string{"/a", "/b"}[n/4]
		death := oneOf(r, trafficMinutes, 60+r.IntN(100))
		for m := r.IntN(60); m < death; m++ {
			for range 1 + r.IntN(3) {
				id := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, r.Uint64()), r.Uint64())
				at := uint64(begin.Add(time.Duration(m)*time.Minute).UnixNano() + r.Int64N(60e9))
				client.Spans = append(client.Spans, &tracepb.Span{TraceId: id, SpanId: harness.SpanID(0), Name: "call", Kind: tracepb.Span_SPAN_KIND_CLIENT, StartTimeUnixNano: at, EndTimeUnixNano: at + r.Uint64N(4e9)})
				server.Spans = append(server.Spans, &tracepb.Span{TraceId: id, SpanId: harness.SpanID(1), ParentSpanId: harness.SpanID(0), Name: "GET", Kind: tracepb.Span_SPAN_KIND_SERVER,
					StartTimeUnixNano: at, EndTimeUnixNano: at + r.Uint64N(1<<(20+r.IntN(12))), Status: &tracepb.Status{Code: status}, Attributes: textAttribute("http.route", route)})
			}
			if r.IntN(8) == 0 {
				m += oneOf(r, 2, 3, 7, 20, 45, 60, 61, 64, 70, 100) - 1
			}
		}
	}
	return out
}

// noSpans is a rollups.Source without spans, which reports that it was asked.
type noSpans struct{ asked func() }

func (s noSpans) Rollups(context.Context, tenant.ID, *rollups.Request) (*rollups.Answer, error) {
	s.asked()
	return nil, context.Canceled
}

// beginRemoteWriteAt leaves in a data directory the state of a remote write that began before a time and has
// sent nothing since. The next process then sends all minutes from there on.
func beginRemoteWriteAt(t *testing.T, dir, targets string, at time.Time) {
	t.Helper()
	storeConfig := stores.DefaultConfig()
	opened, err := stores.Open(t.Context(), &storeConfig, dir, nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cfg := remotewrite.DefaultConfig()
	cfg.File, cfg.Delay = targets, time.Since(at)+2*time.Minute
	w, err := remotewrite.New(cfg, remotewrite.Options{Source: noSpans{sync.OnceFunc(cancel)}, Duties: duty.New(duty.Options{Store: opened.Store}), Limits: (*limits.Source)(nil).Of})
	if err != nil {
		t.Fatal(err)
	}
	w.Run(ctx) // saves its state, and then asks for the first minute
}

func compareSamples(t *testing.T, e expression, asked url.Values, got, want map[harness.SampleKey]float64) {
	t.Helper()
	for _, all := range []map[harness.SampleKey]float64{want, got} {
		for k := range all {
			g, inClew := got[k]
			w, inPrometheus := want[k]
			if inClew != inPrometheus || math.IsNaN(g) != math.IsNaN(w) || math.Abs(g-w) > 1e-7*max(1, math.Abs(w)) {
				t.Fatalf("%s\nwith %v: %v is %v (present: %v), but in Prometheus %v (present: %v), asked as\n%s", e.clew, asked, k, g, inClew, w, inPrometheus, e.prometheus)
			}
		}
	}
}

func textAttribute(key, value string) []*commonpb.KeyValue {
	return []*commonpb.KeyValue{{Key: key, Value: &commonpb.AnyValue{Value: &commonpb.AnyValue_StringValue{StringValue: value}}}}
}
