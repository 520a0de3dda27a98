package incidents

import (
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/affected"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// explained returns an outage with all that traces add to it, and its next form after a timeout.
func explained() (read, unread findings.Finding) {
	unread = withFacts("pay", "")
	unread.ID = "errors in pay"
	unread.Facts.Cause = nil
	unread.Origin = findings.Own
	unread.Harm = &findings.Harm{Lost: 40}
	read = unread
	read.Harm = &findings.Harm{Lost: 20}
	read.Causes = []findings.Cause{{Attribute: "resource.service.version", Value: "2.0", Affected: 1}}
	read.Message = "no key"
	read.Example = &findings.Example{TraceID: "1"}
	unread.CauseUnread = true
	return read, unread
}

func TestTimeoutTakesNothingFromAnIncident(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*findings.Finding)
		lost   float64
	}{
		"only the causes are unread": {func(*findings.Finding) {}, 40},
		"it has a typical call":      {func(f *findings.Finding) { f.Normal = &findings.Example{} }, 40},
		"it becomes critical":        {func(f *findings.Finding) { f.Severity = findings.Critical }, 40},
		"no traces are read": {func(f *findings.Finding) {
			f.Severity = findings.Critical
			f.Origin = ""
			f.Harm = nil
		}, 20},
	} {
		t.Run(name, func(t *testing.T) {
			inLab(t, func(t *testing.T, l *lab) {
				read, unread := explained()
				c.change(&unread)
				l.finds(read)
				defer l.start()()
				l.after(time.Minute, "fired pay")
				l.finds(unread)
				time.Sleep(3 * time.Minute)
				f := l.list(t.Context(), Query{}).Incidents[0].Finding
				const cause = "The errors originate in pay. All failed calls are on version 2.0. The error is “no key”."
				if f.Lines.Cause != cause || f.Example == nil || f.CauseUnread {
					t.Errorf("the cause is %q, and the example %v", f.Lines.Cause, f.Example)
				}
				if f.Severity != unread.Severity || f.Harm.Lost != c.lost {
					t.Errorf("it is %s, and has lost %v requests", f.Severity, f.Harm.Lost)
				}
			})
		})
	}
}

// Whom an incident has hit is read last, so a round can run out of time after the causes.
func TestRoundThatReadsLessKeepsTheCustomers(t *testing.T) {
	hit := func(customers int, atLeast bool) *affected.Summary {
		return &affected.Summary{Harm: affected.Lost, Attribute: "user.id", Customers: customers, AtLeast: atLeast}
	}
	for name, c := range map[string]struct {
		next     *affected.Summary
		hasMoved bool
		want     string
	}{
		"no request is read":   {want: "at least 9 users"},
		"they are not counted": {next: hit(0, false), want: "at least 9 users"},
		"a part is counted":    {next: hit(3, true), want: "at least 9 users"},
		"all are counted":      {next: hit(8, false), want: "8 users"},
		"the blame has moved":  {hasMoved: true},
	} {
		t.Run(name, func(t *testing.T) {
			first, _ := explained()
			first.Since = time.Hour.Milliseconds()
			next := first
			next.Affected = c.next
			first.Affected = hit(9, false)
			if c.hasMoved {
				next.ID = "errors in db"
			}
			r := &incident{Since: first.Since, Finding: &first}
			s := &state{Incidents: []*incident{r}}
			s.grow(r, map[*incident]*findings.Finding{r: &next}, &observation{at: time.UnixMilli(next.Since).Add(2 * time.Minute)})
			if got := r.Finding.Affected.Who(); got != c.want {
				t.Errorf("%q, want %q", got, c.want)
			}
		})
	}
}

func TestIncidentThatEndsUnreadSaysSoAndIsExaminedAgain(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		read, unread := explained()
		l.finds(unread)
		defer l.start()()
		l.after(time.Minute, "fired pay")
		unread.Until = time.Now().UnixMilli()
		read.Until = unread.Until
		l.finds(unread)
		l.after(retryEvery+5*time.Minute, "resolved pay")
		cause := func() string { return l.list(t.Context(), Query{}).Incidents[0].Finding.Lines.Cause }
		if got := cause(); !strings.Contains(got, "the traces have not been read") {
			t.Errorf("the cause is %q", got)
		}
		l.finds(read)
		l.after(retryEvery)
		if got := cause(); !strings.Contains(got, "no key") {
			t.Errorf("later the cause is %q", got)
		}
	})
}

func TestKeptCauseStaysHiddenFromOtherNamespaces(t *testing.T) {
	o := &observation{namespaces: map[string][]string{"web": {"front"}}}
	read := &findings.Finding{Service: "web", Summary: "It fails.", Message: "no account in ledger"}
	r := &incident{Finding: read, Namespaces: map[string][]string{"web": {"front"}, "ledger": {"money"}}}
	r.replace(r.withKnownCause(&findings.Finding{Service: "web", Summary: "It fails.", CauseUnread: true}), o)
	if r.Finding.Message != read.Message {
		t.Fatalf("the cause is lost: %+v", r.Finding)
	}
	if !r.restrict(redact.Parse("front")) || r.Finding.Message != "" {
		t.Errorf("the user of the caller sees %+v", r.Finding)
	}
}
