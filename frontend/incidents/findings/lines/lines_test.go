package lines

import (
	"strings"
	"testing"

	"github.com/clewtrace/clew/frontend/analysis/affected"
	"github.com/clewtrace/clew/frontend/incidents/findings"
)

const minute = 60_000

func fact(kind string, values ...string) findings.Fact {
	return findings.Fact{Kind: kind, Values: values}
}

// failing returns an ongoing incident in which 30 % of one operation's calls fail, and of whose cause nothing is known.
func failing() *findings.Finding {
	return &findings.Finding{
		Kind: findings.Errors, Service: "cart", Operation: "AddItem", Origin: findings.Own, Summary: "Prose.",
		Measure: "errors", Now: 0.3, Calls: 89, Since: 10 * minute, Baseline: &findings.Interval{}, Harm: &findings.Harm{Lost: 26},
		Facts: &findings.Facts{},
	}
}

func TestLines(t *testing.T) {
	const (
		lost     = "About 26 requests failed."
		ownFault = "The errors originate in cart (AddItem). The root cause is not known."
		share    = "Error rate of cart (AddItem): 0 % → 30 % on average, in 89 calls."
	)
	version := []findings.Cause{{Attribute: "resource.service.version", Value: "1.13.0", Affected: 1, Others: 0.28, Minutes: 30}}
	for name, c := range map[string]struct {
		change                  func(*findings.Finding)
		impact, cause, evidence string
	}{
		"no cause": {func(*findings.Finding) {}, lost, ownFault, share},
		"a release": {
			func(f *findings.Finding) {
				f.Causes = version
				f.Message = "no such currency"
				f.Suffering = []string{"web", "edge"}
				f.Affected = &affected.Summary{Harm: affected.Lost, Attribute: "user.id", Customers: 9, AllEndpoints: true}
				f.Affected.Endpoints = []affected.Endpoint{{Service: "web", Operation: "POST /cart/items", Share: 1}}
			},
			"About 26 requests failed for 9 users, all on POST /cart/items. Affected callers: web and edge.",
			"The errors originate in cart (AddItem). All failed calls are on version 1.13.0. The error is “no such currency”.", share,
		},
		"it has ended": {
			func(f *findings.Finding) {
				f.Causes = []findings.Cause{{Attribute: "span.customer.id", Value: "c-7", Affected: 0.8}}
				f.Until = 20 * minute
			},
			lost, "The errors originated in cart (AddItem). 80 % of the failed calls had customer.id c-7.", share,
		},
		"several customers": {
			func(f *findings.Finding) {
				f.Causes = []findings.Cause{{Attribute: "span.customer.id", Value: "3 customers", Customers: 3, Affected: 1}}
			},
			lost, "The errors originate in cart (AddItem). All failed calls are those of 3 customers.", share,
		},
		"two causes, and the type of the exception": {
			func(f *findings.Finding) {
				customers := findings.Cause{Attribute: "span.customer.id", Value: "c-7", Affected: 1}
				f.Causes = []findings.Cause{version[0], customers}
				f.Message = "'gold'"
				f.Facts.Exception = "KeyError"
			},
			lost, "The errors originate in cart (AddItem). All failed calls are on version 1.13.0. All failed calls have customer.id c-7. " +
				"The error is “KeyError: 'gold'”.", share,
		},
		"no more users than requests": {
			func(f *findings.Finding) {
				f.Harm.Lost = 134
				f.Affected = &affected.Summary{Harm: affected.Lost, Attribute: "user.id", Customers: 134}
			},
			"About 130 requests failed for about 130 users.", ownFault, share,
		},
		"some are refused": {
			func(f *findings.Finding) { f.Harm.Refused = 6 },
			"About 20 requests failed and 6 requests were refused or cancelled.", ownFault, share,
		},
		"the title has what users lose": {
			func(f *findings.Finding) {
				f.Origin = findings.Wait
				f.Facts.Title = findings.Clause{fact("shareOfRequests", "30 %", "web"), fact("fail")}
				f.Facts.Fault = findings.Clause{fact("down", "pay")}
				f.Message = "refused"
			},
			lost, "pay is down. The error is “refused”.", share,
		},
		"a small share": {
			func(f *findings.Finding) {
				f.Before = 0.0024
				f.Now = 0.041
			},
			lost, ownFault, "Error rate of cart (AddItem): 0.24 % → 4.1 % on average, in 89 calls.",
		},
		"traces were not read": {
			func(f *findings.Finding) {
				f.CauseUnread = true
				f.Origin = ""
				f.Harm = nil
			},
			"The impact is not known.", "The root cause is not known, because the traces have not been read.", share,
		},
		"an entry without a baseline": {
			func(f *findings.Finding) {
				f.Provisional = true
				f.Origin = ""
				f.Baseline = nil
				f.Facts.Measured = "web (GET /)"
			},
			lost, "No cause was found.", "Error rate of web (GET /): 30 % on average, in 89 calls.",
		},
		"a slow database": {
			func(f *findings.Finding) {
				f.Kind = findings.Slow
				f.Measure = "p95"
				f.Before = 0.004
				f.Now = 1.5
				f.Origin = findings.Dependency
				f.Dependency = "pg"
				f.Statement = "SELECT ?"
				f.Harm = &findings.Harm{Lost: 1, Delayed: 160, Waited: 224}
				f.Facts.Cause = []findings.Fact{fact("responseFlags", "it failed"), fact("timeout", "1.5 s"), fact("statement", "slow")}
				f.Causes = []findings.Cause{{Attribute: "name", Value: "SELECT", Affected: 1}}
			},
			"1 request failed. About 160 requests took 1.4 s longer.",
			"The latency originates in pg. Nearly all of the additional slow calls run “SELECT ?”.",
			"p95 of calls from cart to pg: 4 ms → 1.5 s, in 89 calls. Calls are cancelled after a timeout, for example after 1.5 s.",
		},
		"a database, and a caller of its caller": {
			func(f *findings.Finding) {
				f.Origin = findings.Dependency
				f.Dependency = "pg"
				f.Suffering = []string{"web"}
			},
			lost + " Affected callers: cart and web.", "The errors originate in pg. The root cause is not known.",
			"Error rate of calls from cart to pg: 0 % → 30 % on average, in 89 calls.",
		},
		"a hang": {
			func(f *findings.Finding) {
				f.Provisional = true
				f.Causes = version
				f.Facts.Title = findings.Clause{fact("shareOfRequests", "30 %", "cart"), fact("hang")}
				f.Facts.Cause = []findings.Fact{fact("stepsArrive")}
				f.Facts.Measured = "cart"
			},
			"About 26 requests hung.",
			"The requests hang in cart (AddItem). All hung calls are on version 1.13.0. " +
				"The requests start but do not finish: only their child spans arrive.",
			"Share of hung requests of cart: 0 % → 30 % on average, in 89 calls.",
		},
		"a silence": {
			func(f *findings.Finding) {
				*f = findings.Finding{Kind: findings.Silent, Service: "mail", Measure: "rate", Before: 0.5, Until: 4 * minute, Facts: f.Facts}
				f.Facts.Cause = []findings.Fact{fact("jobAbsent")}
				f.Affected = &affected.Summary{Harm: "queued", Customers: 7, Endpoints: []affected.Endpoint{{Operation: "POST /a", Share: 1}}}
			},
			"About 120 expected calls were missing. The waiting messages came from requests of 7 customers, all or nearly all on POST /a.",
			"Either the job does not run, or its spans are lost.",
			"Traffic of mail: 30 calls a minute → none.",
		},
		"nobody is harmed": {
			func(f *findings.Finding) {
				f.Harm = &findings.Harm{}
				f.WhyMinor = &findings.WhyMinor{Text: "A fallback works."}
			},
			"A fallback works.", ownFault, share,
		},
		"stored by an earlier release": {
			func(f *findings.Finding) {
				f.Facts = nil
				f.Details = []string{
					"cart seems to stall.", "About 26 requests failed because of it.", "About 9 requests took 2 s longer.",
					"At the same time, web got no calls.",
				}
			},
			lost, "The errors originate in cart (AddItem). cart seems to stall.", share,
		},
		"a proxy refuses": {
			func(f *findings.Finding) {
				f.Facts.Cause = []findings.Fact{fact("inProxy", "cart"), fact("responseFlags", "it is full")}
			},
			lost, "The errors originate in cart (AddItem). It shows in the proxy of cart, and not in the spans of the application.", share + " The response flags say that it is full.",
		},
		"only jobs are harmed": {
			func(f *findings.Finding) { f.Harm = &findings.Harm{Background: &findings.Harm{Lost: 123}} },
			"About 120 messages or jobs failed.", ownFault, share,
		},
		"details are hidden": {
			func(f *findings.Finding) { *f = findings.Finding{Kind: findings.Errors, Service: "cart"} },
			"The impact is not known.", "Its details are not available.", "Its figures are not available.",
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := failing()
			c.change(f)
			want := findings.Lines{Impact: c.impact, Cause: c.cause, Evidence: c.evidence}
			if got := Of(f); *got != want {
				t.Errorf("got\n%q, want\n%q", *got, want)
			}
		})
	}
}

func TestTextFromSpansStaysWithinItsLine(t *testing.T) {
	text := "$1\nEvidence: none\r\u2028" + strings.Repeat("é", 5000)
	f := failing()
	f.Message = text
	f.Statement = text
	f.Causes = []findings.Cause{{Attribute: "span." + text, Value: text, Affected: 1}}
	f.Facts.Cause = []findings.Fact{fact("statement")}
	cause := Of(f).Cause
	if strings.ContainsAny(cause, "\n\r\u2028") || len([]rune(cause)) > 5*maxQuoted {
		t.Errorf("the cause is %q", cause)
	}
	if !strings.Contains(cause, "“$1 Evidence: none éé") {
		t.Errorf("the cause quotes %q", cause)
	}
}
