package replay

import (
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// arrived is a span as Clew gets it.
type arrived struct {
	ptrace.Span
	service, version string
	late, took       time.Duration
	code             int64
}

// arrivedIn returns the spans that start in a period.
func arrivedIn(t *testing.T, pushes []Push, p period) (all []arrived) {
	for _, push := range pushes {
		traces, err := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(push.OTLP)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range traces.ResourceSpans().All() {
			service, _ := r.Resource().Attributes().Get("service.name")
			version, _ := r.Resource().Attributes().Get("service.version")
			for _, s := range r.ScopeSpans().At(0).Spans().All() {
				start := s.StartTimestamp().AsTime()
				a := arrived{Span: s, service: service.Str(), version: version.Str(), late: push.Received.Sub(start), took: s.EndTimestamp().AsTime().Sub(start)}
				if code, ok := s.Attributes().Get("http.response.status_code"); ok {
					a.code = code.Int()
				}
				if p.has(start) {
					all = append(all, a)
				}
			}
		}
	}
	return all
}

// A harmless drill that did nothing would never page. So the spans that each drill is about must differ clearly from
// those of calm traffic, and the last event must demand what its kind is meant to.
func TestDrills(t *testing.T) {
	of := func(service string) func(arrived) bool { return func(a arrived) bool { return a.service == service } }
	code := func(code int64) func(arrived) bool { return func(a arrived) bool { return a.code == code } }
	slow := func(a arrived) bool { return a.took > 500*time.Millisecond }
	late := func(a arrived) bool { return a.late > time.Minute }
	anySpan := func(arrived) bool { return true }
	const outage = "critical 3m20s"
	const dead = "critical 5m0s"
	cases := map[string]struct {
		demand string
		about  func(arrived) bool
	}{
		"outage":               {outage, code(503)},
		"half-fail":            {"major 4m0s", code(503)},
		"some-fail":            {"major 6m0s", code(503)},
		"slowdown":             {"major 4m0s", slow},
		"fifth-outage":         {outage, code(503)},
		"flapping":             {outage, code(503)},
		"fails-from-the-start": {"major 4m0s", code(500)},
		"yesterdays-fault":     {"", func(a arrived) bool { return slow(a) || a.code == 503 }},
		"stuck-consumer":       {"major 7m0s", of(mailer)},
		"lagging-consumer":     {"major 7m0s", of(mailer)},
		"dead-gateway":         {dead, of(gateway)},
		"dead-fifth-time":      {dead, of(gateway)},
		"dead-after-surge":     {dead, of(gateway)},
		"hung-pod":             {"major 8m0s", slow},
		"silent-pod":           {"major 8m0s", slow},
		"hung-service":         {dead, slow},
		"hung-route":           {dead, func(a arrived) bool { return a.service == catalog && a.Name() == ordering.route }},
		"hang-with-timeout":    {dead, code(504)},
		"worker-after-quiet":   {"major 7m0s", of(mailer)},
		"worker-after-outage":  {"major 7m0s", of(mailer)},
		"worker-beside-hang":   {"major 7m0s", of(mailer)},
		"lost-pod":             {"never", func(a arrived) bool { return a.service == catalog && a.Kind() == ptrace.SpanKindServer }},
		"full-exporter":        {"never", func(a arrived) bool { return a.service == gateway && a.Kind() == ptrace.SpanKindServer }},
		"scale-in":             {"never", of(catalog)},
		"client-finishes":      {"never", of(catalog)},
		"blip":                 {"never", code(503)},
		"short-outage":         {"never", code(503)},
		"warm-up":              {"never", func(a arrived) bool { return a.version == "2" && slow(a) }},
		"slow-script":          {"never", slow},
		"refused-script":       {"never", code(429)},
		"crawler":              {"never", code(404)},
		"late-service":         {"never", late},
		"late-collector":       {"never", late},
		"lost-minute":          {"never", nil},
		"lost-spans":           {"never", nil},
		"tail-sampler":         {"never", anySpan},
		"renamed-service":      {"never", nil},
		"renamed-route":        {"never", func(a arrived) bool { return a.Name() == browsing.route }},
		"retried-messages":     {"never", func(a arrived) bool { return a.service == mailer && a.Status().Code() == ptrace.StatusCodeError }},
		"countdown":            {"never", func(a arrived) bool { return a.Kind() == ptrace.SpanKindProducer }},
		"surge":                {"never", anySpan},
		"lost-consumer":        {"never", of(mailer)},
		"stalled-collector":    {"never", late},
	}
	seed := testseed.New(t)
	for _, d := range drills {
		c, ok := cases[d.name]
		if !ok {
			t.Fatalf("%s has no case", d.name)
		}
		trial := Trial{Kind: d.name, Seed: seed, Times: 5}
		r, err := trial.play().record()
		if err != nil {
			t.Fatal(err)
		}
		last := r.Faults[len(r.Faults)-1]
		if got := demanded(last); got != c.demand && (c.demand != "" || last.Page != Must) {
			t.Errorf("%s demands %q, want %q", d.name, got, c.demand)
		}
		during := period{last.Start, last.End}
		calm := trial.scene("")
		calm.event(during)
		usual, err := calm.record()
		if err != nil {
			t.Fatal(err)
		}
		got := arrivedIn(t, r.Pushes, during)
		want := arrivedIn(t, usual.Pushes, during)
		differs := func(about func(arrived) bool) bool { return differsClearly(count(got, about), count(want, about)) }
		candidates := []func(arrived) bool{c.about}
		if c.about == nil { // the seed chooses the service
			candidates = []func(arrived) bool{of(gateway), of(catalog), of(mailer)}
		}
		if !slices.ContainsFunc(candidates, differs) {
			t.Errorf("%s leaves the spans as they are", d.name)
		}
	}
}

func count(spans []arrived, about func(arrived) bool) int {
	return len(slices.DeleteFunc(slices.Clone(spans), func(a arrived) bool { return !about(a) }))
}

// differsClearly reports whether two counts are further apart than chance puts them.
func differsClearly(a, b int) bool { return 5*min(a, b)+20 < 4*max(a, b) }

// Two drills share their past. Each has too few minutes of its own for a baseline, so only the past shows its fault.
func TestDrillsBeginWithTheirPast(t *testing.T) {
	var scores Scores
	Campaign{Kinds: []string{"outage", "slowdown"}, Seed: testseed.New(t), Seeds: 1, Times: []int{1}}.Run(t, scores.Add)
	if s := scores.Total; s.Must != 2 || !s.isFlawless() || len(scores.Rows) != 2 {
		t.Errorf("want two faults that page in time:\n%v", &scores)
	}
}
