package ruler

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// bySidecar returns the span that the sidecar of shop has for a call.
func bySidecar(s span) span {
	s.service = "shop.prod"
	s.facts |= derived.Proxy | derived.MeshName
	return s
}

func (l *lab) entry(r *Ruler, name string) *entryJSON {
	rules := l.overview(l.Context(), r, tenant.Single).Rules
	return rules[slices.IndexFunc(rules, func(e *entryJSON) bool { return e.Name == name })]
}

// Only a sidecar sends spans. Half of the requests fail, by their HTTP status, among many probes.
func TestRulesThatCountRequests(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		probe := good
		probe.name = "GET /up"
		probe.facts = derived.ProberAgent
		unavailable := good
		unavailable.httpFailed = true
		l.calls(tenant.Single, -26*60, -26*60+1, 1, bySidecar(good))
		for s, n := range map[span]int{good: 1, unavailable: 1, probe: 20} {
			l.calls(tenant.Single, -9, 9, n, bySidecar(s))
		}
		r, _ := l.start(nil)
		api := r.WebAPI(l.spans)
		const calls = `sum(rate(traces_spanmetrics_calls_total{service=\"NAME\"%s}[2m]))`
		ratio := fmt.Sprintf(calls+" / "+calls, `,status_code=\"STATUS_CODE_ERROR\"`, "")
		for _, service := range []string{"shop", "shop.prod"} {
			for requests, firings := range map[string]int{"true": 1, "false": 0} {
				for _, body := range []string{
					`{"name": "A NAME ONLY", "requests": ONLY, "alert": {"query": "` + ratio + `", "op": ">", "threshold": 0.49}}`,
					`{"name": "O NAME ONLY", "requests": ONLY, "objective": {"service": "NAME", "target": 0.99, "window": "1h"}}`,
				} {
					body = strings.NewReplacer("NAME", service, "ONLY", requests).Replace(body)
					l.save(r, tenant.Single, "", body)
					p, err := api.Preview(t.Context(), tenant.Single, []byte(body))
					must(t, err)
					if p.(*previewJSON).Count != firings {
						t.Errorf("the preview of %s has %d alerts", body, p.(*previewJSON).Count)
					}
				}
			}
		}
		for name, operation := range map[string]string{"served": good.name, "probed": probe.name} {
			l.save(r, tenant.Single, "", fmt.Sprintf(`{"name": %q, "requests": true, "objective": {"service": "shop", "normalizedOperation": %q, "target": 0.1, "window": "1h"}}`, name, operation))
		}
		for _, a := range l.wantFiring(3, "A shop true A shop.prod true ErrorBudgetBurningFast ErrorBudgetBurningFast") {
			if !strings.Contains(a.GeneratorURL, "span.role") {
				t.Errorf("got %+v", a)
			}
		}
		if got := l.chart(r, "A shop true", "", 0).Series; len(got) != 1 || *got[0].Values[0] != .5 {
			t.Errorf("the chart has %s", asJSON(got, nil))
		}
		for name, want := range map[string]string{"O shop true": "24 0", "O shop.prod false": "264 0", "served": "24 0", "probed": "0 1"} {
			if e := l.entry(r, name); fmt.Sprint(e.Objective.Total.Calls, len(e.Warnings)) != want {
				t.Errorf("want %s calls and warnings: %s", want, asJSON(e, nil))
			}
		}

		const inTraceQL = `{"name": "T", "requests": %t, "alert": {"query": "{ span:class = \"call\" } | rate()", "op": ">", "threshold": 0}}`
		wantRefusal(t, http.StatusBadRequest, "PromQL")(api.Save(t.Context(), tenant.Single, "", "", fmt.Appendf(nil, inTraceQL, true)))
	})
}

func TestWaitsAreCallsButNoLatency(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", `groups: [{name: g, rules: [
  {alert: Failures, requests: true, expr: 'rate(traces_service_graph_request_failed_total[2m]) > 0'},
  {alert: SlowRequests, requests: true, expr: &slow 'histogram_quantile(0.9, rate(traces_service_graph_request_server_seconds_bucket[2m])) > 1'},
  {alert: SlowSpans, expr: *slow}]}]`)
		l.calls(tenant.Single, -5, 5, 1, span{service: "shop", peer: "redis", facts: derived.Blocking, took: 5 * time.Second, status: ptrace.StatusCodeError})
		l.start(nil)
		l.wantFiring(2, "Failures SlowSpans")
	})
}

func TestRolesApplyToTheHistoryOfAnObjective(t *testing.T) {
	for _, weighted := range []bool{false, true} {
		testwait.Bubble(t, func(t *testing.T) {
			l := newLab(t)
			l.unweighted = !weighted
			l.write("a.yaml", `objectives: [{service: shop, requests: true, target: 99%, faster_than: 1001us, window: 2d}]`)
			status := failed
			status.name = "GET /status"
			slow := good // only its span tells
			slow.took = 1002 * time.Microsecond
			for _, from := range []int{-1200, -5} {
				for _, s := range []span{good, slow, status, bySidecar(good), bySidecar(slow), bySidecar(status)} {
					l.calls(tenant.Single, from, from+2, 1, s)
				}
			}
			r, _ := l.start(nil)
			want := func(minute int, roles, counts string) {
				t.Helper()
				_, _, err := r.o.Limits.Patch(t.Context(), tenant.Single, []byte(`{"metrics": {"roles": [`+roles+`]}}`))
				must(t, err)
				l.until(minute)
				if c := l.entry(r, "shop").Objective.Total; fmt.Sprint(c.Calls, c.Failed, c.Slow) != counts {
					t.Errorf("weighted %t: got %+v, want %s", weighted, c, counts)
				}
			}
			want(1, "", "12 4 4")
			want(2, `"GET /status => probe"`, "8 0 4")
			want(3, `"* => none"`, "0 0 0")
			want(4, "", "12 4 4")
			l.spans.do(func() { // a part of an hour expires
				l.spans.of[tenant.Single] = slices.DeleteFunc(slices.Clone(l.spans.of[tenant.Single]), func(s span) bool { return l.began.Sub(s.start) > 1199*time.Minute })
			})
			want(15, "", "12 4 4")
		})
	}
}

// The application has been down for three hours. Only its sidecar sends spans, and it names no environment.
func TestRulesOfAnEnvironmentCountItsSidecars(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", `objectives: [{service: shop, requests: true, environment: prod, target: 99%, window: 1h}]
groups: [{name: g, rules: [
  {alert: Prod, requests: true, environment: prod, expr: &calls 'sum(rate(traces_spanmetrics_calls_total[2m])) > 0'},
  {alert: Staging, requests: true, environment: staging, expr: *calls},
  {alert: Spans, environment: prod, expr: *calls},
  {alert: Label, requests: true, expr: 'rate(traces_spanmetrics_calls_total{service="shop",environment="prod"}[2m]) > 0'}]}]`)
		inProd := good
		inProd.environment = "prod"
		l.calls(tenant.Single, -190, -180, 1, inProd)
		l.calls(tenant.Single, -9, 9, 3, bySidecar(failed))
		l.start(nil)
		l.wantFiring(3, "ErrorBudgetBurningFast Label Prod")
	})
}

func TestHeartbeatsAreNoRequestsInALongOutage(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", `groups: [{name: g, rules: [
  {alert: ShopWorks, requests: true, expr: 'rate(traces_spanmetrics_calls_total{service="shop"}[2m]) > 0'},
  {alert: JobWorks, requests: true, expr: 'rate(traces_spanmetrics_calls_total{service="job"}[2m]) > 0'}]}]`)
		l.calls(tenant.Single, -1210, -1200, 5, good)
		for _, service := range []string{"shop", "job"} {
			l.calls(tenant.Single, -130, 5, 1, span{service: service, name: "tick", kind: ptrace.SpanKindInternal, facts: derived.RemoteParent, took: time.Millisecond})
		}
		l.start(nil)
		l.wantFiring(2, "JobWorks")
	})
}

// Of every ten calls, one fails without the error status, three are refused with it, and two are throttled.
func TestOnlyRulesThatCountRequestsUseOutcomes(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", `objectives:
- {name: requests, service: shop, requests: true, target: 99%, faster_than: 1001us, window: 1d}
- {name: spans, service: shop, target: 99%, faster_than: 1001us, window: 1d}
groups: [{name: g, rules: [
  {alert: Requests, requests: true, expr: &errors 'sum(rate(traces_spanmetrics_calls_total{service="shop",status_code="STATUS_CODE_ERROR"}[2m])) * 60 > 0'},
  {alert: Spans, expr: *errors}]}]`)
		answering := func(code int, outcome derived.Facts, status ptrace.StatusCode) span {
			s := good
			s.code = code
			s.facts = outcome
			s.status = status
			s.took = 1002 * time.Microsecond // only its span tells that it is slow
			return s
		}
		throttled := answering(429, derived.Refused, ptrace.StatusCodeUnset)
		throttled.name = "POST /pay"
		for s, n := range map[span]int{
			good: 4, throttled: 2,
			answering(500, derived.Failed, ptrace.StatusCodeUnset):  1,
			answering(404, derived.Refused, ptrace.StatusCodeError): 3,
		} {
			l.calls(tenant.Single, -300, -299, n, s)
			l.calls(tenant.Single, -9, 9, n, s)
		}
		r, _ := l.start(nil)
		want := func(minute int, outcomes string, ofTen map[string]string) {
			t.Helper()
			_, _, err := r.o.Limits.Patch(t.Context(), tenant.Single, []byte(`{"metrics": {"outcomes": [`+outcomes+`]}}`))
			must(t, err)
			l.until(minute)
			for name, want := range ofTen {
				var got string
				if o := l.entry(r, name).Objective; o != nil {
					got = fmt.Sprint(10*o.Total.Failed/o.Total.Calls, 10*o.Total.Slow/o.Total.Calls)
				} else {
					got = fmt.Sprintf("%.3g", *l.chart(r, name, "", 0).Series[0].Values[0])
				}
				if got != want {
					t.Errorf("with the outcomes [%s], %s has %s, want %s", outcomes, name, got, want)
				}
			}
		}
		want(2, "", map[string]string{"requests": "1 5", "spans": "3 3", "Requests": "1", "Spans": "3"})
		want(3, `"POST /pay | refused => failed"`, map[string]string{"requests": "3 3", "spans": "3 3", "Requests": "3", "Spans": "3"})
		want(4, `"* | failed => ok"`, map[string]string{"requests": "0 6", "spans": "3 3", "Spans": "3"})
	})
}

// Of every ten procedures within an HTTP request, two fail. Their spans are INTERNAL.
func TestRulesForServerSpansCountTheirStandIns(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", "objectives: [{name: requests, service: shop, requests: true, kind: server, target: 99%, window: 1d}]")
		inner := span{service: "shop", name: "search", kind: ptrace.SpanKindInternal, took: time.Millisecond, facts: derived.Serves}
		broken := inner
		broken.facts |= derived.Failed
		for s, n := range map[span]int{good: 10, inner: 8, broken: 2} {
			l.calls(tenant.Single, -9, 9, n, s)
		}
		r, _ := l.start(nil)
		l.until(2)
		total := l.entry(r, "requests").Objective.Total
		if total.Calls == 0 || 10*total.Failed != 2*total.Calls {
			t.Errorf("%v of %v calls have failed", total.Failed, total.Calls)
		}
	})
}
