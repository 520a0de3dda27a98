package findings

import (
	"math"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/tenant"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

func job(name string, children ...*step) *step {
	return &step{service: name, name: "run", kind: ptrace.SpanKindInternal, ms: 100, children: children}
}

func repeated(n int, one func() *step) (all []*step) {
	for range n {
		all = append(all, one())
	}
	return all
}

func TestKinds(t *testing.T) {
	for name, c := range map[string]struct {
		root        func(m, i int) *step // for 30 minutes, and i up to 60
		want, title string
		severity    Severity
	}{
		"a dead consumer": {want: "silent worker -6..", title: "worker is silent", severity: Major, root: func(m, i int) *step {
			return pick(i < 20, server("web", 5, publish("scans", pick(m >= -6, nil, []*step{consumer("worker", time.Millisecond)})...)), nil)
		}},
		"a dead service before a failing one": {want: "silent web -6..; errors pay own -3..", severity: Critical, root: func(m, i int) *step {
			if i < 20 {
				return pick(m >= -6, nil, server("web", 5, client(1, server("cart", 5, client(1, server("stock", 5))))))
			}
			return server("pay", 5).failing(m >= -3 && i%3 == 0, "no key")
		}},
		"a service that nobody calls any more": {want: "silent cart -6..", severity: Minor, root: func(m, i int) *step {
			return pick(i < 20, server("web", 5, pick(m >= -6, nil, []*step{client(1, server("cart", 5))})...), nil)
		}},
		"a service that sends no spans, but answers": {want: "silent cart -6..", severity: Minor, root: func(m, i int) *step {
			return pick(i < 20, server("web", 5, pick(m >= -6, peer("cart", 6), client(1, server("cart", 5)))), nil)
		}},
		"a silence that has ended": {want: "silent cart -12..-6", title: "cart was silent", root: func(m, i int) *step {
			return pick(i < 20, server("web", 5), pick(i < 40 && (m < -12 || m >= -6), server("cart", 5), nil))
		}},
		"one minute of silence": {want: "silent cart -8..-7", root: func(m, i int) *step {
			return pick(i < 10, server("web", 5), pick(m != -8, server("cart", 5), nil))
		}},
		"a silent operation": {want: "silent web -6..", title: "web (login) is silent", severity: Minor, root: func(m, i int) *step {
			return pick(i >= 12, server("web", 5), pick(m >= -6, nil, named("login", server("web", 5))))
		}},
		"a renamed operation": {root: func(m, i int) *step { return pick(i < 20, named(pick(m >= -6, "v2", "v1"), server("web", 5)), nil) }},
		"a job that has not run": {want: "silent backup -9..", title: "backup has not run", severity: Major, root: func(m, i int) *step {
			return pick(i == 0 && m%3 == 0 && m < -11, job("backup", query(5)), pick(i > 50, server("web", 5), nil))
		}},
		"a job that runs each minute and has stopped": {want: "silent backup -4..", root: func(m, i int) *step {
			return pick(i == 0 && m < -4, job("backup", query(5)), pick(i > 50, server("web", 5), nil))
		}},
		"a job between its runs": {root: func(m, i int) *step {
			return pick(i == 0 && m%6 == 0, job("backup", repeated(50, func() *step { return query(5) })...), pick(i > 50, server("web", 5), nil))
		}},
		"a batch that has finished": {root: func(m, i int) *step {
			return pick(i > 50, server("web", 5), pick(m >= -22 && m < -8 && i < 27-m%7, job("import"), nil))
		}},
		"all services": {want: "silent web -7..", title: "All services are silent", root: func(m, i int) *step {
			return pick(m < -7 && i < 30, server(pick(i < 20, "web", "cart"), 5), nil)
		}},
		"an entry, while a job behind it goes on": {want: "silent web -7..", title: "web is silent", root: func(m, i int) *step {
			return pick(i%20 == 0, job("orders"), pick(m < -7, server("web", 5, client(1, server("orders", 5))), nil))
		}},
		"a short gap in all services": {root: func(m, i int) *step { return pick(m < -3 && i < 30, server(pick(i < 20, "web", "cart"), 5), nil) }},
		"a fall": {want: "traffic web -6..", title: "web gets 80 % fewer calls", root: func(m, i int) *step {
			return pick(m < -6 || i < 12, server("web", 5, client(1, server("cart", 5))), nil)
		}},
		"a surge": {want: "traffic web -6..", title: "web gets 5 times as many calls", root: func(m, i int) *step {
			return pick(m >= -6 || i < 12, server("web", 5, client(1, server("cart", 5))), nil)
		}},
		"three large traces": {root: func(m, i int) *step {
			batch := m >= -4 && m < -1 && i == 0
			return pick(i < 10, server("web", 5, repeated(pick(batch, 200, 1), func() *step { return client(0.01, server("cart", 0.1)) })...), nil)
		}},
		"a series of bursts": {root: func(m, i int) *step { return pick(i < 3 || m >= -18 && m%3 == 0, server("web", 5), nil) }},
		"lag": {want: "lag worker scans -6..", title: `worker is 3 minutes behind the queue "scans"`, severity: Minor, root: func(m, i int) *step {
			return pick(i < 30, server("web", 5, publish("scans", consumer("worker", pick(m >= -6, 3*time.Minute, time.Second)))), nil)
		}},
		"a consumer that always takes its time": {root: func(m, i int) *step {
			return pick(i < 30, server("web", 5, publish("scans", consumer("worker", time.Duration(i)*2*time.Second))), nil)
		}},
		"401, passed on": {want: "status auth 401 own -5..", title: "50 % of the calls to auth get status 401", root: func(m, i int) *step {
			denied := m >= -5 && i%2 == 0
			auth := client(1, server("auth", 5).with("http.response.status_code", pick(denied, 401, 200))).failing(denied, "401")
			return pick(i < 20, server("web", 5, auth).with("http.status_code", pick(denied, "401", "200")), nil)
		}},
		"a gRPC status": {want: "status auth 16 own -5..", root: func(m, i int) *step {
			return pick(i < 20, server("auth", 5).with("rpc.grpc.status_code", pick(m >= -5, 16, 0)), nil)
		}},
		"404 as ever, and 201 for 200": {root: func(m, i int) *step {
			return server("web", 5).with("http.response.status_code", pick(i < 20, 404, pick(m >= -5, 201, 200)))
		}},
		"N+1 queries": {want: "calls cart pg -5..", title: "cart calls pg 12 times as often for each request", root: func(m, i int) *step {
			return pick(i < 12, server("web", 5, client(1, server("cart", 5, repeated(pick(m >= -5, 12, 1), func() *step { return query(8) })...))), nil)
		}},
		"N+1 calls through sidecars": {want: "calls web cart -5..", root: func(m, i int) *step {
			return pick(i < 8, server("gateway", 1, istio("gateway", 1, server("web", 5, repeated(pick(m >= -5, 8, 1), func() *step { return istio("web", 1, server("cart", 8)) })...))), nil)
		}},
		"creep": {want: "creep web own -26..", root: func(m, i int) *step { return pick(i < 30, server("web", 40*math.Pow(1.045, float64(m+30))), nil) }},
	} {
		t.Run(name, func(t *testing.T) {
			found := newWorld(t).run(30, 60, c.root).expect(true, c.want)
			if c.title != "" && causeTitle(found[0]) != c.title || c.severity != "" && found[0].Severity != c.severity {
				t.Errorf("%s: %s", found[0].Severity, found[0].Title)
			}
		})
	}
}

// Minutes of flows count from now, which is midnight.
func TestEarlierDays(t *testing.T) {
	const day = minutesPerDay
	type shape = func(int) (int, float64, float64)
	// on has other calls in the 20 minutes before midnight on some days, and three minutes later on earlier ones.
	on := func(days []int, calls int, failing, ms float64) shape {
		return func(m int) (int, float64, float64) {
			for _, d := range days {
				if from := -d*day - 20 + min(d, 1)*3; m >= from && m < from+20 {
					return calls, failing, ms
				}
			}
			return 20, 0, 40
		}
	}
	every := func(period, missed int) shape {
		return func(m int) (int, float64, float64) {
			return pick(m%period == -period/2 && m < -missed*period, 1, 0), 0, 40
		}
	}
	effort.Require(t, effort.Full)
	daily, weekly, today := []int{0, 1, 2, 3, 4, 5, 6, 7}, []int{0, 7}, []int{0}
	for name, c := range map[string]struct {
		at   shape
		want string
	}{
		"slow each night":            {at: on(daily, 20, 0, 90)},
		"slow each week":             {at: on(weekly, 20, 0, 90)},
		"slow today":                 {on(today, 20, 0, 90), "slow pay -20.."},
		"harmfully slow each night":  {on(daily, 20, 0, 400), "slow pay -20.."},
		"silent each night":          {at: on(daily, 0, 0, 0)},
		"silent today":               {on(today, 0, 0, 0), "silent pay -20.."},
		"a batch each night":         {at: on(daily, 200, 0, 40)},
		"a surge today":              {on(today, 200, 0, 40), "traffic pay -20.."},
		"quiet each night":           {at: on(daily, 4, 0, 40)},
		"some errors each night":     {on(daily, 20, 0.3, 40), "errors pay -20.."},
		"some errors yesterday too":  {on([]int{0, 1}, 20, 0.3, 40), "errors pay -20.."},
		"an outage each night":       {on(daily, 20, 1, 40), "errors pay -20.."},
		"an hourly job":              {at: every(60, 0)},
		"an hourly job that stopped": {every(60, 3), "silent pay -180.."},
		"a daily job":                {at: every(day, 0)},
		"a daily job that stopped":   {every(day, 1), "silent pay -720.."},
		"slower than other nights": {want: "slow pay -20..", at: func(m int) (int, float64, float64) {
			return on(daily, 20, 0, pick(m > -day/2, 2000.0, 200))(m)
		}},
		"dead for five hours": {want: "silent pay -300..", at: func(m int) (int, float64, float64) { return pick(m < -300, 3, 0), 0, 40 }},
		"creep over a day": {want: "creep pay -1260..", at: func(m int) (int, float64, float64) {
			return 3, 0, 40 * math.Pow(4, max(1+float64(m)/day, 0))
		}},
		"slower each evening": {at: func(m int) (int, float64, float64) { return 3, 0, 80 + 50*math.Cos(2*math.Pi*float64(m)/day) }},
	} {
		t.Run(name, func(t *testing.T) {
			source := flows{minutes: 8 * day, list: []flow{{Key: operation("pay", "charge"), at: c.at},
				{Service: "web", Operation: "GET /", Kind: kindServer, at: func(int) (int, float64, float64) { return 1, 0, -10 }}}}
			a, err := Find(t.Context(), withoutMatches{source}, tenant.Single, Request{Start: now.Add(-time.Hour), End: now})
			if err != nil {
				t.Fatal(err)
			}
			if got := outline(a.Findings); got != c.want || len(a.Lacks) > 0 {
				t.Errorf("got %q, want %q; %s", got, c.want, a.Lacks.String())
			}
		})
	}
}
