package harmless

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/internal/loadgen/logs"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

var dawn = time.Date(2026, 3, 2, 12, 0, 0, 0, time.UTC)

// sample is generated traffic with log records, late spans and repeated pushes.
type sample struct {
	*traffic
	t      *testing.T
	seed   uint64
	source []Push
	byKey  map[spanKey]*span
}

func generate(t *testing.T, length time.Duration, spansPerSecond float64, faults ...loadgen.Fault) *sample {
	cfg := loadgen.DefaultConfig()
	cfg.Seed = testseed.New(t)
	cfg.Fleet = loadgen.SmallShop
	cfg.Origin = dawn
	cfg.SpansPerSecond = spansPerSecond
	cfg.BatchTimeout = 5 * time.Second
	cfg.Retried = 0.05
	cfg.Faults = faults
	g, err := loadgen.New(cfg)
	must(t, err)
	var pushes []Push
	for {
		request, _ := g.Next(nil)
		received := time.Unix(0, request.Clock).UTC()
		if received.Sub(dawn) > length {
			break
		}
		records, _, err := logs.Of(request.Body)
		must(t, err)
		pushes = append(pushes, Push{received, request.Body, false}, Push{received, records, true})
	}
	slices.SortStableFunc(pushes, func(a, b Push) int { return a.Received.Compare(b.Received) })
	return read(t, cfg.Seed, pushes)
}

func read(t *testing.T, seed uint64, pushes []Push) *sample {
	decoded, err := decode(pushes)
	must(t, err)
	decoded.link()
	s := &sample{decoded, t, seed, pushes, map[spanKey]*span{}}
	for _, one := range s.spans {
		s.byKey[one.key()] = one
	}
	return s
}

func (s *sample) with(changes ...Change) *sample {
	return s.apply(Options{Changes: changes, Seed: s.seed})
}

func (s *sample) apply(o Options) *sample {
	result, err := Apply(s.source, o)
	must(s.t, err)
	changed := read(s.t, s.seed, result.Pushes)
	changed.result = *result
	return changed
}

// addedTo returns the spans that the original does not have.
func (s *sample) addedTo(original *sample) []*span {
	return where(s.spans, func(one *span) bool { return original.byKey[one.key()] == nil })
}

func where(spans []*span, keep func(*span) bool) []*span {
	return slices.DeleteFunc(slices.Clone(spans), func(s *span) bool { return !keep(s) })
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (s *span) String() string {
	return fmt.Sprintf("%s %s %q at %s %v", s.process.name(), s.Kind(), s.Name(), s.start().Format(time.StampMicro), s.Attributes().AsRaw())
}

// TestRequestsStayAsTheyWere applies each change alone, and random pairs. The soak tier tries every pair.
func TestRequestsStayAsTheyWere(t *testing.T) {
	original := generate(t, 5*time.Minute, 3)
	pairShare := effort.Rounds(t, 0.25, 0.25, 1)
	d := newDice(original.seed, "pairs")
	for i, first := range Changes {
		for _, second := range Changes[i:] {
			if first != second && d.Float64() >= pairShare {
				continue
			}
			t.Run(fmt.Sprint(first, "+", second), func(t *testing.T) {
				original.t = t
				changed := original.with(second, first)
				changed.options.Changes = []Change{first, second}
				checkOriginals(t, original, changed)
				checkAdded(t, original, changed)
			})
		}
	}
}

func checkOriginals(t *testing.T, original, changed *sample) {
	has := func(c Change) bool { return slices.Contains(changed.options.Changes, c) }
	shift := changed.result.Shift
	if !changed.start.Equal(original.start.Add(shift)) || changed.length() != original.length() || has(Shift) != (shift > 0) {
		t.Errorf("the traffic lasts from %v to %v, with a shift of %v", changed.start, changed.end, shift)
	}
	cold := map[pcommon.TraceID]bool{}
	for _, s := range changed.spans {
		cold[s.TraceID()] = cold[s.TraceID()] || s.text("faas.coldstart") == "true" || has(ColdStarts) && has(SidecarsOnly)
	}
	for key, was := range original.byKey {
		is := changed.byKey[key]
		if is == nil {
			if !has(SidecarsOnly) {
				t.Fatalf("lost %v", was)
			}
			continue
		}
		is.Attributes().RemoveIf(func(key string, _ pcommon.Value) bool { return strings.HasPrefix(key, "faas.") })
		sameWork := is.Name() == was.Name() && is.Kind() == was.Kind() && is.hasFailed() == was.hasFailed() &&
			is.Attributes().Equal(was.Attributes()) && is.Events().Len() == was.Events().Len()
		sameTime := is.start().Equal(was.start().Add(shift)) && is.end().Equal(was.end().Add(shift))
		samePlace := is.process.name() == was.process.name() && is.scope.Name() == was.scope.Name() &&
			(has(Probes) || is.process.text(instanceID) == was.process.text(instanceID)) &&
			(has(RenamedEnvironment) || is.process.environment() == was.process.environment())
		if !sameWork || !samePlace || !sameTime && !cold[key.trace] || !is.push.received.Equal(was.push.received.Add(shift)) {
			t.Fatalf("%v\nbecame %v", was, is)
		}
		if was.parent == nil || changed.byKey[was.parent.key()] == nil {
			continue
		}
		if !slices.ContainsFunc(slices.Collect(is.ancestors()), func(s *span) bool { return s.key() == was.parent.key() }) {
			t.Fatalf("%v is no longer below %v", is, was.parent)
		}
	}
	if has(SidecarsOnly) {
		return
	}
	if len(changed.records) != len(original.records) {
		t.Fatalf("%d log records became %d", len(original.records), len(changed.records))
	}
	written := map[time.Time]bool{}
	for _, r := range original.records {
		written[r.time().Add(shift)] = true
	}
	for _, r := range changed.records {
		s := changed.byKey[spanKey{r.TraceID(), r.SpanID()}]
		if s != nil && s.process != r.process || !written[r.time()] && !cold[r.TraceID()] {
			t.Fatalf("a log record of %s has left its span or its time, and is at %v", r.process.name(), r.time())
		}
	}
}

func checkAdded(t *testing.T, original, changed *sample) {
	for _, s := range changed.addedTo(original) {
		if s.end().Before(s.start()) || s.end().After(s.push.received.Add(hopTime)) || s.Name() == "" {
			t.Fatalf("%v ends at %v, and arrives at %v", s, s.end(), s.push.received)
		}
	}
}

func TestSeedDecides(t *testing.T) {
	original := generate(t, 5*time.Minute, 3)
	encoded := func(seed uint64, changes ...Change) []Push {
		result, err := Apply(original.source, Options{Seed: seed, Changes: changes})
		must(t, err)
		return result.Pushes
	}
	all := slices.DeleteFunc(slices.Clone(Changes), func(c Change) bool { return c == SidecarsOnly })
	want := encoded(original.seed, all...)
	slices.Reverse(all)
	if !reflect.DeepEqual(encoded(original.seed, all...), want) {
		t.Error("the same seed and changes gave other bytes")
	}
	if reflect.DeepEqual(encoded(original.seed+1, all...), want) {
		t.Error("another seed gave the same bytes")
	}
}

// TestRepeatedPushStaysDuplicate checks that a span that was sent twice gets the same companions both times.
func TestRepeatedPushStaysDuplicate(t *testing.T) {
	original := generate(t, time.Minute, 10)
	var twice []Push
	for _, p := range original.source {
		twice = append(twice, p, p)
	}
	want := original.with(NestedServers, SidecarsOwnName)
	got := read(t, original.seed, twice).with(NestedServers, SidecarsOwnName)
	if len(got.byKey) != len(want.byKey) {
		t.Errorf("%d different spans, want %d", len(got.byKey), len(want.byKey))
	}
	for _, s := range got.spans {
		if s.ParentSpanID() != want.byKey[s.key()].ParentSpanID() {
			t.Fatalf("%v has another parent", s)
		}
	}
}

func TestUnfitInput(t *testing.T) {
	// A job that is its own parent, and has no resource.
	job := newSpan(origin{process: &process{Resource: pcommon.NewResource()}, scope: newScope("")}, ptrace.SpanKindInternal, "job", dawn, dawn)
	job.SetSpanID(pcommon.SpanID{1})
	job.SetParentSpanID(job.SpanID())
	body, err := encodeSpans([]*span{job})
	must(t, err)
	lone := []Push{{Received: dawn, OTLP: body}}
	for _, test := range []struct {
		pushes []Push
		change Change
		want   string
	}{
		{nil, Shift, "no spans"},
		{[]Push{{Received: dawn, OTLP: bytes.Repeat([]byte{0xff}, 3)}}, Shift, "decode the request"},
		{lone, "probe", `no change "probe": want one of [new-environment`},
		{lone, Probes, "apply probes: the traffic has no server spans"},
		{lone, ColdStarts, "no server spans"},
		{lone, NestedServers, "no HTTP server spans"},
		{lone, SidecarsOnly, "apply sidecars-only: the traffic has no HTTP or gRPC"},
		{lone, Preview, "must last 150 seconds"},
		{lone, RenamedEnvironment, "<nil>"},
		{lone, IdlePolls, "<nil>"},
	} {
		_, err := Apply(test.pushes, Options{Changes: []Change{test.change}})
		if !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%s: got %v, want %q", test.change, err, test.want)
		}
	}
}
