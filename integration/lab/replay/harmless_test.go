package replay

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/internal/loadgen/harmless"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestOrdinaryLifeChangesNoVerdict applies harmless changes in random pairs, and then each alone. They must cause no
// message in calm traffic, and change neither the blame for a fault, nor its harm by more than 10 %.
func TestOrdinaryLifeChangesNoVerdict(t *testing.T) {
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	plain := NewTraffic(seed, 18*time.Minute)
	plain.SpansPerSecond = 16
	fault := visibleFault(rng, plain.Origin)
	report := runWithoutFallbacks(t, plain, fault)
	if report.Faults[0].Verdict != Right {
		t.Fatalf("without changes:\n%v", report)
	}
	want := report.Faults[0].Incident()

	changes := slices.Clone(harmless.Changes)
	rng.Shuffle(len(changes), func(i, j int) { changes[i], changes[j] = changes[j], changes[i] })
	pairs := slices.Collect(slices.Chunk(append(changes, changes[0]), 2))
	sets := slices.AppendSeq(pairs, slices.Chunk(changes, 1))
	for _, set := range sets[:effort.Rounds(t, 1, 4, len(sets))] {
		t.Run(fmt.Sprint(set), func(t *testing.T) {
			changed := plain
			changed.Changes = set
			if calm := changed.Run(t); calm.Totals.Messages > 0 {
				t.Errorf("messages in calm traffic:\n%v", calm)
			}
			faulty := runWithoutFallbacks(t, changed, fault)
			got := faulty.Faults[0].Incident()
			if faulty.Faults[0].Verdict != Right || got.Blame() != want.Blame() || faulty.Totals.Needless > report.Totals.Needless {
				t.Fatalf("want only %s blamed:\n%v", want.Blame(), faulty)
			}
			if math.Abs(harmed(got)-harmed(want)) > harmed(want)/10 || harmed(want) == 0 {
				t.Errorf("%.0f requests were harmed, want %.0f:\n%s\n%s", harmed(got), harmed(want), got.Finding.Summary, want.Finding.Summary)
			}
		})
	}
}

// With this seed, some rare services have no call yet under the new name. They keep the old environment alive, and its
// detection sees their callers wait for catalog.
func TestRestOfARenamedEnvironmentPagesNoSecondTime(t *testing.T) {
	const seed = 1748816745
	traffic := NewTraffic(seed, 18*time.Minute)
	traffic.SpansPerSecond = 16
	traffic.Changes = []harmless.Change{harmless.NestedServers, harmless.RenamedEnvironment}
	r := traffic.Run(t, visibleFault(rand.New(rand.NewPCG(seed, 0)), traffic.Origin))
	if r.Faults[0].Verdict != Right || r.Totals.Needless > 0 {
		t.Errorf("want one page:\n%v", r)
	}
}

// With this seed, a few clients leave during the fault, and the sample of its calls counts many requests twice.
func TestClientsThatLeaveDoNotInflateTheHarm(t *testing.T) {
	const seed = 1747816742
	const failedRequests = 47 // those that storefront or the proxy in front of it fails, without the response flag DC
	traffic := NewTraffic(seed, 18*time.Minute)
	traffic.SpansPerSecond = 16
	traffic.Changes = []harmless.Change{harmless.SidecarsSameName}
	fault := visibleFault(rand.New(rand.NewPCG(seed, 0)), traffic.Origin)
	if r := traffic.Run(t, fault); r.Faults[0].Verdict != Right {
		t.Errorf("behind a proxy that answers 200 to some failures:\n%v", r)
	}
	r := runWithoutFallbacks(t, traffic, fault)
	if got := harmed(r.Faults[0].Incident()); math.Abs(got-failedRequests) > failedRequests/10.0 {
		t.Errorf("%.0f requests were harmed, want %d", got, failedRequests)
	}
}

// runWithoutFallbacks is Traffic.Run with a proxy at the edge that passes every failure on. The generator's answers 200 to
// some. Those requests have failed too, but once only its sidecar sends spans, that answer looks like an application's fallback.
func runWithoutFallbacks(t *testing.T, traffic Traffic, fault loadgen.Fault) *Report {
	t.Helper()
	changes := traffic.Changes
	traffic.Changes = nil
	r, err := traffic.Record(fault)
	if err != nil {
		t.Fatal(err)
	}
	pushed := make([]ptrace.Traces, len(r.Pushes))
	var ofEdge []ptrace.Span
	for i, push := range r.Pushes {
		if pushed[i], err = new(ptrace.ProtoUnmarshaler).UnmarshalTraces(push.OTLP); err != nil {
			t.Fatal(err)
		}
		ofEdge = append(ofEdge, spansOfService(pushed[i], "edge")...)
	}
	passFailuresOn(ofEdge)
	for i := range r.Pushes {
		if r.Pushes[i].OTLP, err = new(ptrace.ProtoMarshaler).MarshalTraces(pushed[i]); err != nil {
			t.Fatal(err)
		}
	}
	if r, err = r.With(traffic.Seed, changes...); err != nil {
		t.Fatal(err)
	}
	return Run(t, r, Options{})
}

func spansOfService(traces ptrace.Traces, service string) (found []ptrace.Span) {
	for _, resource := range traces.ResourceSpans().All() {
		if name, ok := resource.Resource().Attributes().Get("service.name"); !ok || name.Str() != service {
			continue
		}
		for _, scope := range resource.ScopeSpans().All() {
			for _, s := range scope.Spans().All() {
				found = append(found, s)
			}
		}
	}
	return found
}

// passFailuresOn answers 502 to each request of a proxy whose call has failed.
func passFailuresOn(ofProxy []ptrace.Span) {
	hasFailedCall := map[pcommon.SpanID]bool{}
	for _, s := range ofProxy {
		if s.Kind() == ptrace.SpanKindClient && s.Status().Code() == ptrace.StatusCodeError {
			hasFailedCall[s.ParentSpanID()] = true
		}
	}
	for _, s := range ofProxy {
		if !hasFailedCall[s.SpanID()] || s.Status().Code() == ptrace.StatusCodeError {
			continue
		}
		s.Status().SetCode(ptrace.StatusCodeError)
		for _, key := range semconv.HTTPStatus {
			if code, ok := s.Attributes().Get(key); ok {
				code.SetInt(http.StatusBadGateway)
			}
		}
	}
}

// visibleFault returns a fault that proxies alone can see. It ends just before the time up to which the last round
// looks, so that this round has all of it after any shift.
func visibleFault(rng *rand.Rand, origin time.Time) loadgen.Fault {
	faults := []loadgen.Fault{{Kind: loadgen.Down}, {Kind: loadgen.Errors, Share: 0.6}, {Kind: loadgen.Delay, Delay: 700 * time.Millisecond}}
	f := faults[rng.IntN(len(faults))]
	f.Service = "catalog"
	f.From = origin.Add(13*time.Minute + time.Duration(rng.IntN(60))*time.Second)
	f.Until = origin.Add(16*time.Minute + 30*time.Second)
	return f
}

// harmed returns the number of requests that an incident has lost, or delayed if those are more.
func harmed(in *Incident) float64 {
	if in.Finding.Harm == nil {
		return 0
	}
	return max(in.Finding.Harm.Lost, in.Finding.Harm.Delayed)
}
