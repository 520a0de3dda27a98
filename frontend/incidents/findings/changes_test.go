package findings

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/record"
	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

func seededWorld(t *testing.T) *world {
	w := newWorld(t)
	w.rng = rand.New(rand.NewPCG(testseed.New(t), 1))
	return w
}

// causesIn has the causes of each finding, and the flags that changed later with their minutes.
func causesIn(found []*Finding) string {
	var lines []string
	for _, f := range found {
		var parts []string
		for _, c := range f.Causes {
			parts = append(parts, c.Attribute+"="+c.Value)
		}
		for _, c := range f.LaterFlags {
			parts = append(parts, fmt.Sprintf("later %s=%s at %d", c.Flag, c.Variant, time.UnixMilli(c.At).Truncate(time.Minute).Sub(now)/time.Minute))
		}
		lines = append(lines, "["+strings.Join(parts, ", ")+"]")
	}
	return strings.Join(lines, " ")
}

func (s *step) flag(key string, variant any) *step {
	return s.evaluating(key, "feature_flag.result.variant", variant)
}

func (s *step) evaluating(key, field string, variant any) *step {
	s.events = append(s.events, map[string]any{"feature_flag.key": key, field: variant})
	return s
}

func (s *step) released(key string, value any) *step {
	s.resource = map[string]any{key: value}
	return s
}

// The trouble begins at minute -12.
func TestOnlyAChangeThatCameFirstIsACause(t *testing.T) {
	const version = "service.version"
	pay := func(m int) *step { return server("pay", pick(m >= -12, 400.0, 20)) }
	onOff := func(is bool) string { return pick(is, "on", "off") }
	for name, c := range map[string]struct {
		want string
		call func(m int, dice float64) *step
	}{
		"a version": {"[resource.service.version=2]", func(m int, _ float64) *step { return pay(m).released(version, pick(m >= -12, "2", "1")) }},
		"an image": {"[resource.container.image.tags=b]", func(m int, _ float64) *step {
			return pay(m).released("container.image.tags", []any{pick(m >= -12, "b", "a")})
		}},
		"a replica set that is still rolling out": {"[resource.k8s.replicaset.name=b]", func(m int, dice float64) *step {
			return pay(m).released("k8s.replicaset.name", pick(m >= -12 && dice < 0.75, "b", "a"))
		}},
		"a later version":  {"[]", func(m int, _ float64) *step { return pay(m).released(version, pick(m >= -10, "2", "1")) }},
		"a later rollback": {"[]", func(m int, _ float64) *step { return pay(m).released(version, pick(m >= -10, "1", "2")) }},
		"a later setting":  {"[]", func(m int, _ float64) *step { return pay(m).with("pool", pick(m >= -11, "large", "small")) }},
		"a version, and a fix that does not help": {"[resource.service.version=2]", func(m int, _ float64) *step {
			return pay(m).released(version, pick(m >= -8, "3", pick(m >= -12, "2", "1")))
		}},
		"a version, and a rollback that helps": {"[resource.service.version=2]", func(m int, _ float64) *step {
			isBad := m >= -12 && m < -5
			return pay(pick(isBad, m, -20)).released(version, pick(isBad, "2", "1"))
		}},
		"a version that makes it worse": {"[resource.service.version=2] []", func(m int, _ float64) *step {
			return server("pay", pick(m >= -5, 5000.0, pick(m >= -12, 200.0, 20))).released(version, pick(m >= -5, "2", "1"))
		}},
		"a flag for all": {"[feature_flag.cache=off]", func(m int, dice float64) *step {
			return pay(m).flag("cache", onOff(m < -12)).flag("theme", onOff(dice < 0.5))
		}},
		"a later flag": {"[later cache=off at -11]", func(m int, _ float64) *step { return pay(m).flag("cache", onOff(m < -11)) }},
		"a flag in a calm service": {"[]", func(m int, _ float64) *step {
			s := pay(m)
			s.children = []*step{client(1, server("mail", 1).flag("cache", onOff(m < -12)))}
			return s
		}},
		"a flag without trouble": {"", func(m int, _ float64) *step { return pay(-20).flag("cache", onOff(m < -12)) }},
		"a flag that failed calls do not reach": {"[]", func(m int, dice float64) *step {
			s := pay(-20).flag("first", "on")
			if m >= -12 && dice < 0.3 {
				return s.failing(true, "bug")
			}
			return s.flag("second", "on")
		}},
		"a flag that only the handler of failures evaluates": {"[]", func(m int, dice float64) *step {
			if m >= -12 && dice < 0.3 {
				return pay(-20).failing(true, "bug").flag("apology", "on")
			}
			return pay(-20)
		}},
		"a variant that was always slower": {"[]", func(m int, dice float64) *step {
			return server("pay", pick(dice < 0.3, 300.0, 20)*pick(m >= -12, 4.0, 1)).flag("ranking", onOff(dice < 0.3))
		}},
		"a flag that chooses a query": {"[feature_flag.join=on]", func(m int, dice float64) *step {
			isOn := m >= -12 && dice < 0.4
			return server("pay", 5, query(pick(isOn, 500.0, 5))).flag("join", onOff(isOn))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := seededWorld(t)
			w.run(30, 30, func(m, _ int) *step { return c.call(m, w.rng.Float64()) })
			if got := causesIn(w.find(true)); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}

// The leak begins at minute -40.
func TestALeakHasOnlyTheReleaseThatItGrewFromAsItsCause(t *testing.T) {
	for _, growth := range []float64{3, 12} {
		for release, want := range map[int]string{-65: "[]", -40: "[resource.service.version=2]", -15: "[]"} {
			w := seededWorld(t).run(125, 20, func(m, _ int) *step {
				return server("pay", 50+growth*float64(max(m+40, 0))).released("service.version", pick(m >= release, "2", "1"))
			})
			if found := w.find(true); causesIn(found) != want {
				t.Errorf("%v ms a minute, release at %d: got %s, want %s", growth, release, causesIn(found), want)
			}
		}
	}
}

// Version 2 replaces version 1 at minute -6, unless a case says otherwise.
func TestAReleaseIsACauseOnlyOnEvidence(t *testing.T) {
	const ofVersion = "[resource.service.version=2]"
	refused := func(fails bool) *step { return query(3).failing(fails, "refused") }
	ofCustomer := func(fails bool, i int) *step {
		isAcme := i%4 == 0
		handler := &step{name: "handle", kind: ptrace.SpanKindInternal, ms: 2, version: "2"}
		return handler.with("tenant.id", pick(isAcme, "acme", fmt.Sprint("t", i))).failing(fails && isAcme, "no currency")
	}
	for name, c := range map[string]struct {
		want    string
		request func(m, i int) *step
	}{
		"a bad query":            {ofVersion, func(m, i int) *step { return inVersion(m >= -6, refused(m >= -6 && i%3 == 0)) }},
		"an outage soon after":   {"[]", func(m, i int) *step { return inVersion(m >= -6, refused(m >= -5 && i%3 == 0)) }},
		"one in the same minute": {"[]", func(m, i int) *step { return inVersion(m*40+i >= -230, refused(m*40+i >= -208)) }},
		"an outage that others have too": {"[]", func(m, i int) *step {
			if i%4 == 1 {
				return server("stock", 5, refused(m >= -6 && i%8 == 1)).passing()
			}
			return inVersion(m >= -6, refused(m >= -6 && i%2 == 0))
		}},
		"a bug that shows soon": {ofVersion, func(m, i int) *step { return inVersion(m >= -6).failing(m >= -5 && i%3 == 0, "bug") }},
		"one customer's data":   {"[span.tenant.id=acme]", func(m, i int) *step { return inVersion(m >= -6, ofCustomer(m >= -5, i)) }},
		"a customer on the request's span": {"[span.tenant.id=acme]", func(m, i int) *step {
			return inVersion(m >= -6).with("tenant.id", pick(i%4 == 0, "acme", fmt.Sprint("t", i))).failing(m >= -5 && i%4 == 0, "no currency")
		}},
		"a bug that hits all customers": {ofVersion, func(m, i int) *step {
			return inVersion(m >= -6, ofCustomer(false, i)).failing(m >= -6 && i%3 == 0, "bug")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := seededWorld(t)
			w.isEven, w.paging.Customers = true, []string{"tenant.id"}
			if got := causesIn(w.run(25, 40, c.request).find(true)); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}

// Namespace-restricted users get the cause only if they see all services that the finding names.
func TestCauseNamesTheServiceThatKnowsTheCustomer(t *testing.T) {
	w := seededWorld(t)
	w.isEven, w.paging.Customers = true, []string{"tenant.id"}
	found := w.run(25, 40, func(m, i int) *step {
		billing := server("billing", 2).with("tenant.id", pick(i%4 == 0, "acme", fmt.Sprint("t", i)))
		return server("web", 5, client(1, billing)).failing(m >= -5 && i%4 == 0, "no currency")
	}).find(true)
	if got := causesIn(found); got != "[span.tenant.id=acme]" || !slices.Contains(found[0].Services(), "billing") {
		t.Errorf("the cause is %s, and the services are %q", got, found[0].Services())
	}
}

// refusingFlags is a querier that cannot search for flags.
type refusingFlags struct{ *querier.Querier }

func (q refusingFlags) SearchTraceQL(ctx context.Context, id tenant.ID, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	if strings.Contains(r.Query.String(), "feature_flag") {
		return nil, &storage.RequestError{Field: "q", Reason: "cannot add strings"}
	}
	return q.Querier.SearchTraceQL(ctx, id, r)
}

func TestUnreadableFlagsLeaveTheOtherCauses(t *testing.T) {
	w := seededWorld(t).run(14, 30, func(m, i int) *step {
		return server("pay", 10).failing(m >= -4 && i%3 == 0, "bug").with("plan", pick(i%3 == 0, "free", "paid")).flag("dark", "on")
	})
	a := findIn(t, refusingFlags{w.querier}, time.Hour)
	if got := causesIn(a.Findings); got != "[span.plan=free]" || !a.Lacks.Has(LackDetails) {
		t.Errorf("the causes are %s, and the lacks %q", got, a.Lacks)
	}
}

func TestShapesOfEvaluations(t *testing.T) {
	long := strings.Repeat("{é}", 100)
	for _, c := range []struct {
		field, want string
		on, off     any
	}{
		{"feature_flag.result.variant", "on", "on", "off"},
		{"feature_flag.variant", "on", "on", "off"},
		{"feature_flag.result.value", "true", true, false},
		{"feature_flag.result.variationIndex", "1", 1, 0},
		{"feature_flag.result.value", long[:100] + "…", long, "{}"},
	} {
		w := seededWorld(t).run(14, 30, func(m, i int) *step {
			isOn := m >= -4 && i%3 == 0
			s := server("pay", 10).failing(isOn, "bug").evaluating("other", c.field, pick(isOn, c.off, c.on)).evaluating("steady", c.field, c.on)
			s.events[0]["feature_flag.key"] = pick(i%2 == 0, "other", "another")
			return s.flag("named", "x").evaluating("pricing", c.field, pick(isOn, c.on, c.off))
		})
		found := w.find(true)
		if got := causesIn(found); got != "[feature_flag.pricing="+c.want+"]" {
			t.Fatalf("%s: got %s", c.field, got)
		}
		with := "{ " + found[0].Causes[0].Condition
		if len(w.search(with+" && status = error }")) == 0 || len(w.search(with+" && status != error }")) > 0 {
			t.Errorf("%s } finds other calls", with)
		}
	}
}

// recordedRequest is a line of a file in testdata/flags. Its request has failed if Pricing is "on".
type recordedRequest struct {
	Pricing, Dark string
	Traces, Logs  json.RawMessage
}

// play adds the request to two worlds under a trace ID, with all its spans and records at a time.
func (r *recordedRequest) play(t *testing.T, spans, records *world, n uint64, at time.Time) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	traces, err := new(ptrace.JSONUnmarshaler).UnmarshalTraces(r.Traces)
	check(err)
	start := pcommon.NewTimestampFromTime(at)
	for _, scope := range traces.ResourceSpans().At(0).ScopeSpans().All() {
		for _, s := range scope.Spans().All() {
			s.SetTraceID(testspans.TraceID(n))
			s.SetEndTimestamp(start + min(s.EndTimestamp()-s.StartTimestamp(), 1e5))
			s.SetStartTimestamp(start)
		}
	}
	sent, err := new(ptrace.ProtoMarshaler).MarshalTraces(traces)
	check(err)
	_, err = spans.live.Append(sent, uint64(now.UnixNano()))
	check(err)
	logs, err := new(plog.JSONUnmarshaler).UnmarshalLogs(r.Logs)
	check(err)
	if logs.LogRecordCount() == 0 {
		return
	}
	for _, l := range logs.ResourceLogs().At(0).ScopeLogs().At(0).LogRecords().All() {
		l.SetTraceID(testspans.TraceID(n))
		l.SetTimestamp(start)
		l.SetObservedTimestamp(start)
	}
	sent, err = new(plog.ProtoMarshaler).MarshalLogs(logs)
	check(err)
	stored, _, err := new(record.Converter).Convert(sent, record.Selection{MinSeverity: int(plog.SeverityNumberWarn)}, 0)
	check(err)
	_, err = records.live.Append(stored, uint64(now.UnixNano()))
	check(err)
}

func TestFlagsOfOpenFeaturesHooks(t *testing.T) {
	for _, hook := range []string{"node-SpanEventHook", "node-EventHook", "node-SpanHook", "python-TracingHook"} {
		t.Run(hook, func(t *testing.T) {
			text, err := os.ReadFile(filepath.Join("testdata", "flags", hook+".jsonl"))
			if err != nil {
				t.Fatal(err)
			}
			requests := map[string][]*recordedRequest{}
			for line := range bytes.Lines(text) {
				r := new(recordedRequest)
				if err := json.Unmarshal(line, r); err != nil {
					t.Fatal(err)
				}
				requests[r.Pricing] = append(requests[r.Pricing], r)
			}
			w := seededWorld(t)
			records := newWorld(t)
			var failed []string
			for n := uint64(1); n < 420; n++ {
				isOn := n >= 300 && w.rng.Float64() < 0.3
				requests[pick(isOn, "on", "off")][w.rng.IntN(2)].play(t, w, records, n, now.Add(time.Duration(n)*2*time.Second-14*time.Minute))
				if isOn {
					failed = append(failed, fmt.Sprintf("%x", testspans.TraceID(n)))
				}
			}
			a, err := Find(t.Context(), withRecords{w.querier, records.querier}, tenant.Single, Request{Start: now.Add(-time.Hour), End: now, Causes: true})
			if err != nil || len(a.Lacks) > 0 || causesIn(a.Findings) != "[feature_flag.new-pricing=on]" {
				t.Fatal(causesIn(a.Findings), a.Lacks, err)
			}
			f := a.Findings[0]
			const want = `The feature flag "new-pricing" is "on" for 100 % of the failed calls, and for 0 % of the others`
			all, _ := json.Marshal(f)
			if !strings.Contains(f.Summary, want) || bytes.Contains(all, []byte("person-")) || !slices.Contains(failed, f.Example.TraceID) {
				t.Errorf("%s", all)
			}
			if hook == "node-EventHook" { // TraceQL does not search log records
				return
			}
			q, err := traceql.Parse("{ " + f.Causes[0].Condition + " }")
			if err != nil {
				t.Fatal(err)
			}
			linked, err := w.querier.SearchTraceQL(t.Context(), tenant.Single, &traceql.SearchRequest{Query: q, Limit: 420})
			if err != nil || len(linked.Traces) != len(failed) {
				t.Errorf("%s finds %d traces, and %d have failed: %v", q, len(linked.Traces), len(failed), err)
			}
		})
	}
}

func TestFindingKnowsTheTypeOfItsException(t *testing.T) {
	for message, want := range map[string]string{"'gold'": "KeyError", "KeyError: 'gold'": ""} {
		found := newWorld(t).run(14, 20, func(m, _ int) *step {
			s := server("pay", 10)
			if m >= -4 {
				s.message = message
				s.exception = message
				s.stack = "Traceback (most recent call last):\n  File \"a.py\", line 1, in f\n    g()\nKeyError: 'gold'\n"
			}
			return s
		}).find(true)
		if f := found[0]; f.Message != message || f.Facts.Exception != want {
			t.Errorf("the message %q has the type %q, want %q", f.Message, f.Facts.Exception, want)
		}
	}
}

func TestFindingQuotesTheRootCause(t *testing.T) {
	for want, stack := range map[string]string{
		"java.net.SocketException: pool is empty": "a.Wrapper: no order\n\tat a.B.c(B.java:1)\nCaused by: a.Middle: x\n\tat a.B.d(B.java:2)\n" +
			"Caused by: java.net.SocketException: pool is empty\n\tat a.B.e(B.java:3)\n",
		"OSError: pool is empty": "Traceback (most recent call last):\n  File \"a.py\", line 1, in f\n    g()\nOSError: pool is empty\n\n" +
			"The above exception was the direct cause of the following exception:\n\n" +
			"Traceback (most recent call last):\n  File \"a.py\", line 2, in h\n    f()\nValueError: no order\n",
		"System.TimeoutException: pool is empty": "System.Exception: no order\n ---> System.TimeoutException: pool is empty\n   at A.B() in /a.cs:line 1\n" +
			"   --- End of inner exception stack trace ---\n   at A.C() in /a.cs:line 2",
		"RangeError: pool is empty": "Error: no order\n    at f (/a.js:1:1) {\n  [cause]: RangeError: pool is empty\n      at g (/a.js:2:1)\n}",
		"":                          "a.Wrapper: no order\n\tat a.B.c(B.java:1)\n",
	} {
		found := newWorld(t).run(14, 20, func(m, _ int) *step {
			s := server("pay", 10)
			if m >= -4 {
				s.message = "no order"
				s.exception = "no order"
				s.stack = stack
			}
			return s
		}).find(true)
		if len(found) != 1 || found[0].Message != "no order" || found[0].RootCause != want || !strings.Contains(found[0].Summary, want) {
			t.Errorf("got %+v, want %q", found[0], want)
		}
	}
}
