package findings

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/tenant"
)

// now is midnight. Minutes of flows count from it: -1 is the last.
var now = time.Unix(1_700_006_400, 0)

// flow is the calls of an operation, or of an edge. Each takes about ms, or exactly if it is below 0.
type flow struct {
	rollups.Key
	region string
	at     func(minute int) (calls int, failing, ms float64)
}

func operation(service, name string) rollups.Key {
	return rollups.Key{Service: service, Operation: name, Kind: kindServer}
}

func edge(from, to string, kind rollups.NodeKind) rollups.Key {
	return rollups.Key{Client: rollups.Node{Name: from}, Server: rollups.Node{Name: to, Kind: kind}}
}

// change has 100 calls a minute of 10 ms, and others from one minute up to another.
func change(from, to int, failing, ms float64) func(int) (int, float64, float64) {
	return func(m int) (int, float64, float64) {
		if m >= from && m < to {
			return 100, failing, ms
		}
		return 100, 0.002, 10
	}
}

// flows is a source that has rollups but no spans.
type flows struct {
	spans.TraceQL
	list []flow
	// minutes is for how long there is data, by default three hours.
	minutes int
	// weights, if not nil, returns the weights with which a sampler keeps failed calls and other calls.
	weights func(minute int) (failed, others float64)
}

func (flows) QueryMetrics(context.Context, tenant.ID, *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	return nil, errors.New("a secret block is damaged")
}

func (flows) SearchTraceQL(context.Context, tenant.ID, *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	return nil, errors.New("a secret block is damaged")
}

func (s flows) Rollups(_ context.Context, _ tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	a := new(rollups.Answer)
	for n, f := range s.list {
		if (f.Service == "") != (r.Subject == rollups.Edges) || len(r.Attributes) > 0 && r.Attributes[0].Of == storage.OfSpan {
			continue
		}
		if len(r.Services) > 0 && !slices.Contains(r.Services, cmp.Or(f.Service, f.Client.Name)) && !slices.Contains(r.Services, f.Server.Name) {
			continue
		}
		if len(r.Attributes) > 0 {
			f.Attributes = rollups.JoinAttributes("", f.region, "", "")
		}
		i := slices.IndexFunc(a.Series, func(s rollups.Series) bool { return s.Key == f.Key })
		if i < 0 {
			i, a.Series = len(a.Series), append(a.Series, rollups.Series{Key: f.Key})
		}
		for m := max(r.From, rollups.Of(now)-rollups.Minute(cmp.Or(s.minutes, 180))); m < min(r.To, rollups.Of(now)); m++ {
			rng := rand.New(rand.NewPCG(uint64(n), uint64(m)))
			calls, failing, ms := f.at(int(m) - int(rollups.Of(now)))
			p := rollups.Point{Minute: m - (m-r.From)%rollups.Minute(r.Step), Calls: float64(calls)}
			if s.weights != nil {
				failed, others := s.weights(int(m) - int(rollups.Of(now)))
				p, calls = sampled(rng, p, failing, ms, failed, others), 0
			}
			for range calls {
				if rng.Float64() < failing {
					p.Errors++
				}
				if ms < 0 {
					p.Durations.Observe(int64(-ms * 1e6))
				} else {
					p.Durations.Observe(int64(ms * 1e6 * math.Exp(rng.NormFloat64()/2)))
				}
			}
			if points := a.Series[i].Points; len(points) > 0 && points[len(points)-1].Minute == p.Minute {
				points[len(points)-1].Add(&p)
			} else if p.Calls > 0 {
				a.Series[i].Points = append(points, p)
			}
		}
	}
	return a, nil
}

// withoutMatches is for flows whose searches must not fail.
type withoutMatches struct{ spans.Counter }

func (withoutMatches) SearchTraceQL(context.Context, tenant.ID, *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	return &traceql.SearchAnswer{}, nil
}

// sampled draws the calls of a point, and returns what a sampler with the given weights stores of them.
func sampled(rng *rand.Rand, all rollups.Point, failing, ms, failed, others float64) rollups.Point {
	p := rollups.Point{Minute: all.Minute}
	for range int(all.Calls) {
		weight, errors := others, 0.0
		if rng.Float64() < failing {
			weight, errors = failed, 1
		}
		if rng.Float64()*weight < 1 {
			took := int64(ms * 1e6 * math.Exp(rng.NormFloat64()/2))
			p.Add(&rollups.Point{Calls: weight, Errors: errors * weight, Extrapolated: weight - 1, ExtrapolatedErrors: errors * (weight - 1), Sampled: min(weight-1, 1),
				Durations: rollups.Histogram{Counts: []rollups.BucketCount{{Bucket: rollups.BucketOf(took), Count: weight}}, SumLow: uint64(weight) * uint64(took)}})
		}
	}
	return p
}

// Ten operations are calm, and two have a fault. The sampler changes twenty minutes before the faults.
func TestFindInSampledTraffic(t *testing.T) {
	at := func(calls int, failing, ms float64) func(int) (int, float64, float64) {
		return func(m int) (int, float64, float64) {
			if m >= -10 {
				return calls, failing, ms
			}
			return calls, 0.04, 10
		}
	}
	list := []flow{{Key: operation("failing", "x"), at: at(2000, 0.4, 10)}, {Key: operation("slow", "x"), at: at(2000, 0.04, 50)}}
	for i := range 10 {
		list = append(list, flow{Key: operation(fmt.Sprint("calm", i), "x"), at: at(50<<(i%5), 0.04, 10)})
	}
	for _, w := range [][4]float64{{100, 100, 100, 100}, {1, 100, 1, 100}, {1, 1, 100, 100}, {1, 1, 1, 100}, {100, 100, 1, 1}, {5, 5, 1, 50}, {1, 100, 1, 5}} {
		source := flows{list: list, weights: func(m int) (float64, float64) {
			if m < -30 {
				return w[0], w[1]
			}
			return w[2], w[3]
		}}
		a, err := Find(t.Context(), source, tenant.Single, Request{Start: now.Add(-time.Hour), End: now})
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, f := range a.Findings {
			if got = append(got, f.Service+" "+string(f.Kind)); f.EstimatedFrom == 0 || f.Kind == Errors && math.Abs(f.Before-0.04) > 0.02 {
				t.Errorf("weights %v: %s", w, f.Summary)
			}
		}
		if slices.Sort(got); strings.Join(got, ", ") != "failing errors, slow slow" {
			t.Errorf("weights %v: %q", w, got)
		}
	}
}

// In the first minute the sampler keeps a trace that calls the operation 70 times.
func TestLargeSampledTraceIsNoBaseline(t *testing.T) {
	line := timelineOf(100, rollups.Minute(140).Time(), 1, changes.MaxBaselineSteps)
	var points []rollups.Point
	for step := line.asked; step < line.steps; step++ {
		errors, kept := 6.0, 8.0
		if i := step - line.asked; i < 3 {
			errors, kept = []float64{3, 4, 2}[i], []float64{78, 9, 12}[i]
		}
		points = append(points, rollups.Point{Minute: line.minute(step), Calls: errors + 20*kept, Errors: errors, Extrapolated: 19 * kept, Sampled: kept})
	}
	if found := new(subject).conditions(new(changes.Detector), Errors, line.tallies(nil, points), changes.ThresholdFor(1)); len(found) > 0 {
		t.Errorf("%.3f of the calls fail, before %.3f", found[0].during.Share(tally.Failed), found[0].usual.Share(tally.Failed))
	}
}

func TestFind(t *testing.T) {
	pay, web := operation("pay", "charge"), operation("web", "GET /")
	regions := func(odd func(int) (int, float64, float64)) (list []flow) {
		for i := range 9 {
			list = append(list, flow{pay, fmt.Sprint("r", i), func(int) (int, float64, float64) { return 300, 0.002, 10 }})
		}
		return append(list, flow{pay, "far", odd})
	}
	for name, c := range map[string]struct {
		flows []flow
		back  time.Duration
		want  string // kind, who, minutes, the suffering
	}{
		"nothing at all":         {},
		"calm":                   {flows: []flow{{Key: pay, at: change(0, 0, 0, 0)}}},
		"slow":                   {flows: []flow{{Key: pay, at: change(-7, 0, 0, 40)}}, want: "slow pay charge -7.. []"},
		"faster":                 {flows: []flow{{Key: pay, at: change(-7, 0, 0, 2)}}},
		"a little slower":        {flows: []flow{{Key: pay, at: change(-30, 0, 0, 12.5)}}},
		"over":                   {flows: []flow{{Key: pay, at: change(-30, -20, 0.3, 10)}}, want: "errors pay charge -30..-20 []"},
		"over before the start":  {flows: []flow{{Key: pay, at: change(-30, -20, 0.3, 10)}}, back: 15 * time.Minute},
		"since before the start": {flows: []flow{{Key: pay, at: change(-40, 0, 0.3, 10)}}, back: 15 * time.Minute, want: "errors pay charge -40.. []"},
		"in a day, hours ago and just now": {back: 24 * time.Hour, want: "errors pay charge -600..-480 []; slow web GET / -2.. []",
			flows: []flow{{Key: pay, at: change(-600, -480, 0.3, 10)}, {Key: web, at: change(-2, 0, 0, 40)}}},
		"just over the bound of a bucket": {flows: []flow{{Key: pay, at: func(m int) (int, float64, float64) {
			return 100, 0, map[bool]float64{false: -16.5, true: -17}[m >= -10]
		}}}},
		"thin, with a few bad calls": {flows: []flow{{Key: pay, at: func(m int) (int, float64, float64) {
			_, failing, ms := change(-3, 0, 1, 900)(m)
			return 1, failing, ms
		}}}},
		"always up and down": {flows: []flow{{Key: pay, at: func(m int) (int, float64, float64) {
			return 1000, []float64{0.01, 0.05, 0.02, 0.09, 0.01}[-m%5], 10
		}}}},
		"a database before its callers": {want: "slow pay pg -5.. [web]", flows: []flow{
			{Key: web, at: change(-5, 0, 0, 50)}, {Key: edge("web", "pay", rollups.Service), at: change(-5, 0, 0, 50)},
			{Key: pay, at: change(-5, 0, 0, 50)}, {Key: edge("pay", "pg", rollups.Database), at: change(-5, 0, 0, 50)}}},
		"a caller with a fault of its own": {want: "slow pay charge -5.. []; slow web GET / -5.. []", flows: []flow{
			{Key: web, at: change(-5, 0, 0, 500)}, {Key: edge("web", "pay", rollups.Service), at: change(-5, 0, 0, 30)}, {Key: pay, at: change(-5, 0, 0, 30)}}},
		"services that call each other": {want: "errors pay charge -5.. [web]", flows: []flow{
			{Key: web, at: change(-5, 0, 0.5, 10)}, {Key: edge("web", "pay", rollups.Service), at: change(-5, 0, 0.8, 10)},
			{Key: pay, at: change(-5, 0, 0.8, 10)}, {Key: edge("pay", "web", rollups.Service), at: change(-5, 0, 0.5, 10)}}},
		"a service that is down": {want: "errors web pay -5.. []", flows: func() []flow {
			up := func(m int) (int, float64, float64) { return 100 * min(max(-5-m, 0), 1), 0, 10 }
			return []flow{{Key: web, at: change(-5, 0, 1, 10)}, {Key: pay, at: up}, {Key: edge("web", "pay", rollups.Service), at: up},
				{Key: edge("web", "pay.shop.svc", rollups.External), at: func(m int) (int, float64, float64) { n, _, _ := up(m); return 100 - n, 1, 1 }}}
		}()},
		"late spans of a callee": {flows: []flow{{Key: pay, at: change(0, 0, 0, 0)}, {Key: edge("web", "pay", rollups.Service), at: change(0, 0, 0, 0)},
			{Key: edge("web", "pay", rollups.External), at: func(m int) (int, float64, float64) { return 200 * min(max(m+3, 0), 1), 0.1, 10 }}}},
		"an inner operation": {want: "slow pay sign -5.. []", flows: []flow{
			{Key: pay, at: change(-5, 0, 0, 50)}, {Service: "pay", Operation: "sign", Kind: 1, at: change(-5, 0, 0, 50)}}},
		"a whole service":               {want: "slow pay  -5.. []", flows: []flow{{Key: pay, at: change(-5, 0, 0, 50)}, {Key: operation("pay", "refund"), at: change(-5, 0, 0, 50)}}},
		"a small region":                {flows: regions(change(-25, 0, 0.2, 10)), want: `errors pay charge -25.. [] resource.cloud.region = "far"`},
		"a region that always was slow": {flows: regions(change(-1000, 0, 0, 60))},
	} {
		t.Run(name, func(t *testing.T) {
			if c.back == 0 {
				c.back = time.Hour
			}
			a, err := Find(t.Context(), flows{list: c.flows, minutes: int(c.back.Minutes()) + 60}, tenant.Single, Request{Start: now.Add(-c.back), End: now, Causes: true})
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for _, f := range a.Findings {
				until := ""
				if f.Until != 0 {
					until = fmt.Sprint((f.Until - now.UnixMilli()) / 60e3)
				}
				got = append(got, strings.TrimSpace(fmt.Sprintf("%s %s %s %d..%s %v %s", f.Kind, f.Service, f.Operation+f.Dependency, (f.Since-now.UnixMilli())/60e3, until, f.Suffering, f.Only)))
				for _, q := range []string{f.Query, f.Selection} {
					if _, err := traceql.Parse(q); err != nil {
						t.Errorf("%s: %v", q, err)
					}
				}
			}
			if got := strings.Join(got, "; "); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
			if want := "causes or examples are missing: spans could not be read"; len(got) > 0 && (!a.Lacks.Has(LackDetails) || !strings.Contains(a.Lacks.String(), want) || strings.Contains(a.Lacks.String(), "secret")) {
				t.Errorf("lacks %q", a.Lacks)
			}
		})
	}
}

func TestMuchIsWrong(t *testing.T) {
	effort.Require(t, effort.Full)
	var all flows
	for i := range maxConditions + 1 {
		all.list = append(all.list, flow{Key: operation(fmt.Sprint("s", i), "x"), at: func(m int) (int, float64, float64) {
			return 10 * min(max(m+16, 0), 1), float64(min(max(m+4, 0), 1)), -1
		}})
	}
	a, err := Find(t.Context(), all, tenant.Single, Request{Start: now.Add(-time.Minute), End: now, Causes: true})
	if err != nil {
		t.Fatal(err)
	}
	lacks := a.Lacks.String()
	if len(a.Findings) != MaxFindings || !strings.Contains(lacks, "500 clearest") || !strings.Contains(lacks, "these 20") {
		t.Errorf("%d findings; %s", len(a.Findings), lacks)
	}
}
