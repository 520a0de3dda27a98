package clewapi

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/releasecheck"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

// fleetStart is a whole minute. The fleet has spans from 20 minutes before it to 20 minutes after.
var fleetStart = time.Unix(1_700_000_040, 0)

type fleetSpan struct {
	service, name, version string
	kind                   ptrace.SpanKind
	at                     time.Time
	took                   time.Duration
	failed                 bool
}

// fleet has a service for each way to change at fleetStart, named after it.
func fleet() (spans []fleetSpan) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, service := range []string{"calm", "slower", "faster", "failing", "busier", "gone", "new", "thin", "job", "deployed"} {
		for second := -1200; second < 1200; second += 2 {
			after := second >= 0
			s := fleetSpan{service, []string{"get", "put"}[r.IntN(2)], "1", ptrace.SpanKindServer, fleetStart.Add(time.Duration(second) * time.Second), time.Duration(1e7 + r.IntN(2e7)), r.IntN(100) == 0}
			switch {
			case service == "slower" && after, service == "faster" && !after:
				s.took *= 4
			case service == "failing" && after:
				s.failed = r.IntN(4) == 0
			case service == "busier" && !after && second%6 != 0, service == "gone" && after, service == "new" && !after, service == "thin" && second%400 != 0:
				continue
			case service == "thin": // three calls before and three after say nothing, however they differ
				s.took, s.failed = time.Duration(1300+second)*time.Millisecond, second == 400
			case service == "job":
				s.kind = ptrace.SpanKindInternal
			case service == "calm" && second%10 == 0: // no call of the service
				s.kind, s.took, s.failed = ptrace.SpanKindClient, time.Second, after
			case service == "deployed" && second >= 1080 && r.IntN(2) == 0:
				if s.version = "2"; s.name == "put" {
					s.took *= 8
				}
			}
			spans = append(spans, s)
		}
	}
	return spans
}

func serveFleet(t *testing.T, spans []fleetSpan, now time.Time) http.Handler {
	return serveAt(frontend.Instrument(&ft.TraceQL{Counted: batchOf(spans).Assemble()}), now)
}

func batchOf(spans []fleetSpan) *testspans.Batch {
	batch := testspans.New()
	for i, f := range spans {
		batch.Add(testspans.Span{Trace: siteTraceID(i), ID: [8]byte{1}, Service: f.service, Resource: testspans.Attributes{"service.version": f.version},
			Name: f.name, Kind: f.kind, Start: f.at, Duration: f.took, Status: testspans.ErrorIf(f.failed)})
	}
	return batch
}

func serveAt(q frontend.FullQuerier, now time.Time) http.Handler {
	cfg := frontend.DefaultConfig()
	a := &api{cfg: cfg, fe: frontend.New(cfg, frontend.Options{MaxMetricsRange: 3 * time.Hour}), q: q, now: func() time.Time { return now }}
	return a.handler(nil)
}

// askFleet asks about the time from so many minutes after fleetStart to 20 after it.
func askFleet[A any](t *testing.T, h http.Handler, route string, from int64) (got A) {
	t.Helper()
	w := ft.Get(h, fmt.Sprintf("%s&start=%d&end=%d", route, fleetStart.Unix()+60*from, fleetStart.Unix()+1200))
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || w.Code != http.StatusOK {
		t.Fatalf("%s: %d %.200s: %v", route, w.Code, w.Body, err)
	}
	return got
}

func changeText(c *servicemap.Change) string {
	if c == nil {
		return "-"
	}
	return c.Of + map[bool]string{true: " worse"}[c.Worse]
}

func TestServices(t *testing.T) {
	spans := fleet()
	h := serveFleet(t, spans, fleetStart.Add(time.Hour))
	got := askFleet[servicesAnswer](t, h, "/api/clew/services?", 0)

	var changes []string
	for _, row := range got.Services {
		changes = append(changes, row.Name+" "+changeText(row.Change))
		// The figures and each point, by brute force.
		var calls, failed [20]float64
		var took []time.Duration
		for _, s := range spans {
			if s.service == row.Name && s.kind != ptrace.SpanKindClient && !s.at.Before(fleetStart) {
				minute := s.at.Sub(fleetStart) / time.Minute
				calls[minute]++
				if took = append(took, s.took); s.failed {
					failed[minute]++
				}
			}
		}
		near := func(got servicemap.Value, want float64) bool { return math.Abs(float64(got)-want) <= want/1000 }
		for i, n := range calls {
			if !near(row.Lines.Rate[i], n/60) || n > 0 && !near(row.Lines.Errors[i], failed[i]/n) {
				t.Errorf("%s, minute %d: rate %v and errors %v, want %v calls of which %v failed", row.Name, i, row.Lines.Rate[i], row.Lines.Errors[i], n, failed[i])
			}
		}
		if int(row.Now.Calls) != len(took) || !near(servicemap.Value(row.Now.Rate), float64(len(took))/1200) || row.New != (row.Name == "new") || row.Incoming == (row.Name == "job") {
			t.Errorf("%s: %+v, want %d calls", row.Name, row.Health, len(took))
		}
		if slices.Sort(took); len(took) > 0 {
			if p95 := took[(len(took)*95+99)/100-1].Seconds(); math.Abs(row.Now.P95/p95-1) > 0.02 {
				t.Errorf("%s: p95 %v, want about %v", row.Name, row.Now.P95, p95)
			}
		}
	}
	want := "gone rate worse, failing errors worse, slower p95 worse, busier rate, deployed -, faster p95, job -, new -, calm -, thin -"
	if text := strings.Join(changes, ", "); text != want {
		t.Errorf("changes:\n%s, want\n%s", text, want)
	}

	one := askFleet[servicesAnswer](t, h, "/api/clew/services?service=calm", 0)
	if len(one.Services) != 1 || one.Services[0].Change != nil || len(one.Operations) != 4 || one.Operations[1].Role != "request" || changeText(one.Operations[2].Change) != "errors worse" {
		t.Errorf("one service: %+v", one)
	}

	// Where spans begin within the time before, its rate is of the time since then.
	for _, row := range askFleet[servicesAnswer](t, h, "/api/clew/services?", -10).Services {
		if row.Name == "job" && (row.Change != nil || row.Before.Rate != .5) {
			t.Errorf("before the first span: %+v, %+v", row.Change, row.Before)
		}
	}
}

func TestRateOfANewService(t *testing.T) {
	h := serveFleet(t, slices.DeleteFunc(fleet(), func(s fleetSpan) bool { return s.service != "new" && s.service != "job" }), fleetStart.Add(time.Hour))
	for _, route := range []string{"/api/clew/services?", "/api/clew/services?service=new"} {
		rows := askFleet[servicesAnswer](t, h, route, -10).Services
		i := slices.IndexFunc(rows, func(r servicemap.Row) bool { return r.Name == "new" })
		if got := rows[i]; math.Abs(got.Now.Rate-600.0/1800) > 1e-6 || !got.New {
			t.Errorf("%s: %+v, want a new service with 600 calls in 30 minutes", route, got.Health)
		}
	}
}

func TestRateOfAMinuteThatIsNotOver(t *testing.T) {
	now := fleetStart.Add(1170 * time.Second)
	h := serveFleet(t, slices.DeleteFunc(fleet(), func(s fleetSpan) bool { return s.service != "job" || !s.at.Before(now) }), now)
	row := askFleet[struct {
		Services []struct {
			Now   servicemap.Figures
			Lines struct{ Rate, P95 []*float64 }
		}
	}](t, h, "/api/clew/services?", 0).Services[0]
	if row.Now.Rate != .5 || row.Lines.Rate[18] == nil || row.Lines.Rate[19] != nil || row.Lines.P95[19] == nil {
		t.Errorf("%+v", row)
	}
}

func TestVersions(t *testing.T) {
	h := serveFleet(t, fleet(), fleetStart.Add(time.Hour))
	want := []servicemap.Mark{{Service: "deployed", Version: "2", At: fleetStart.Add(18 * time.Minute).UnixMilli()}}
	for from, marks := range map[int64][]servicemap.Mark{0: want, 18: want, 19: nil} {
		if got := askFleet[deploymentsAnswer](t, h, "/api/clew/deployments?", from); !slices.Equal(got.Marks, marks) || got.Shortened {
			t.Errorf("from minute %d: %+v, want %+v", from, got, marks)
		}
	}
	if got := askFleet[deploymentsAnswer](t, h, "/api/clew/deployments?service=deployed", -1000); !got.Shortened || got.End-got.Start > 3*3600e3 || !slices.Equal(got.Marks, want) {
		t.Errorf("more time than spans are read for: %+v", got)
	}

	got := askFleet[versionsAnswer](t, h, "/api/clew/versions?service=deployed&check=false", 0).Versions
	if len(got) != 2 || got[0].Name != "1" || got[0].Against != nil || got[0].Calls+got[1].Calls != 600 || got[1].First != want[0].At || *got[1].Against != "1" {
		t.Errorf("versions: %+v", got)
	}
	if w := ft.Get(h, "/api/clew/versions"); w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), "service") {
		t.Errorf("without a service: %d %s", w.Code, w.Body)
	}
}

// One operation fails for ten minutes of version 2, long before the canary 3. That breaks the other, and slows the first.
func TestVersionsAgreeWithTheReleaseCheck(t *testing.T) {
	var spans []fleetSpan
	for second := range 3600 {
		s := fleetSpan{service: "shop", name: []string{"get", "put"}[second%2], version: "2", kind: ptrace.SpanKindServer, took: 20 * time.Millisecond}
		s.at = fleetStart.Add(time.Duration(second-2400) * time.Second)
		s.failed = s.name == "put" && second >= 1800 && second < 2400
		if second < 900 {
			s.version = "1"
		}
		spans = append(spans, s)
		if second >= 3000 {
			s.version = "3"
			s.failed = second%4 == 0
			s.took *= time.Duration(1 + 4*(second%2))
			spans = append(spans, s)
		}
	}
	h := serveAt(lab.QuerierOver(t, querier.DefaultConfig(), lab.SetOf(t, batchOf(spans), fleetStart)), fleetStart.Add(20*time.Minute))
	list := askFleet[versionsAnswer](t, h, "/api/clew/versions?service=shop", -40).Versions
	for _, v := range list[1:] {
		var alone releasecheck.Answer
		if err := json.Unmarshal(ft.Get(h, "/api/clew/check?service=shop&version="+v.Name).Body.Bytes(), &alone); err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(v.Check, &alone) {
			t.Errorf("version %s has %+v, and its check says %+v", v.Name, v.Check, alone)
		}
	}
	canary := list[2]
	var got []string
	for _, d := range canary.Differences {
		got = append(got, fmt.Sprintf("%s %s: %s from %.2f to %.1f", d.Kind, d.Name, changeText(d.Change), d.Before, d.Now))
	}
	want := []string{"server get: errors worse from 0.00 to 0.5", "server put: p95 worse from 0.02 to 0.1"}
	if canary.Check.Verdict != releasecheck.Fail || !slices.Equal(got, want) {
		t.Errorf("the canary has %q and %+v", got, canary.Check)
	}
	if quick := askFleet[versionsAnswer](t, h, "/api/clew/versions?service=shop&check=false", -40).Versions[2]; quick.Check != nil || *quick.Against != "2" {
		t.Errorf("without checks: %+v", quick)
	}
}

// hurried is a querier that gives up on a source.
type hurried struct{ frontend.FullQuerier }

func (h hurried) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	a, err := h.FullQuerier.Rollups(ctx, id, r)
	if err == nil {
		a.Completeness.Failed = []storage.FailedSource{{Name: "a block", Reason: "no time"}}
	}
	return a, err
}

func TestVersionsSayThatACheckHasNotFinished(t *testing.T) {
	cfg := frontend.DefaultConfig()
	q := lab.QuerierOver(t, querier.DefaultConfig(), lab.SetOf(t, batchOf(fleet()), fleetStart))
	for _, c := range []struct {
		q      frontend.FullQuerier
		left   time.Duration
		isLate bool
	}{{q, time.Hour, false}, {q, 0, true}, {hurried{q}, time.Hour, true}} {
		a := &api{cfg: cfg, fe: frontend.New(cfg, frontend.Options{}), q: c.q, now: func() time.Time { return fleetStart.Add(20 * time.Minute) }}
		ctx, cancel := context.WithTimeout(t.Context(), c.left)
		t.Cleanup(cancel)
		out := &versionsAnswer{Versions: []checkedVersion{{Against: new("1")}}}
		out.Versions[0].Name = "2"
		a.checkVersions(httptest.NewRequestWithContext(ctx, http.MethodGet, "/?service=deployed", nil), tenant.Single, out)
		if out.Lacks.Has(findings.LackCheckFailed) != c.isLate {
			t.Errorf("%T with %s left: the check says %+v, and the answer lacks %q", c.q, c.left, out.Versions[0].Check, out.Lacks)
		}
	}
}

func TestNewerVersionIsJudged(t *testing.T) {
	for _, c := range []struct {
		older, newer string
		deployed     int // in minutes after fleetStart
	}{
		{"f3a9", "07bc", -30},
		{"2.0", "1.9", -100},
		{"1.9.0", "1.10.0", -200}, // both are as old as the data
	} {
		var spans []fleetSpan
		for minute := -200; minute < 20; minute++ {
			s := fleetSpan{service: "shop", name: "get", version: c.older, kind: ptrace.SpanKindServer, at: fleetStart.Add(time.Duration(minute) * time.Minute)}
			if minute != 0 { // so the newer one is the first in the range
				spans = append(spans, s)
			}
			if minute >= c.deployed {
				s.version = c.newer
				spans = append(spans, s, s)
			}
		}
		got := askFleet[versionsAnswer](t, serveFleet(t, spans, fleetStart.Add(time.Hour)), "/api/clew/versions?service=shop&check=false", 0).Versions
		if len(got) != 2 || got[0].Against != nil || got[1].Name != c.newer || *got[1].Against != c.older {
			t.Errorf("%+v: %+v", c, got)
		}
	}
}

func TestStraySpansDoNotChangeRates(t *testing.T) {
	var steady []fleetSpan
	for second := -1200; second < 1200; second++ {
		steady = append(steady, fleetSpan{service: "web", name: "get", kind: ptrace.SpanKindServer, at: fleetStart.Add(time.Duration(second) * time.Second)})
	}
	for name, c := range map[string]struct {
		from, at int64 // in minutes after fleetStart
		took     time.Duration
		n        int
	}{
		"a trial":             {-15, -45, time.Millisecond, 3},
		"in the first minute": {-15, -50, time.Hour, 1},
		"many streams":        {-40, -95, 90 * time.Minute, 25},
	} {
		stray := fleetSpan{service: "feed", name: "watch", kind: ptrace.SpanKindServer, at: fleetStart.Add(time.Duration(c.at) * time.Minute), took: c.took}
		h := serveFleet(t, append(slices.Repeat([]fleetSpan{stray}, c.n), steady...), fleetStart.Add(time.Hour))
		for _, route := range []string{"services?", "services?service=web", "graph?"} {
			got := askFleet[struct{ Services, Nodes []servicemap.Row }](t, h, "/api/clew/"+route, c.from)
			rows := slices.Concat(got.Services, got.Nodes)
			web := rows[slices.IndexFunc(rows, func(r servicemap.Row) bool { return r.Name == "web" })]
			if web.Change != nil || web.New || web.Now.Rate != 1 || web.Before != nil && web.Before.Rate != 1 {
				t.Errorf("%s, %s: %+v, before %+v", name, route, web.Health, web.Before)
			}
		}
	}
}
