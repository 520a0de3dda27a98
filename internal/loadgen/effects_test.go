package loadgen

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// faultAt is when the faults of these tests begin. The traffic has as much time after it as before.
const faultAt = 150 * time.Second

// recording is the traffic of a fleet with faults.
type recording struct {
	spans []Span
	byID  map[uint64]*Span
	truth []Truth
	from  uint64
}

func record(t *testing.T, fleet Fleet, faults ...string) *recording {
	t.Helper()
	cfg := DefaultConfig()
	cfg.Fleet, cfg.SpansPerSecond, cfg.Spans, cfg.Users = fleet, 300, 90_000, 1000
	for _, text := range faults {
		f, err := ParseFault(text+" from="+faultAt.String(), cfg.Origin)
		if err != nil {
			t.Fatal(err)
		}
		cfg.Faults = append(cfg.Faults, f)
	}
	r := &recording{byID: map[uint64]*Span{}, from: uint64(cfg.Origin.Add(faultAt).UnixNano())}
	cfg.Watch = func(s *Span) { r.spans = append(r.spans, *s) }
	g, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	for req, ok := g.Next(nil); ok; req, ok = g.Next(req.Body) {
	}
	for i := range r.spans {
		r.byID[r.spans[i].ID] = &r.spans[i]
	}
	r.truth = g.Truth()
	return r
}

// sample is some spans of a recording.
type sample []*Span

// of returns the spans of a service whose name contains a text, in 130 s before the faults and 130 s after.
func (r *recording) of(service, name string, kind uint8) (before, after sample) {
	const length = uint64(130 * time.Second)
	for i := range r.spans {
		switch s := &r.spans[i]; {
		case s.Service != service || !strings.Contains(s.Name, name) || s.Kind != kind:
		case s.Start >= r.from-length && s.End < r.from:
			before = append(before, s)
		case s.Start >= r.from+1e9 && s.Start < r.from+length:
			after = append(after, s)
		}
	}
	return before, after
}

func (s sample) where(keep func(*Span) bool) sample {
	return slices.DeleteFunc(slices.Clone(s), func(s *Span) bool { return !keep(s) })
}

func (s sample) per(other sample) float64 { return float64(len(s)) / float64(len(other)) }

func (s sample) failed() float64 { return s.where(func(s *Span) bool { return s.Error }).per(s) }

// median returns the median of a number of nanoseconds, in milliseconds.
func (s sample) median(of func(*Span) uint64) float64 {
	var all []uint64
	for _, span := range s {
		all = append(all, of(span))
	}
	slices.Sort(all)
	return float64(all[len(all)/2]) / 1e6
}

func length(s *Span) uint64 { return s.End - s.Start }

func inRange(t *testing.T, what string, got, lo, hi float64) {
	t.Helper()
	if !within(got, lo, hi) {
		t.Errorf("%s: got %.3g, want %.3g to %.3g", what, got, lo, hi)
	}
}

// change returns by what factor the number of some spans has changed.
func (r *recording) change(service, name string, kind uint8) float64 {
	before, after := r.of(service, name, kind)
	return after.per(before)
}

func TestMeshHasSidecarsJobsAndRareTraffic(t *testing.T) {
	r := record(t, Mesh)
	sign, _ := r.of("signatures", "POST /signatures", kindServer)
	var chain []string
	for s := sign[0]; s != nil; s = r.byID[s.Parent] {
		chain = append(chain, s.Service+" "+text(int(s.Kind)))
		if p := r.byID[s.Parent]; p != nil && (s.Start < p.Start || s.End > p.End) {
			t.Errorf("%s is outside its parent", s.Name)
		}
	}
	if want := []string{"signatures 2", "signatures.sign 2", "web.sign 3", "web 3", "web 2", "web.sign 2", "ingress 3", "ingress 2"}; !slices.Equal(chain, want) {
		t.Errorf("a call goes through %q, want %q", chain, want)
	}
	before, after := r.of("reminder-job", "send_reminders", kindInternal)
	for _, s := range slices.Concat(before, after) {
		inRange(t, "the second of a run", float64(s.Start%60e9)/1e9, 0, 1.1)
	}
	inRange(t, "runs in 260 s", float64(len(before)+len(after)), 4, 5)
	before, after = r.of("admin", "", kindServer)
	inRange(t, "rare calls", float64(len(before)+len(after)), 1, 25)
	kindless, _ := r.of("quotas", "POST /consume", 0)
	inRange(t, "spans without a kind", float64(len(kindless)), 80, 250)
	roots := 0.0
	for i := range r.spans {
		if r.spans[i].Parent == 0 {
			roots++
		}
	}
	inRange(t, "MeanTrace against the spans per trace", Mesh.MeanTrace()/(float64(len(r.spans))/roots), 0.95, 1.05)
}

func TestDelayIsOnlyOnTheWire(t *testing.T) {
	for _, c := range []struct {
		fleet                          Fleet
		fault, callee, first, slow, ok string
	}{
		{Shop, "delay service=catalog caller=storefront delay=300ms", "catalog", "catalog", "storefront", "recommendation"},
		{Mesh, "delay service=auth caller=web delay=300ms", "auth", "auth.sign", "web.sign", "api.sign"},
	} {
		r := record(t, c.fleet, c.fault)
		wait := func(s *Span) uint64 { return length(r.byID[s.Parent]) - length(s) }
		from := func(caller string) func(*Span) bool { return func(s *Span) bool { return s.Caller == caller } }
		before, after := r.of(c.first, "", kindServer)
		inRange(t, "the wait on the edge", after.where(from(c.slow)).median(wait), 285, 315)
		inRange(t, "the wait before", before.where(from(c.slow)).median(wait), 0, 1)
		inRange(t, "the wait of another caller", after.where(from(c.ok)).median(wait), 0, 1)
		before, after = r.of(c.callee, "", kindServer)
		inRange(t, "the callee's duration", after.median(length)/before.median(length), 0.8, 1.25)
		if truth := r.truth[0]; truth.Service != c.callee || len(truth.Callers) != 1 || !strings.HasPrefix(c.slow, truth.Callers[0]) ||
			truth.Affected < 100 || uint64(truth.First.UnixNano())-r.from > 2e9 {
			t.Errorf("%s: %+v", c.fault, truth)
		}
	}
}

func TestDownAndSilent(t *testing.T) {
	r := record(t, Mesh, "down service=renderer", "silent service=index-worker", "silent service=reminder-job",
		"silent service=web operation=GET /find", "silent service=templates", "down service=audit-worker")
	for _, gone := range []struct {
		service, name string
		kind          uint8
	}{
		{"renderer", "", kindServer}, {"renderer.sign", "", kindServer}, {"index-worker", "", kindConsumer}, {"reminder-job", "", kindInternal},
		{"web", "/find", kindServer}, {"ingress", "/find", kindServer}, {"templates", "", kindServer}, {"audit-worker", "", kindConsumer},
	} {
		inRange(t, gone.service+" "+gone.name, r.change(gone.service, gone.name, gone.kind), 0, 0)
	}
	_, calls := r.of("web.sign", "renderer", kindClient)
	inRange(t, "failed calls to the service that is down", calls.failed(), 1, 1)
	_, calls = r.of("documents", "POST /documents", kindServer)
	inRange(t, "errors in the caller of the silent service", calls.failed(), 0, 0.05)
	inRange(t, "messages for the silent worker", r.change("ocr-worker", "recognized publish", kindProducer), 0.7, 1.4)
	inRange(t, "the traffic of a bystander", r.change("api", "", kindServer), 0.88, 1.12)

	r = record(t, Shop, "down service=identity")
	inRange(t, "identity", r.change("identity", "", kindServer), 0, 0)
	inRange(t, "requests, although traces are much shorter", r.change("edge", "", kindServer), 0.8, 1.2)
}

func TestTrafficFallsAndSurges(t *testing.T) {
	r := record(t, Mesh, "traffic service=web operation=GET /inbox factor=0.2", "traffic service=ingress operation=POST /login factor=6",
		"traffic service=quotas operation=POST /consume factor=4", "traffic service=webhook-worker factor=3")
	inRange(t, "a fall", r.change("ingress", "/inbox", kindServer), 0.14, 0.27)
	inRange(t, "a surge at the gateway", r.change("auth", "/token", kindServer), 4, 8.5)
	inRange(t, "a surge inside", r.change("quotas", "/consume", 0), 3, 5.3)
	inRange(t, "a surge of messages", r.change("webhook-worker", "", kindConsumer), 2.2, 4)
	inRange(t, "a bystander", r.change("api", "", kindServer), 0.88, 1.12)
}

func TestLag(t *testing.T) {
	r := record(t, Mesh, "lag service=audit-worker delay=40s")
	wait := func(s *Span) uint64 { return s.Start - r.byID[s.Parent].End }
	before, after := r.of("audit-worker", "", kindConsumer)
	inRange(t, "the wait before", before.median(wait), 1, 20)
	inRange(t, "the wait as it builds up", after.where(func(s *Span) bool { return s.Start < r.from+40e9 }).median(wait), 7000, 13_000)
	inRange(t, "the full wait", after.where(func(s *Span) bool { return s.Start > r.from+85e9 }).median(wait), 40_000, 40_100)
	inRange(t, "the consumer's duration", after.median(length)/before.median(length), 0.8, 1.25)
	for i := range r.spans {
		if s := &r.spans[i]; s.Start > r.from+uint64(faultAt+time.Second) {
			t.Fatalf("%s starts after the end of the traffic", s.Name)
		}
	}
}

func TestStatusIsNoErrorOfTheServer(t *testing.T) {
	r := record(t, Mesh, "status service=auth operation=POST /verify code=403 share=0.4")
	forbidden := func(s *Span) bool { return s.HTTPStatus == 403 }
	for _, service := range []string{"auth", "auth.sign", "api", "ingress"} {
		before, after := r.of(service, "", kindServer)
		inRange(t, service+" before", before.where(forbidden).per(before), 0, 0)
		inRange(t, service, after.where(forbidden).per(after), 0.33, 0.45)
		inRange(t, service+": errors", after.where(forbidden).failed(), 0, 0)
	}
	_, calls := r.of("api", "", kindClient)
	inRange(t, "errors of an SDK's client spans", calls.where(forbidden).failed(), 1, 1)
}

func TestMoreCallsPerRequest(t *testing.T) {
	r := record(t, Mesh, "n+1 service=documents operation=GET /documents dependency=pg-documents factor=12", "retries service=renderer share=0.75 attempts=20")
	_, requests := r.of("documents", "GET /documents", kindServer)
	requests = requests.where(func(s *Span) bool { return s.Name == "GET /documents" })
	_, queries := r.of("documents", "SELECT inbox", kindClient)
	inRange(t, "queries per request", queries.per(requests), 11.5, 12.5)
	inRange(t, "their errors", requests.failed(), 0, 0.015)
	inRange(t, "queries of another operation", r.change("documents", "SELECT documents", kindClient), 0.88, 1.12)
	inRange(t, "attempts", r.change("renderer", "", kindServer), 3.2, 4.9)
	_, requests = r.of("web", "/sign", kindServer)
	inRange(t, "requests that fail in spite of retries", requests.failed(), 0, 0.07)
	inRange(t, "requests", r.change("ingress", "", kindServer), 0.9, 1.1)
	if got := r.truth[0]; got.Service != "documents" || got.Sidecar != "documents.sign" || got.Dependency != "pg-documents.data.svc" {
		t.Errorf("%+v", got)
	}
}

func TestCreepAndFaultsOfSomeRequests(t *testing.T) {
	r := record(t, Mesh, "creep service=auth factor=9 over=2m", "errors service=documents customer=c-002 share=1", "slow service=renderer min-pages=128 factor=1000")
	before, after := r.of("auth", "/verify", kindServer)
	at := func(second uint64) float64 {
		return after.where(func(s *Span) bool { return (s.Start-r.from)/10e9 == second/10 }).median(length) / before.median(length)
	}
	inRange(t, "after 15 s", at(15), 1.6, 2.5)
	inRange(t, "after 65 s", at(65), 4.3, 6.5)
	inRange(t, "after 125 s", at(125), 7.3, 11)
	_, after = r.of("documents", "", kindServer)
	inRange(t, "the customer's share of the calls", after.failed(), 0.05, 0.15)
	_, after = r.of("renderer", "", kindServer)
	inRange(t, "the share of large documents", after.where(func(s *Span) bool { return length(s) > 10e9 }).per(after), 0.15, 0.3)
	if got := slices.Concat(r.truth[1].Conditions, r.truth[2].Conditions); !slices.Equal(got, []string{`span.customer.id = "c-002"`, "span.document.pages >= 128"}) {
		t.Errorf("the conditions are %q", got)
	}
}

// Every kind of fault works in every fleet with the other options, and the counts are those of the requests.
func TestRandomFaultsWithAllOptions(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for _, fleet := range Fleets {
		cfg := DefaultConfig()
		cfg.Fleet, cfg.Spans, cfg.SpansPerSecond, cfg.Users = fleet, 12_000, 10, 100
		cfg.Daily, cfg.IDsInNames, cfg.IDsWithoutRoute, cfg.PodLifetime, cfg.PausedTraces = true, 0.2, 0.5, time.Minute, 0.05
		cfg.Sampling = Sampling{Share: 0.5, As: AsTraceState}
		for i, kind := range FaultKinds() {
			f := RandomFault(fleet, kind, rng)
			f.From = cfg.Origin.Add(time.Duration(i) * 30 * time.Second)
			f.Until = f.From.Add(5 * time.Minute)
			cfg.Faults = append(cfg.Faults, f)
		}
		g, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		decoded := 0
		for req, ok := g.Next(nil); ok; req, ok = g.Next(req.Body) {
			spans, err := NewDecoder().Decode(req.Body)
			if err != nil {
				t.Fatal(err)
			}
			decoded += len(spans)
		}
		if made := g.Stats().Spans; int64(decoded) != made || made < 3000 {
			t.Errorf("%s: %d spans in requests, and %d counted", fleet, decoded, made)
		}
	}
}

func TestFaultsThatCannotBeInjected(t *testing.T) {
	for text, want := range map[string]string{
		"delay service=ingress":                 "no other service calls",
		"delay service=auth caller=renderer":    "there are: admin, api, web",
		"delay service=auth delay=5":            "such as 200ms",
		"delay service=auth.sign":               `no service "auth.sign"`,
		"down service=auth operation=x":         "down takes no operation",
		"silent service=ingress":                "no traffic at all",
		"traffic service=web factor=0":          "silent stops all",
		"traffic service=web factor=1e9":        "up to 100",
		"lag service=web":                       "lag needs a consumer",
		"lag service=ocr-worker delay=2h":       "at most 1h",
		"status service=web code=503":           "400 to 499",
		"N+1 service=auth":                      "callee=accounts, dependency=redis-auth.data.svc",
		"retries service=auth attempts=300":     "2 to 20",
		"creep service=auth":                    "from=-40m",
		"slow service=auth customer=acme":       "c-001 to c-300",
		"slow service=renderer min-pages=10000": "1 to 400",
	} {
		cfg := DefaultConfig()
		f, err := ParseFault(text, cfg.Origin)
		if err == nil {
			cfg.Fleet, cfg.Faults, cfg.Users = Mesh, []Fault{f}, 1
			_, err = New(cfg)
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
