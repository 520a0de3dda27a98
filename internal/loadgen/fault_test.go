package loadgen

import (
	"bytes"
	"fmt"
	"math"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
)

// Figures of benchmarks can only be compared while the plain traffic is the same.
func TestPlainTrafficStays(t *testing.T) {
	if runtime.GOARCH != "amd64" {
		t.Skip("other processors may round durations otherwise")
	}
	cfg := DefaultConfig()
	cfg.Spans, cfg.PausedTraces = 20_000, 0.01
	if got := fmt.Sprintf("%x", hash(t, cfg)); got != "4828cb7503a704932705cfaa11f6f80a19c53e4b65e6a9d4cde378980905f3ef" {
		t.Errorf("the traffic has changed: %s", got)
	}
}

func TestParseFault(t *testing.T) {
	at := time.Unix(1_750_000_000, 0).UTC()
	for text, want := range map[string]Fault{
		"slow service=checkout version=5.2.0 from=-10m":                     {Kind: Slow, Service: "checkout", Version: "5.2.0", Factor: 4, From: at.Add(-10 * time.Minute)},
		"  Slow\tService=edge, operation=GET /p/{id}  factor=1.5x\r\n":      {Kind: Slow, Service: "edge", Operation: "GET /p/{id}", Factor: 1.5},
		`errors dependency=pg-orders share=5% message="a=b {c}" pod=3`:      {Kind: Errors, Dependency: "pg-orders", Share: 0.05, Message: "a=b {c}", Pod: 3},
		"deploy service=cart version=2 pods=all until=2025-06-15T16:00:00Z": {Kind: Deploy, Service: "cart", Version: "2", Pods: 10, Until: time.Date(2025, 6, 15, 16, 0, 0, 0, time.UTC)},
	} {
		if got, err := ParseFault(text, at); err != nil || got != want {
			t.Errorf("%q: got %+v, %v, want %+v", text, got, err, want)
		}
	}
	for text, want := range map[string]string{
		"":                                         "want one of slow, errors, deploy",
		"slow checkout":                            `"checkout" is no key=value`,
		"slow":                                     "there are: billing, cart,",
		"slow servce=cart":                         "there are service, operation",
		"slow service=":                            "value is missing",
		"slow service=cart service=edge":           "twice",
		"slow service='cart":                       "quote",
		"slow service=kart":                        `no service "kart"; there are: billing, cart,`,
		"slow service=cart operation=Get":          "shop.v1.Cart/AddItem",
		"slow dependency=postgres":                 "pg-orders.data.svc",
		"slow service=edge dependency=x":           "has none",
		"slow service=cart region=mars":            "ap-south-1, eu-central-1",
		"slow service=cart factor=NaN":             "more than 1",
		"slow service=cart share=0.5":              "slow takes no share",
		"errors service=cart share=30":             "30%",
		"slow service=cart pod=0":                  "1 to 10",
		"slow service=cart pods=3":                 "add version",
		"slow service=cart from=yesterday":         "-10m",
		"slow service=cart from=1m until=-1m":      "after from",
		"slow service=cart pod=1 region=us-east-1": "no pod",
	} {
		f, err := ParseFault(text, at)
		if cfg := DefaultConfig(); err == nil {
			cfg.Faults, cfg.Users = []Fault{f}, 1
			_, err = New(cfg)
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

// spansWith makes 200 seconds of traffic. Times in the faults count from its start.
func spansWith(t *testing.T, faults ...string) (spans []Span, bodies []byte, second func(*Span) float64) {
	cfg := DefaultConfig()
	cfg.Spans, cfg.SpansPerSecond = 100_000, 500
	for _, text := range faults {
		f, err := ParseFault(text, cfg.Origin)
		if err != nil {
			t.Fatal(err)
		}
		cfg.Faults = append(cfg.Faults, f)
	}
	cfg.Watch = func(s *Span) { spans = append(spans, *s) }
	each(t, cfg, func(r Request) { bodies = append(bodies, r.Body...) })
	return spans, bodies, func(s *Span) float64 { return time.Unix(0, int64(s.Start)).Sub(cfg.Origin).Seconds() }
}

func TestFaults(t *testing.T) {
	spans, bodies, second := spansWith(t,
		"slow service=recommendation version=7.7 factor=10 from=60s until=140s",
		"errors service=cart region=us-east-1 share=1 from=100s exception=Boom message=no {key}",
		"slow dependency=pg-reviews factor=20 from=100s")
	of := func(service, name string, keep func(*Span) bool) (median, failed float64) {
		var durations []float64
		for i := range spans {
			if s := &spans[i]; s.Service == service && strings.HasSuffix(s.Name, name) && s.Kind == kindServer && keep(s) {
				if durations = append(durations, float64(s.End-s.Start)); s.Error {
					failed++
				}
			}
		}
		slices.Sort(durations)
		return durations[len(durations)/2], failed / float64(len(durations))
	}
	between := func(what string, got, lo, hi float64) {
		t.Helper()
		if got < lo || got > hi {
			t.Errorf("%s: got %.3g, want %.3g to %.3g", what, got, lo, hi)
		}
	}
	ratio := func(service, name string, hit func(*Span) bool) float64 {
		with, _ := of(service, name, hit)
		without, _ := of(service, name, func(s *Span) bool { return !hit(s) })
		return with / without
	}
	late := func(s *Span) bool { return second(s) >= 100 }
	between("the new version", ratio("recommendation", "List", func(s *Span) bool { return s.Version == "7.7" }), 8, 12)
	between("the service of the database", ratio("reviews", "", late), 7, 15)
	between("the caller of its caller", ratio("edge", "GET /p/{id}", late), 1.5, 6)
	between("a bystander", ratio("identity", "CheckSession", late), 0.9, 1.1)
	hit := func(s *Span) bool { return late(s) && s.Region == "us-east-1" }
	_, failed := of("cart", "", hit)
	between("errors in the region", failed, 1, 1)
	_, failed = of("cart", "", func(s *Span) bool { return !hit(s) })
	between("errors elsewhere and before", failed, 0, 0.05)
	_, failed = of("edge", "GET /cart", hit)
	between("errors of callers", failed, 0.5, 0.95)
	if !bytes.Contains(bodies, []byte("no {key}")) || !bytes.Contains(bodies, []byte("Boom")) {
		t.Error("the exception is not in the requests")
	}
	regions, newPods := map[[16]byte]string{}, map[string]bool{}
	for i := range spans {
		s := &spans[i]
		if r, ok := regions[s.Trace]; ok && r != s.Region {
			t.Fatalf("a trace is in %s and %s", r, s.Region)
		}
		if regions[s.Trace] = s.Region; s.Version == "7.7" {
			newPods[s.Pod] = true
			between("the time of the new version", second(s), 60, 145)
		}
	}
	between("new pods", float64(len(newPods)), 5, 5)
}

func TestDaily(t *testing.T) {
	cfg := DefaultConfig()
	cfg.Origin = time.Date(2026, 1, 2, 1, 0, 0, 0, time.UTC)
	end := cfg.Origin.Add(16 * time.Hour)
	cfg.Daily, cfg.Spans = true, 100_000
	cfg.SpansPerSecond = float64(cfg.Spans) / end.Sub(cfg.Origin).Seconds() / MeanBusy(cfg.Origin, end)
	var night, afternoon float64
	cfg.Watch = func(s *Span) {
		switch hour := time.Unix(0, int64(s.Start)).UTC().Hour(); {
		case hour >= 1 && hour < 5:
			night++
		case hour >= 13 && hour < 17:
			afternoon++
		}
	}
	var last int64
	each(t, cfg, func(r Request) { last = r.Clock })
	if off := time.Unix(0, last).Sub(end); off.Abs() > 5*time.Minute || math.Abs(afternoon/night-3.7) > 0.6 {
		t.Errorf("ends %v from its end, with %v spans at night and %v in the afternoon", off, night, afternoon)
	}
}
