package releasecheck

import (
	"context"
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/findings"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

func says(a *Answer, text string) bool {
	return slices.ContainsFunc(a.Reasons, func(r Reason) bool { return strings.Contains(r.Text, text) })
}

// askWithIncidents is ask with the real detection.
func (s *site) askWithIncidents(end int) *Answer {
	q := s.querier()
	return s.ask(q, end, func(r *Request) {
		r.Incidents = func(ctx context.Context, r findings.Request) (*findings.Answer, error) {
			r.Now = r.End
			return findings.Find(ctx, q, tenant.Single, r)
		}
	})
}

func TestIncidentsAreNoBaseline(t *testing.T) {
	usual := throwing(499, "Timeout")
	down := throwing(1, "Timeout")
	bad := throwing(11, "Timeout")
	// The old version has an incident for some minutes, and is replaced in the minute 50.
	after := func(from, to int, incident, next func(int) call) func(*site) {
		return func(s *site) {
			s.serve("1", 0, from, 60, usual)
			s.serve("1", from, to, 60, incident)
			s.serve("1", to, 50, 60, usual)
			s.serve("2", 50, 60, 60, next)
		}
	}
	// The old version has an outage beside the canary.
	beside := func(canary func(int) call) func(*site) {
		return func(s *site) {
			s.serve("1", 0, 44, 60, usual)
			s.serve("1", 44, 47, 60, down)
			s.serve("1", 47, 60, 60, usual)
			s.serve("2", 30, 60, 30, canary)
		}
	}
	// It is slow for most of the canary's time.
	besideSlow := func(canary func(int) call) func(*site) {
		return func(s *site) {
			s.serve("1", 0, 44, 60, usual)
			s.serve("1", 44, 60, 60, slow)
			s.serve("2", 34, 60, 30, canary)
		}
	}
	for name, c := range map[string]struct {
		fill       func(*site)
		want, says string
	}{
		"a bad version after an outage":    {fill: after(14, 20, down, bad), want: "fail of errors", says: "The baseline leaves out 8 minutes of incidents between 2024-05-06 10:13 UTC and"},
		"a good version after an outage":   {fill: after(14, 20, down, usual), want: "pass", says: "The baseline leaves out"},
		"a slow version after a slow time": {fill: after(18, 48, slow, slow), want: "fail of latency", says: "The baseline leaves out"},
		"a fix that only helps a little":   {fill: after(40, 50, down, bad), want: "fail of errors", says: "The baseline leaves out"},
		"the version's own incident":       {fill: after(0, 0, usual, down), want: "fail of errors"},
		"a bad canary beside an outage":    {fill: beside(bad), want: "fail of errors", says: "The baseline leaves out 3 minutes"},
		"a good canary beside an outage":   {fill: beside(usual), want: "pass", says: "The baseline leaves out 3 minutes"},
		"a slow canary beside a slow time": {fill: besideSlow(slow), want: "fail of latency", says: "The baseline leaves out 16 minutes"},
		"a good canary beside a slow time": {fill: besideSlow(usual), want: "pass", says: "The baseline leaves out 16 minutes"},
		"a slow time for both": {want: "pass", fill: func(s *site) {
			s.serve("1", 0, 44, 60, usual)
			s.serve("2", 34, 44, 30, usual)
			s.serve("1", 44, 60, 60, slow)
			s.serve("2", 44, 60, 30, slow)
		}},
		"an outage that outlasts the rollout": {want: "pass", says: "The version leaves out", fill: func(s *site) {
			s.serve("1", 0, 35, 60, usual)
			s.serve("1", 35, 40, 60, down)
			s.serve("2", 40, 44, 60, down)
			s.serve("2", 44, 60, 60, usual)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			c.fill(s)
			a := s.askWithIncidents(60)
			if !strings.HasPrefix(describe(a), c.want) || !says(a, c.says) || (a.Baseline.IncidentMinutes > 0) != (c.says != "") {
				t.Errorf("%s, want %s and %q: %+v, %+v", describe(a), c.want, c.says, a.Baseline, a.Reasons)
			}
		})
	}
}

// A baseline that throws at once is quicker than any version that does the work.
func TestQuickFailuresFailNoFix(t *testing.T) {
	failing := func(ofTen int) func(int) call {
		return func(n int) call {
			c := healthy(n)
			if n%10 < ofTen {
				c.thrown = "KeyError"
				c.took = time.Millisecond
			}
			return c
		}
	}
	// beside serves three operations as the first function says, and a fourth as the second does.
	beside := func(three, fourth func(int) call) func(int) call {
		return func(n int) call {
			c := three(n / 4)
			if n%4 == 3 {
				c = fourth(n / 4)
			}
			c.operation = "GET /" + "abcd"[n%4:][:1]
			return c
		}
	}
	slowTail := func(n int) call {
		if n%5 == 0 {
			return slow(n)
		}
		return healthy(n)
	}
	const excuse = "Failed calls may end early"
	for name, c := range map[string]struct {
		baseline, version func(int) call
		want              string
	}{
		"most calls failed":                {failing(7), healthy, "unknown of latency"},
		"all calls failed":                 {failing(10), healthy, "unknown of latency"},
		"a slow fix of a few calls":        {failing(1), slow, "fail of latency"},
		"a fix of a few calls":             {failing(1), healthy, "pass"},
		"a slow fix of many calls":         {failing(4), slow, "fail of latency"},
		"a fix with a slow tail":           {failing(4), slowTail, "fail of latency"},
		"a fix beside a healthy operation": {beside(failing(10), healthy), beside(healthy, healthy), "unknown of latency"},
		"a fix beside a slow operation":    {beside(failing(10), healthy), beside(healthy, slow), "fail of latency"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.serve("1", 30, 50, 60, c.baseline)
			s.serve("2", 50, 60, 60, c.version)
			a := s.ask(s.querier(), 60, func(*Request) {})
			if !strings.HasPrefix(describe(a), c.want) || strings.Contains(a.Reasons[0].Text, excuse) != (a.Verdict == Unknown) {
				t.Errorf("%s, want %s: %+v", describe(a), c.want, a.Reasons)
			}
		})
	}
}

// The baseline's 24 successes happen to have none of the slow calls that are usual.
func TestFewSuccessesDoNotShowATail(t *testing.T) {
	usual := func(n int) call {
		c := healthy(2 * n)
		if n%10 == 3 {
			c.took *= 10
		}
		return c
	}
	s := newSite(t)
	s.serve("1", 30, 50, 60, func(n int) call {
		c := usual(n)
		if n%50 != 0 {
			c.thrown = "KeyError"
			c.took = time.Millisecond
		}
		return c
	})
	s.serve("2", 50, 60, 60, usual)
	if a := s.ask(s.querier(), 60, func(*Request) {}); a.Verdict != Unknown {
		t.Errorf("%s: %+v", describe(a), a.Reasons)
	}
}

// A service that is down has no spans. Only its callers show the outage.
func TestOutagesAreNoBaselineForLostCalls(t *testing.T) {
	// An address does not say which service a failed call was meant for.
	const stable = "10.0.0.7"
	const canary = "10.0.0.8"
	get := answered("/cart", 200)
	page := answered("/", 200).in("web")
	broken := answered("/", 500).in("web").failing()
	serve := func(from, to int, version, host string, arrive, lost int) []timed {
		call := calling(spans.Attributes{"server.address": host, "server.port": 8080})
		return []timed{{from, to, of(version, arrive, page, call, get)}, {from, to, of("", lost, broken, call.failing())}}
	}
	outage := func(from, to, end int) []timed {
		return slices.Concat(serve(0, from, "1", stable, 60, 0), serve(from, to, "", stable, 0, 60), serve(to, end, "1", stable, 60, 0))
	}
	for name, c := range map[string]struct {
		old, next  []timed
		want, says string
	}{
		"a bad version": {outage(21, 26, 33), serve(33, 45, "2", stable, 54, 6), "fail", "The baseline leaves out"},
		"a bad version after a partial outage": {slices.Concat(serve(0, 18, "1", stable, 60, 0), serve(18, 26, "1", stable, 40, 20), serve(26, 33, "1", stable, 60, 0)),
			serve(33, 45, "2", stable, 54, 6), "fail", "The baseline leaves out"},
		"a good version":                   {outage(21, 26, 33), serve(33, 45, "2", stable, 60, 0), "pass", "The baseline leaves out"},
		"a bad canary":                     {outage(36, 38, 45), serve(20, 45, "2", canary, 56, 4), "fail", "The baseline leaves out 2 minutes"},
		"a good canary":                    {outage(36, 38, 45), serve(20, 45, "2", canary, 60, 0), "pass", "The baseline leaves out 2 minutes"},
		"a bad canary at the same address": {outage(21, 26, 45), serve(33, 45, "2", stable, 50, 10), "unknown", "among others"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			for _, f := range slices.Concat(c.old, c.next) {
				s.add(f.from, f.to, f.flow)
			}
			if a := s.askWithIncidents(45); string(a.Verdict) != c.want || !says(a, c.says) {
				t.Errorf("%s, want %s and %q: %+v", a.Verdict, c.want, c.says, a.Reasons)
			}
		})
	}
}

func TestWhichIncidentsCount(t *testing.T) {
	down := throwing(2, "Timeout")
	incident := func(from int, change func(*findings.Finding)) []*findings.Finding {
		f := &findings.Finding{Kind: findings.Errors, Service: "shop", Title: "It fails", Since: minute(from).UnixMilli(), Until: minute(10).UnixMilli()}
		change(f)
		return []*findings.Finding{f}
	}
	same := func(*findings.Finding) {}
	as := func(kind findings.Kind, severity findings.Severity) func(*findings.Finding) {
		return func(f *findings.Finding) {
			f.Kind = kind
			f.Severity = severity
		}
	}
	ongoing := func(from int, kind findings.Kind, service, dependency string) []*findings.Finding {
		return []*findings.Finding{{Kind: kind, Severity: findings.Minor, Service: service, Dependency: dependency, Since: minute(from).UnixMilli(), Harm: &findings.Harm{}}}
	}
	for name, c := range map[string]struct {
		incidents  []*findings.Finding
		err        error
		next       func(int) call
		want, says string
	}{
		"it covers the baseline":                    {incidents: incident(-20, same), next: throwing(8, "Timeout"), want: "unknown", says: "Set baseline"},
		"the version mends it":                      {incidents: incident(-20, same), next: healthy, want: "pass", says: "so it includes them"},
		"it changes only the traffic":               {incidents: incident(0, as(findings.Traffic, findings.Minor)), next: throwing(8, "Timeout"), want: "pass"},
		"it is another service's":                   {incidents: incident(0, func(f *findings.Finding) { f.Service = "search" }), next: throwing(8, "Timeout"), want: "pass"},
		"the traffic collapses":                     {incidents: incident(0, as(findings.Traffic, findings.Major)), next: throwing(8, "Timeout"), want: "fail", says: "leaves out"},
		"the service is silent":                     {incidents: incident(0, as(findings.Silent, findings.Critical)), next: throwing(8, "Timeout"), want: "fail", says: "leaves out"},
		"it is behind its queue":                    {incidents: incident(0, as(findings.Lag, findings.Major)), next: throwing(8, "Timeout"), want: "fail", says: "leaves out"},
		"a caller still blames the service":         {incidents: ongoing(0, findings.Errors, "web", "shop"), next: down, want: "fail"},
		"a database is a little slow":               {incidents: ongoing(0, findings.Slow, "shop", "db"), next: down, want: "fail"},
		"the version adds failures to a database's": {incidents: ongoing(0, findings.Errors, "shop", "db"), next: throwing(1, "Timeout"), want: "fail"},
		"it adds a delay to them":                   {incidents: ongoing(0, findings.Errors, "shop", "db"), next: slow, want: "fail"},
		"a database gets ever slower":               {incidents: ongoing(0, findings.Creep, "shop", "db"), next: slow, want: "unknown", says: "began before"},
		"the incidents are unreadable":              {err: errors.New("no store"), next: healthy, want: "unknown", says: "could not be read"},
		"a database is still down": {next: down, want: "unknown", says: "began before the version: “It fails”", incidents: incident(0, func(f *findings.Finding) {
			f.Dependency = "db"
			f.Until = 0
		})},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.serve("1", -20, 0, 50, healthy)
			s.serve("1", 0, 10, 50, down)
			s.serve("2", 10, 20, 50, c.next)
			a := s.ask(s.querier(), 20, func(r *Request) {
				r.Incidents = func(context.Context, findings.Request) (*findings.Answer, error) {
					return &findings.Answer{Findings: c.incidents}, c.err
				}
			})
			if string(a.Verdict) != c.want || !says(a, c.says) {
				t.Errorf("%s, want %s and %q: %+v", a.Verdict, c.want, c.says, a.Reasons)
			}
		})
	}
}

// Version 2 replaces version 1 in the minute 10, and half of its calls fail during an incident.
func TestLaterIncidentsElsewhere(t *testing.T) {
	bad := throwing(4, "Timeout")
	for name, c := range map[string]struct {
		from, to   int // the check is in the minute 40
		blamed     string
		otherwise  func(int) call
		rolledBack bool
		want       Verdict
		says       string
	}{
		"it has come and gone":          {from: 20, to: 26, blamed: "db", otherwise: healthy, want: Pass, says: "The version leaves out 8 minutes"},
		"the version is bad without it": {from: 20, to: 26, blamed: "db", otherwise: bad, want: Fail},
		"it is the service's own":       {from: 20, to: 26, otherwise: healthy, want: Fail},
		"it goes on":                    {from: 30, to: 40, blamed: "db", otherwise: healthy, want: Unknown, says: "began after the version: “It fails”"},
		"the version was bad before it": {from: 30, to: 40, blamed: "db", otherwise: bad, want: Fail},
		"it came soon after":            {from: 14, to: 40, blamed: "db", otherwise: healthy, want: Fail},
		"the rollback has ended it":     {from: 24, to: 30, blamed: "db", otherwise: healthy, rolledBack: true, want: Fail},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.serve("1", 0, 10, 50, healthy)
			s.serve("2", 10, c.from, 50, c.otherwise)
			s.serve("2", c.from, c.to, 50, throwing(2, "Timeout"))
			s.serve(map[bool]string{false: "2", true: "1"}[c.rolledBack], c.to, 40, 50, c.otherwise)
			f := &findings.Finding{Kind: findings.Errors, Service: "shop", Dependency: c.blamed, Title: "It fails", Since: minute(c.from).UnixMilli()}
			if c.to < 40 {
				f.Until = minute(c.to).UnixMilli()
			}
			a := s.ask(s.querier(), 40, func(r *Request) {
				r.Incidents = func(context.Context, findings.Request) (*findings.Answer, error) {
					return &findings.Answer{Findings: []*findings.Finding{f}}, nil
				}
			})
			if a.Verdict != c.want || !says(a, c.says) {
				t.Errorf("%s, want %s and %q: %+v", a.Verdict, c.want, c.says, a.Reasons)
			}
			if c.want == Pass && *a.Version.Calm != (findings.Interval{Start: minute(27).UnixMilli(), End: minute(40).UnixMilli()}) {
				t.Errorf("the calm time is %+v", a.Version.Calm)
			}
		})
	}
}

// However late it is asked for, a replaced version has the verdict and the minutes of the check at its end.
func TestPastVersion(t *testing.T) {
	for want, calls := range map[Verdict]func(int) call{Pass: healthy, Fail: slow} {
		s := newSite(t)
		s.serve("1", 0, 20, 30, healthy)
		s.serve("2", 8, 20, 30, calls)
		s.serve("3", 20, 200, 5, healthy)
		q := s.querier()
		then := s.ask(q, 20, nil)
		for _, end := range []int{20, 40, 135, 200} {
			a := s.ask(q, end, func(r *Request) { r.Past = true })
			if a.Verdict != want || a.Past != (end > 20) || a.Reasons[0].Text != then.Reasons[0].Text {
				t.Fatalf("in the minute %d: %+v, want %+v", end, a, then)
			}
			if a.Version.measured != then.Version.measured || a.Baseline.measured != then.Baseline.measured {
				t.Errorf("in the minute %d: %+v against %+v", end, a.Version, a.Baseline)
			}
		}
	}
}

func TestUnfinishedDetectionAllowsNoPass(t *testing.T) {
	s := newSite(t)
	s.serve("1", 0, 4, 50, throwing(2, "Timeout"))
	s.serve("1", 4, 20, 50, healthy)
	s.serve("2", 20, 30, 50, healthy)
	q := s.querier()
	outage := []*findings.Finding{{Kind: findings.Errors, Service: "shop", Since: minute(0).UnixMilli(), Until: minute(4).UnixMilli()}}
	lack := func(kind findings.LackKind) findings.Lacks { return findings.Lacks{{Kind: kind}} }
	gap := func(from, to int) findings.Lacks {
		return findings.Lacks{lack(findings.LackNotExamined)[0].During(findings.Period{Start: minute(from), End: minute(to)})}
	}
	for name, c := range map[string]struct {
		found findings.Answer
		want  Verdict
	}{
		"no traces were read":         {findings.Answer{Lacks: lack(findings.LackCheckFailed), Unchecked: true}, Unknown},
		"faint changes are left":      {findings.Answer{Unchecked: true}, Pass},
		"another check is refused":    {findings.Answer{Lacks: lack(findings.LackCheckFailed)}, Pass},
		"causes are missing":          {findings.Answer{Lacks: lack(findings.LackDetails)}, Pass},
		"changes were not measured":   {findings.Answer{Lacks: lack(findings.LackNotExamined)}, Unknown},
		"a gap in the baseline":       {findings.Answer{Lacks: gap(-30, 15)}, Unknown},
		"a gap before it":             {findings.Answer{Lacks: gap(-30, -10)}, Pass},
		"a gap after it":              {findings.Answer{Lacks: gap(25, 30)}, Pass},
		"both lists are cut":          {findings.Answer{Lacks: lack(findings.LackMoreFindings)}, Unknown},
		"an environment is unchecked": {findings.Answer{Lacks: lack(findings.LackEnvironmentFailed)}, Unknown},
	} {
		c.found.Findings = outage
		a := s.ask(q, 30, func(r *Request) {
			r.Incidents = func(context.Context, findings.Request) (*findings.Answer, error) { return &c.found, nil }
		})
		if a.Verdict != c.want || says(a, "is incomplete") != (c.want == Unknown) || !says(a, "The baseline leaves out") {
			t.Errorf("%s: %s, want %s: %+v", name, a.Verdict, c.want, a.Reasons)
		}
	}
}

func TestDetectionLeavesTimeForTheVerdict(t *testing.T) {
	s := newSite(t)
	s.serve("1", 0, 10, 50, healthy)
	s.serve("2", 10, 20, 50, throwing(2, "Timeout"))
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	r := Request{By: "service.version", Version: "2", Earliest: minute(-60), Start: minute(-60), End: minute(20)}
	r.Service.Name = "shop"
	r.Incidents = func(ctx context.Context, r findings.Request) (*findings.Answer, error) {
		if deadline, _ := ctx.Deadline(); time.Until(deadline) > 30*time.Minute || r.CausesBy.IsZero() || r.CausesBy.After(time.Now()) {
			t.Errorf("the detection has until %v, and its causes until %v", deadline, r.CausesBy)
		}
		return nil, context.DeadlineExceeded
	}
	if a, err := Check(ctx, s.querier(), tenant.Single, r); err != nil || a.Verdict != Fail || !a.TimedOut || !says(a, "could not be read") {
		t.Errorf("%+v: %v", a, err)
	}
}

// Half of the baselines have had an outage. The detection must not make the others look better than they are.
func TestRolloutsAfterIncidents(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	rollouts := effort.Rounds(t, 4, 40, 1000)
	for name, change := range sorts {
		got := tally(t, rollouts, func(round int) Verdict {
			before := randomService(rng, .02*rng.Float64())
			during := changed(before, func(e *endpoint) { e.errors += .5 * float64(round%2) })
			now := changed(before, change)
			s := newSite(t)
			s.serve("1", 0, 20, 60, func(int) call { return randomCall(rng, before) })
			s.serve("1", 20, 25, 60, func(int) call { return randomCall(rng, during) })
			s.serve("1", 25, 30, 60, func(int) call { return randomCall(rng, before) })
			s.serve("2", 30, 42, 100, func(int) call { return randomCall(rng, now) })
			return s.askWithIncidents(42).Verdict
		})
		want := Fail
		if name == "identical" {
			want = Pass
		}
		if got[want] < rollouts-1-rollouts/20 {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// errorWatcher tells when the errors of a version are first counted.
type errorWatcher struct {
	*querier.Querier
	counted func()
}

func (w errorWatcher) CountErrors(ctx context.Context, id tenant.ID, r *errorcount.Request) (*errorcount.Answer, error) {
	w.counted()
	return w.Querier.CountErrors(ctx, id, r)
}

func TestComparisonDoesNotWaitForIncidents(t *testing.T) {
	s := newSite(t)
	s.serve("1", 0, 10, 50, healthy)
	s.serve("2", 10, 20, 50, throwing(2, "Timeout"))
	counted := make(chan struct{})
	q := errorWatcher{s.querier(), sync.OnceFunc(func() { close(counted) })}
	got := s.ask(q, 20, func(r *Request) {
		r.Incidents = func(context.Context, findings.Request) (*findings.Answer, error) {
			select {
			case <-counted:
			case <-time.After(time.Minute):
				t.Error("no errors were counted during the search for incidents")
			}
			return &findings.Answer{}, nil
		}
	})
	if want := s.ask(q, 20, nil); got.Verdict != Fail || got.Version.Calls == 0 || !reflect.DeepEqual(got.Reasons, want.Reasons) {
		t.Errorf("%d calls, and the reasons %+v, want %+v", got.Version.Calls, got.Reasons, want.Reasons)
	}
}
