package findings

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/frontend/incidents/findings/parts"
	"github.com/clewtrace/clew/frontend/incidents/findings/words"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/record"
	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
)

func TestTitleNamesWhatWasMeasured(t *testing.T) {
	route := func(i int, ms float64, fails bool) *step {
		name := []string{"/ask", "/buy", "/list"}[min(i%5, 2)]
		return named("GET "+name, server("web", 1, inner("handle "+name, ms).failing(fails, "bug"))).passing()
	}
	// A title's factor is an estimate, so titles are compared without it.
	for want, root := range map[string]func(broken bool, i int) *step{
		"100 % of the calls to web (handle /ask) fail":         func(broken bool, i int) *step { return route(i, 5, broken && i%5 == 0) },
		"100 % of the calls to web (2 of its operations) fail": func(broken bool, i int) *step { return route(i, 5, broken && i%5 < 2) },
		"100 % of the calls to web fail":                       func(broken bool, i int) *step { return route(i, 5, broken) },
		"web (handle /ask) is * times slower":                  func(broken bool, i int) *step { return route(i, pick(broken && i%5 == 0, 500.0, 5), false) },
		"web is * times slower at the p95":                     func(broken bool, i int) *step { return server("web", pick(broken && i%5 == 0, 500.0, 5)) },
		"100 % of the calls from cart to pg fail": func(broken bool, i int) *step {
			return server(pick(i%5 == 0, "cart", "stock"), 5, query(3).failing(broken && i%5 == 0, "denied")).passing()
		},
		"pg is * times slower for cart": func(broken bool, i int) *step {
			return server(pick(i%5 == 0, "cart", "stock"), 5, query(pick(broken && i%5 == 0, 300.0, 3)))
		},
		"50 % of the spans of web (GET) fail on the way to pay": func(broken bool, _ int) *step {
			return server("web", 5, client(1, server("cart", 5)), client(3, server("pay", 5)).failing(broken, "reset")).passing()
		},
		"web (*) is silent": func(broken bool, i int) *step { return pick(broken && i%5 < 2, nil, route(i, 5, false)) },
	} {
		t.Run(want, func(t *testing.T) {
			found := newWorld(t).run(20, 50, func(m, i int) *step { return root(m >= -4, i) }).find(true)
			start, end, open := strings.Cut(want, "*")
			if len(found) != 1 || !open && causeTitle(found[0]) != want || !strings.HasPrefix(causeTitle(found[0]), start) || !strings.HasSuffix(causeTitle(found[0]), end) {
				t.Fatal(outline(found))
			}
			if strings.Contains(want, "handle /ask") && !strings.Contains(found[0].Title, "requests to web (GET /ask)") {
				t.Errorf("the title lacks the route: %s", found[0].Title)
			}
		})
	}
}

// The socket's span is beside that of the call, and the address does not name the service.
func TestRefusedConnectionIsTheCallees(t *testing.T) {
	f := newWorld(t).run(20, 30, func(m, i int) *step {
		call := client(1, server("stock", 5)).with("server.address", "10.0.0.7")
		if m >= -4 {
			call = peer("10.0.0.7", 5).failing(true, "refused")
		}
		socket := detached(inner("tcp.connect", 0.5).with("server.address", "10.0.0.7").failing(m >= -4, "refused"))
		return server("web", 5, pick(m >= -4 || i%10 == 0, []*step{socket, call}, []*step{call})...).passing()
	}).expect(true, "errors web stock wait -4..")[0]
	if causeTitle(f) != "stock is down" {
		t.Error(f.Title)
	}
}

func TestJobThatFailsRunAfterRun(t *testing.T) {
	for name, c := range map[string]struct {
		period int
		fails  func(run int) bool // the last run is -1
		want   string
	}{
		"every ten minutes": {10, func(run int) bool { return run >= -3 }, "errors backup own -30.."},
		"every minute":      {1, func(run int) bool { return run >= -3 }, "errors backup own -3.."},
		"it has recovered":  {10, func(run int) bool { return run >= -4 && run < -1 }, "errors backup own -40..-19"},
		"twice":             {10, func(run int) bool { return run >= -2 }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			found := newWorld(t).run(110, 3, func(m, i int) *step {
				return pick(i > 0, server("web", 5), pick(m%c.period == 0, job("backup", query(5)).failing(c.fails(m/c.period), "disk full"), nil))
			}).expect(true, c.want)
			if c.want != "" && (!strings.HasSuffix(causeTitle(found[0]), "run after run") || found[0].Severity == Minor || found[0].Message != "disk full") {
				t.Errorf("%s: %s", found[0].Severity, found[0].Summary)
			}
		})
	}
}

// No baseline excuses so many failures, although the last three are no change.
func TestJobThatOftenFails(t *testing.T) {
	f := newWorld(t).run(110, 3, func(m, i int) *step {
		return pick(i > 0, server("web", 5), pick(m%5 == 0, job("backup", query(5)).failing(m >= -15 || m%2 != 0, "disk full"), nil))
	}).expect(true, "errors backup own -15..")[0]
	if f.Severity == Minor || !strings.Contains(f.Summary, "About 3 messages or jobs failed") {
		t.Errorf("%s: %s", f.Severity, f.Summary)
	}
}

// The last two hours have too few runs of these jobs.
func TestRareJobThatFailsRunAfterRun(t *testing.T) {
	for name, c := range map[string]struct {
		period, failed int
		want           string
	}{
		"every half hour": {30, 4, "errors backup own -120.."},
		"every hour":      {60, 3, "errors backup own -180.."},
		"twice":           {60, 2, ""},
		"every day":       {minutesPerDay, 3, "errors backup own -4320.."},
	} {
		t.Run(name, func(t *testing.T) {
			found := newWorld(t).run(12*max(c.period, 60), 1, func(m, _ int) *step {
				if (m-10)%c.period == 0 {
					return job("backup", query(5)).failing(m >= -c.failed*c.period, "disk full")
				}
				return pick(m%5 == 1-5, server("web", 5), nil)
			}).expect(true, c.want)
			if c.want != "" && (causeTitle(found[0]) != "backup fails run after run" || found[0].Severity == Minor || found[0].Message != "disk full") {
				t.Errorf("%s: %s", found[0].Severity, found[0].Summary)
			}
		})
	}
}

func TestJobWhoseQueryFails(t *testing.T) {
	f := newWorld(t).run(60, 3, func(m, i int) *step {
		return pick(i > 0, server("web", 5), pick(m%5 == 0, job("backup", query(5).failing(m >= -15, "no table")).passing(), nil))
	}).expect(true, "errors backup pg dependency -15..")[0]
	if f.Severity == Minor || !strings.Contains(f.Summary, "The job backup fails run after run.") || strings.Contains(f.Summary, words.Wordings["looksSampled"]) {
		t.Errorf("%s: %s", f.Severity, f.Summary)
	}
}

func TestPartMustExplainItsFinding(t *testing.T) {
	steady := func(failing float64) func(int) (int, float64, float64) {
		return func(m int) (int, float64, float64) { return 100, pick(m >= -8, failing, 0.01), 10 }
	}
	line := timelineOf(100, time.Unix(140*60, 0), 1, changes.MaxBaselineSteps)
	tallies := func(at ...func(int) (int, float64, float64)) []tally.Calls {
		steps := make([]tally.Calls, line.steps)
		for step := range steps {
			for _, one := range at {
				calls, failing, _ := one(step - line.steps)
				steps[step].Calls += float64(calls)
				steps[step].StoredCalls += float64(calls)
				steps[step].Bad[tally.Failed] += failing * float64(calls)
			}
		}
		return steps
	}
	pod := &subject{part: parts.Part{Key: "k8s.pod.name", Value: "a"}}
	operation := &subject{}
	for name, c := range map[string]struct {
		whole []tally.Calls
		want  *subject
	}{
		"the others are well":     {tallies(steady(0.2), steady(0.01)), pod},
		"the others fail as well": {tallies(steady(0.2), steady(0.15)), operation},
		"it is the only pod":      {tallies(steady(0.2)), operation},
	} {
		e := &condition{subject: pod, from: line.steps - 8, to: line.steps, test: tally.Failed}
		e.usual = tally.Sum(c.whole[:e.from])
		e.during = tally.Sum(tallies(steady(0.2))[e.from:])
		if found := ownOrWhole([]*condition{e}, operation, c.whole); len(found) != 1 || found[0].subject != c.want {
			t.Errorf("%s: %+v", name, e.identity)
		}
	}
}

func TestFindingNamesItsStatement(t *testing.T) {
	run := func(text string, ms float64) *step { return query(ms).with("db.query.text", text) }
	byID := func(i int, ms float64) *step { return run(fmt.Sprint("SELECT * FROM items WHERE id = ", i), ms) }
	const want = "SELECT * FROM items WHERE id = ?"
	for kind, calls := range map[Kind]func(broken bool, i int) []*step{
		Slow: func(broken bool, i int) []*step { // the reports were always slow
			return []*step{run("SELECT * FROM report", 300), run("SELECT * FROM report", 300), byID(i, pick(broken, 300.0, 2))}
		},
		Errors: func(broken bool, i int) []*step {
			return []*step{run("BEGIN", 1), byID(i, 2).failing(broken, "no such table")}
		},
		Calls: func(broken bool, i int) []*step {
			return append(repeated(pick(broken, 12, 1), func() *step { return byID(i, 8) }), run("BEGIN", 1), run("COMMIT", 1))
		},
	} {
		t.Run(string(kind), func(t *testing.T) {
			found := newWorld(t).run(20, 30, func(m, i int) *step { return server("cart", 5, calls(m >= -5, i)...).passing() }).find(true)
			if len(found) != 1 {
				t.Fatal(outline(found))
			}
			if f := found[0]; f.Kind != kind || f.Statement != want || !strings.Contains(f.Summary, want[:20]) {
				t.Error(f.Summary)
			}
			f := found[0]
			isQuoted := strings.Contains(strings.Join(f.Details, " "), want[:20])
			if isQuoted != strings.Contains(strings.Join(f.ShortDetails, " "), " run the statement below.") {
				t.Errorf("%q are short for %q", f.ShortDetails, f.Details)
			}
		})
	}
}

func TestStatementMustDifferFromTheOthers(t *testing.T) {
	usual := map[string]float64{"BEGIN": 1, "SELECT a FROM items": 5, "SELECT b FROM report": 40}
	for name, c := range map[string]struct {
		fault func(text string, s *step)
		want  string
	}{
		"all take five times as long": {fault: func(_ string, s *step) { s.ms *= 5 }},
		"all wait 300 ms":             {fault: func(_ string, s *step) { s.ms += 300 }},
		"all fail":                    {fault: func(_ string, s *step) { s.message = "gone" }},
		"one keeps the others from the CPU": {want: "SELECT a FROM items", fault: func(text string, s *step) {
			s.ms *= pick(text == "SELECT a FROM items", 100.0, 2)
		}},
		"two wait for a lock": {want: "SELECT", fault: func(text string, s *step) { s.ms += pick(text != "BEGIN", 900.0, 0) }},
	} {
		t.Run(name, func(t *testing.T) {
			found := newWorld(t).run(15, 30, func(m, i int) *step {
				root := server("cart", 5)
				for _, text := range slices.Sorted(maps.Keys(usual)) {
					// The values keep the texts from being causes.
					call := query(usual[text]).with("db.query.text", fmt.Sprint(text, " /* ", m, i, " */"))
					if m >= -4 {
						c.fault(text, call)
					}
					root.children = append(root.children, call)
				}
				return root.passing()
			}).find(true)
			if len(found) != 1 {
				t.Fatal(outline(found))
			}
			f, alike := found[0], c.want == ""
			if !strings.HasPrefix(f.Statement, c.want) || alike != (f.Statement == "") || alike != strings.Contains(f.Summary, "affected alike") {
				t.Errorf("%q: %s", f.Statement, f.Summary)
			}
		})
	}
}

// A library's span encloses that of its HTTP client, and both name the address.
func TestCallWithTwoSpansCountsOnce(t *testing.T) {
	call := func(model string, ms float64) *step {
		outer := named(model, peer("models", 0.1)).with("model", model)
		outer.children = []*step{peer("models", ms)}
		return outer
	}
	f := newWorld(t).run(20, 30, func(m, _ int) *step {
		return server("web", 5, call("embed", 10), call("chat", pick(m >= -4, 2000.0, 10)))
	}).expect(true, "slow web models dependency -4..")[0]
	if len(f.Causes) != 1 || f.Causes[0].Value != "chat" || f.Causes[0].Affected != 1 || f.Harm.Delayed < 110 {
		t.Error(f.Summary)
	}
}

// A few calls go unanswered while a bad release is rolled back.
func TestRestartDoesNotTakeOverAFinding(t *testing.T) {
	newWorld(t).run(20, 100, func(m, i int) *step {
		broken := m >= -6 && m < -2
		if broken && i < 6 {
			return named("restart", server("web", 5, peer("pay", 1).failing(true, "refused"))).passing()
		}
		return server("web", 5, client(1, server("pay", 5).failing(broken && i%3 == 0, "bug")).with("server.address", "pay")).passing()
	}).expect(true, "errors pay own -6..-2")
}

// withRecords answers the queries of a tenant's log records from another querier.
type withRecords struct {
	*querier.Querier
	records *querier.Querier
}

func (q withRecords) SearchTraceQL(ctx context.Context, id tenant.ID, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	return pick(id.IsLogs(), q.records, q.Querier).SearchTraceQL(ctx, id, r)
}

// Every other request fails with a bare 500. Another span of each trace logs an exception that does no harm.
func TestFindingQuotesTheLoggedException(t *testing.T) {
	for want, message := range map[string]func(n uint64) string{
		"no coupon": func(uint64) string { return "no coupon" },
		"TypeError": func(n uint64) string { return fmt.Sprint("no coupon in order ", n) },
	} {
		logs, n := plog.NewLogs(), uint64(0)
		records := logs.ResourceLogs().AppendEmpty().ScopeLogs().AppendEmpty().LogRecords()
		log := func(span uint64, minute int, kind, text string) {
			r := records.AppendEmpty()
			r.SetTimestamp(pcommon.NewTimestampFromTime(now.Add(time.Duration(minute)*time.Minute + time.Second)))
			if want == "TypeError" { // as a line of a container's file
				const line = `{"level":50,"trace_id":"%x","span_id":"%x","err":{"type":%q,"message":%q}}`
				traceID := testspans.TraceID(n)
				spanID := testspans.ID(span)
				r.Body().SetStr(fmt.Sprintf(line, traceID[:], spanID[:], kind, text))
				return
			}
			r.SetTraceID(testspans.TraceID(n))
			r.SetSpanID(testspans.ID(span))
			r.SetSeverityNumber(plog.SeverityNumberError)
			r.Attributes().PutStr("exception.type", kind)
			r.Attributes().PutStr("exception.message", text)
		}
		w := newWorld(t).run(15, 20, func(m, i int) *step {
			n++
			broken := m >= -4 && i%2 == 0
			if broken {
				log(1, m, "TypeError", message(n))
			}
			log(3, m, "Miss", "not cached")
			return server("web", 5, client(1, server("cart", 5))).with("http.response.status_code", pick(broken, 500, 200))
		})
		sent, _ := new(plog.ProtoMarshaler).MarshalLogs(logs)
		stored, _, err := new(record.Converter).Convert(sent, record.Selection{}, 0)
		if err != nil {
			t.Fatal(err)
		}
		companion := newWorld(t)
		if _, err := companion.live.Append(stored, uint64(now.UnixNano())); err != nil {
			t.Fatal(err)
		}
		a, err := Find(t.Context(), withRecords{w.querier, companion.querier}, tenant.Single, Request{Start: now.Add(-time.Hour), End: now, Causes: true})
		if err != nil || len(a.Findings) != 1 || len(a.Lacks) > 0 {
			t.Fatal(a, err)
		}
		if a.Findings[0].Message != want {
			t.Errorf("%s, want %q", a.Findings[0].Summary, want)
		}
	}
}

// The only version fails for some minutes, and a new one then fixes it.
func TestTheOnlyVersionIsNotBlamed(t *testing.T) {
	w := newWorld(t).run(14, 300, func(m, i int) *step {
		s := server("pay", 10).failing(m >= -8 && m < -2 && i%16 == 0, "bug")
		s.version = pick(m >= -2, "2", "1")
		return s
	})
	for _, early := range []time.Duration{2 * time.Minute, 90 * time.Second, time.Minute, 0} {
		a, err := Find(t.Context(), w.querier, tenant.Single, Request{Start: now.Add(-time.Hour), End: now.Add(-early), Causes: true})
		if err != nil || len(a.Findings) != 1 {
			t.Fatal(a, err)
		}
		if f := a.Findings[0]; strings.Contains(f.Title+f.Only, "version") || len(f.Causes) > 0 || !f.AttributesCompared {
			t.Errorf("%s before the end: %s", early, f.Summary)
		}
	}
}

func TestCauseSentencesNameTheirCalls(t *testing.T) {
	f := &Finding{Kind: Slow, Causes: []Cause{
		{Condition: "span.a >= 5", Affected: 0.9, Others: 0.1, Operation: "GET /", Minutes: 30},
		{Condition: `span.b = "x"`, Affected: 1, Changed: true},
	}}
	want := `90 % of the slow calls to GET / have span.a >= 5, and 10 % of the others, in a sample of 30 minutes.` +
		` 100 % of the slow calls have span.b = "x", and 0 % of the calls before.`
	if got := strings.Join(f.causeSentences(), " "); got != want {
		t.Error(got)
	}
}

// A burst before the gap hides the silence of the whole service, but not that of its steady operation.
func TestLostSpansOfAServiceWithUnevenTraffic(t *testing.T) {
	found := newWorld(t).run(40, 400, func(m, i int) *step {
		isBurst := m%7 == 0 && m < -10
		if i >= 30 && !isBurst {
			return nil
		}
		request := named(pick(i < 30, "GET /bills", "GET /old"), server("web", 5))
		request.unsent = m >= -8 && m < -6
		return server("gate", 1, client(1, request).with("server.address", "web"))
	}).find(true)
	isTold := func(f *Finding) bool {
		return f.Title == "web was silent" && strings.Contains(f.Summary, "probably only its spans were missing")
	}
	if !slices.ContainsFunc(found, isTold) {
		t.Error(outline(found))
	}
}
