package vanished

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

var start = rollups.Of(time.Date(2025, 3, 20, 0, 0, 0, 0, time.UTC))

// workload says which operations the service shop has in each hour, counted from start.
type workload struct {
	operations func(hour int) []string
	// Hours before thinnedUntil have only the rollups of removed spans, if that is not 0.
	thinnedUntil int
	longest      rollups.Minute // of a request; 0: any
	hoursRead    int
}

func (s *workload) ask(_ context.Context, r *rollups.Request) (*rollups.Answer, error) {
	if s.longest > 0 && r.To-r.From > s.longest {
		return nil, &storage.RequestError{Field: "query", Reason: "is too large"}
	}
	a := &rollups.Answer{}
	for m := r.From; m < r.To; m += hour {
		n := (int(m) - int(start)) / int(hour)
		s.hoursRead++
		a.Completeness.Estimated = a.Completeness.Estimated || s.thinnedUntil != 0 && n < s.thinnedUntil
		for _, operation := range s.operations(n) {
			key := rollups.Key{Service: "shop", Operation: operation}
			i := slices.IndexFunc(a.Series, func(s rollups.Series) bool { return s.Key == key })
			if i < 0 {
				i, a.Series = len(a.Series), append(a.Series, rollups.Series{Key: key})
			}
			a.Series[i].Points = append(a.Series[i].Points, rollups.Point{Minute: m, Calls: 1})
		}
	}
	return a, r.Check()
}

// firstWarning updates a watch twice an hour for three weeks. It returns the first hour with a warning, or -1.
func firstWarning(s *workload) (int, string) {
	name := Name{Operation, "shop", "job {id}"}
	w := NewWatch([]Name{name})
	for half := range 21 * 48 {
		_, _ = w.Update(context.Background(), s.ask, nil, start+rollups.Minute(30*half), func() bool { return true })
		if text, _ := w.Warning(name); text != "" {
			return half / 2, text
		}
	}
	return -1, ""
}

func TestWhenToWarn(t *testing.T) {
	// The service has calls in the hours of when, and the operation in those of job.
	calls := func(when, job func(int) bool, more ...string) func(int) []string {
		return func(h int) []string {
			switch {
			case !when(h):
				return nil
			case job(h):
				return append([]string{"job {id}"}, more...)
			}
			return append([]string{"GET /"}, more...)
		}
	}
	from := func(first int) func(int) bool { return func(h int) bool { return h >= first } }
	before := func(end int) func(int) bool { return func(h int) bool { return h < end } }
	every := func(period, at int) func(int) bool { return func(h int) bool { return (h+100*period)%period == at } }
	always, never := from(-1000), before(-1000)
	for name, c := range map[string]struct {
		workload
		hour int
		says string
	}{
		"a daily job":                     {workload{operations: calls(always, every(24, 9))}, -1, ""},
		"a weekly job":                    {workload{operations: calls(always, every(168, 3), "job 7")}, -1, ""},
		"a new tenant in its first night": {workload{operations: calls(from(-1), every(24, 22))}, -1, ""},
		"the whole service stops":         {workload{operations: calls(before(5), always)}, -1, ""},
		"a service without spans":         {workload{operations: calls(never, never)}, -1, ""},
		"it may be among the folded":      {workload{operations: calls(always, never, rollups.OtherOperations)}, -1, ""},
		"it stops":                        {workload{operations: calls(always, before(5))}, 5 + 8*24, "since 2025-03-20 05:00 UTC"},
		"no stored span has it":           {workload{operations: calls(always, never)}, 0, "since 2025-03-12 00:00 UTC"},
		"a new tenant that never has it":  {workload{operations: calls(from(0), never)}, 25, "renamed or removed"},
		"a new tenant with its successor": {workload{operations: calls(from(0), never, "job 7")}, 0, `probably named "job 7"`},
		"only removed spans have it":      {workload{operations: calls(always, before(-40)), thinnedUntil: -40}, 0, "since 2025-03-18 08:00 UTC"},
		"long requests are refused":       {workload{operations: calls(always, never), longest: 16 * hour}, 2, "since 2025-03-12"},
	} {
		if got, text := firstWarning(&c.workload); got != c.hour || !strings.Contains(text, c.says) {
			t.Errorf("%s: in hour %d: %q, want hour %d and %q", name, got, text, c.hour, c.says)
		}
	}
}

func TestThePastIsReadOnceAndOnlyIfNeeded(t *testing.T) {
	for operation, want := range map[string]int{"GET /": 20, "gone": 20 + 8*24 - 1} {
		s := &workload{operations: func(int) []string { return []string{"GET /"} }}
		w := NewWatch([]Name{{Operation, "shop", operation}, {Operation, "", "GET /"}})
		for n := range 10 {
			if done, err := w.Update(t.Context(), s.ask, nil, start+rollups.Minute(15*n), func() bool { return true }); !done || err != nil {
				t.Fatal(done, err)
			}
		}
		if s.hoursRead != want {
			t.Errorf("%s: %d hours were read, want %d", operation, s.hoursRead, want)
		}
	}
}

func TestSuccessors(t *testing.T) {
	rules, err := derived.Compile(derived.Config{OperationPatterns: []string{"tenant-[a-z]+ => customer"}})
	if err != nil {
		t.Fatal(err)
	}
	var candidates []candidate
	for i, operation := range []string{"GET /errors/500", "GET /errors/404", "POST /errors/404", "GET /users/{id}/orders", "GET home/index/{id?}",
		"chat gpt-4o-2024-08-06", "chat o1-2024-12-17", "PUT /api/items/{id}", "sync customer", "GET /shops/{name}"} {
		candidates = append(candidates, newCandidate(operation, float64(i)))
	}
	for old, want := range map[string]string{
		"GET /errors/{id}":                           "GET /errors/404",
		"GET {controller=Home}/{action=Index}/{id?}": "GET home/index/{id?}",
		"chat gpt-4o-{id}":                           "chat gpt-4o-2024-08-06",
		"PUT /api/{**rest}":                          "PUT /api/items/{id}",
		"GET /shops/north":                           "GET /shops/{name}",
		"sync tenant-acme":                           "sync customer",
		"GET /users/{id}":                            "",
		"DELETE /errors/{id}":                        "",
	} {
		var s successor
		if s.consider(old, candidates, rules); s.operation != want {
			t.Errorf("%s: %q, want %q", old, s.operation, want)
		}
	}
}

func TestVanishedEnvironment(t *testing.T) {
	src := steady([]rollups.Key{{Service: "shop", Environment: "production"}, {Service: "bank", Environment: "prod"}}, nil)
	for query, want := range map[string]string{
		`traces_spanmetrics_calls_total{environment="staging"}`:                 `the environment "staging" has had no calls`,
		`traces_spanmetrics_calls_total{service="shop", environment="prod"}`:    `although the service "shop" has had calls`,
		`{ span:environment = "staging" } | rate() > 1`:                         `the environment "staging" has had no calls`,
		`traces_spanmetrics_calls_total{environment=~"prod|production"}`:        "",
		`traces_spanmetrics_calls_total{service="shop", environment="<other>"}`: "",
	} {
		got := warningsOf(t, src, query)
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}
}

func TestVanishedNodes(t *testing.T) {
	queue := rollups.Node{Name: "tasks", Kind: rollups.Queue}
	src := steady([]rollups.Key{{Service: "shop"}}, []rollups.Key{{Client: queue, Server: rollups.Node{Name: "shop"}}})
	for selector, want := range map[string]string{
		`client="jobs", server="shop"`: `the caller "jobs" has had no calls`,
		`client=~"reply-.*"`:           `the caller pattern "reply-.*" has had no calls`,
		`server=~"reply-.*"`:           `the peer pattern "reply-.*" has had no calls`,
		`client="tasks"`:               "",
		`client=~"ta.*", server=~".+"`: "",
		`server!~"reply-.*"`:           "",
	} {
		got := warningsOf(t, src, "traces_service_graph_request_total{"+selector+"}")
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: got %q, want %q", selector, got, want)
		}
	}
}

// warningsOf returns the warnings about the first of a tenant's rules, one on each line.
func warningsOf(t *testing.T, src Source, queries ...string) string {
	t.Helper()
	text := "groups:\n- name: g\n  rules:\n"
	for i, query := range queries {
		text += "  - {alert: A" + strconv.Itoa(i) + ", expr: " + strconv.Quote(query) + "}\n"
	}
	set, err := rulefile.Parse([]rulefile.File{{Text: text}}, rulefile.Defaults{Interval: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	var all []Name
	for rule := range set.Rules {
		all = append(all, OfRule(rule, &limits.Metrics{})...)
	}
	w := NewWatch(all)
	done, err := w.Update(t.Context(), src, nil, start, func() bool { return true })
	if !done || err != nil {
		t.Fatal(done, err)
	}
	var warnings []string
	for _, n := range OfRule(set.Groups[0].Rules[0], &limits.Metrics{}) {
		warning, known := w.Warning(n)
		if !known {
			t.Errorf("no verdict about %v", n)
		}
		if warning != "" {
			warnings = append(warnings, warning)
		}
	}
	return strings.Join(warnings, "\n")
}

// steady returns a Source that has a call of each key in every hour.
func steady(operations, edges []rollups.Key) Source {
	return func(_ context.Context, r *rollups.Request) (*rollups.Answer, error) {
		keys := operations
		if r.Subject == rollups.Edges {
			keys = edges
		}
		a := &rollups.Answer{}
		for _, k := range keys {
			s := rollups.Series{Key: k.Only(r.By)}
			for m := r.From; m < r.To; m += hour {
				s.Points = append(s.Points, rollups.Point{Minute: m, Calls: 1})
			}
			a.Series = append(a.Series, s)
		}
		return a, r.Check()
	}
}
