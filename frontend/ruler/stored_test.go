package ruler

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/ruler/stored"
	"github.com/clewtrace/clew/internal/transfer/storecopy"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

const (
	byRoute     = `{"name": "Routes", "labels": {"severity": "critical"}, "alert": {"query": "{ status = error && resource.service.name = \"shop\" } | count_over_time() by (span.http.route)", "op": ">", "threshold": 0}}`
	shopIsGood  = `{"name": "Shop", "objective": {"service": "shop", "target": 0.99, "window": "1h"}}`
	alwaysFires = `{"name": "Always", "alert": {"query": "vector(1)", "op": ">", "threshold": 0}}`
)

func ownsNothing(tenant.ID) bool { return false }

func (l *lab) save(r *Ruler, id tenant.ID, ruleID, body string) *stored.Rule {
	l.Helper()
	saved, err := r.WebAPI(l.spans).Save(l.Context(), id, ruleID, "ann", []byte(body))
	must(l, err)
	return saved.(*stored.Rule)
}

func (l *lab) overview(ctx context.Context, r *Ruler, id tenant.ID) overviewJSON {
	l.Helper()
	o, err := r.WebAPI(l.spans).Rules(ctx, id, "")
	must(l, err)
	return o.(overviewJSON)
}

func asJSON(v any, err error) string {
	text, _ := json.Marshal(v)
	return fmt.Sprint(string(text), err)
}

func wantRefusal(t *testing.T, status int, text string) func(any, error) {
	return func(_ any, err error) {
		t.Helper()
		var e *stored.Error
		if !errors.As(err, &e) || e.Status != status || !strings.Contains(e.Msg, text) {
			t.Errorf("got %v, want status %d with %q", err, status, text)
		}
	}
}

// TestStoredRulesReachTheOwner changes rules at one frontend while another evaluates them.
func TestStoredRulesReachTheOwner(t *testing.T) {
	for _, c := range []struct{ many, loseNotices bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
		testwait.Bubble(t, func(t *testing.T) {
			l := newLab(t)
			l.cfg.Path, l.cluster, l.many, l.loseNotices = "", true, c.many, c.loseNotices
			if !c.loseNotices {
				l.cfg.Stored.PollInterval = time.Hour
			}
			id := tenant.Single
			if c.many {
				id = "a"
			}
			l.calls(id, 0, 30, 2, failed)
			l.calls("b", 0, 30, 2, failed)
			l.start(nil)
			other, _ := l.start(ownsNothing)
			api := other.WebAPI(l.spans)
			l.until(1)
			rule := l.save(other, id, "", byRoute)
			if a := l.wantFiring(3, "Routes")[0]; a.Labels["span_http_route"] != "/cart" || a.Annotations["description"] != "The value is 2, which is above 0." {
				t.Errorf("%+v: got %+v", c, a)
			}
			if shop, cart := asJSON(api.Firing(t.Context(), id, "shop", "prod")), asJSON(api.Firing(t.Context(), id, "cart", "")); !strings.Contains(shop, `"rule":"Routes"`) || strings.Contains(cart, "Routes") {
				t.Errorf("%+v: shop has %s, and cart %s", c, shop, cart)
			}
			if b := l.overview(t.Context(), other, "b"); len(b.Rules) > 0 {
				t.Errorf("%+v: another tenant has %+v", c, b.Rules)
			}

			raised := strings.Replace(byRoute, `"threshold": 0}`, `"threshold": 5}, "revision": 1`, 1)
			l.save(other, id, rule.ID, raised)
			wantRefusal(t, 409, "somebody has changed")(api.Save(t.Context(), id, rule.ID, "bob", []byte(raised)))
			l.wantFiring(5, "")
			e := l.overview(t.Context(), other, id).Rules[0]
			if e.State != "ok" || e.Stored.Revision != 2 || e.Stored.By != "ann" || len(e.History) != 1 || e.History[0].Labels["span_http_route"] != "/cart" || !strings.Contains(e.History[0].Search, "service=shop") {
				t.Errorf("%+v: after the edit: %+v", c, e)
			}

			l.save(other, id, rule.ID, byRoute)
			l.wantFiring(7, "Routes")
			_, err := api.Delete(t.Context(), id, rule.ID, "ann")
			must(t, err)
			wantRefusal(t, 404, "no stored rule")(api.Delete(t.Context(), id, rule.ID, "ann"))
			l.wantFiring(9, "")
			if o := l.overview(t.Context(), other, id); len(o.Rules) != 0 || len(o.Removed) != 2 {
				t.Errorf("%+v: after the deletion: %+v", c, o)
			}
		})
	}
}

// TestReplaceWithZeroValues sends all fields, as a client with a struct does.
func TestReplaceWithZeroValues(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.cfg.Path = ""
		r, _ := l.start(nil)
		const zeros = `{"id": "", "revision": 0, "name": "Shop", "Labels": null, "annotations": null, "alert": null, "objective": {"service": "shop", "target": 0.9, "kinds": null}}`
		for _, old := range []string{shopIsGood, alwaysFires} {
			id := l.save(r, tenant.Single, "", old).ID
			if saved := l.save(r, tenant.Single, id, zeros); saved.Revision != 2 || saved.Objective.Target != 0.9 {
				t.Errorf("in place of %s: %+v", old, saved)
			}
			_, err := r.WebAPI(l.spans).Delete(t.Context(), tenant.Single, id, "ann")
			must(t, err)
		}
		labeled := l.save(r, tenant.Single, "", byRoute)
		wantRefusal(t, 400, `"labels" is null`)(r.WebAPI(l.spans).Save(t.Context(), tenant.Single, labeled.ID, "ann", []byte(zeros)))
	})
}

// TestStoredRulesSurviveRestarts restarts on a copy of the store, which lacks the index.
func TestStoredRulesSurviveRestarts(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.many = true
		l.write("a/rules.yaml", "groups: [{name: g, rules: [{alert: Never, expr: vector(0) > 1}]}]")
		r, stop := l.start(nil)
		l.save(r, "a", "", alwaysFires)
		l.save(r, "b", "", alwaysFires)
		since := l.wantFiring(2, "Always Always")[0].StartsAt
		stop()
		old := l.store
		l.store = &backendtest.Memory{}
		must(t, backend.WriteIdentity(t.Context(), old, backend.NewIdentity("test"), ""))
		_, err := storecopy.Copy(t.Context(), old, l.store, storecopy.Options{Concurrency: 1})
		must(t, err)
		r, _ = l.start(nil)
		if a := l.wantFiring(20, "Always Always"); !a[0].StartsAt.Equal(since) || len(l.overview(t.Context(), r, "a").Rules[0].History) > 0 {
			t.Errorf("the restart has resolved the alert: %+v", a)
		}
		if stamps, err := stored.NewIndex(l.store).Read(t.Context()); len(stamps) != 2 {
			t.Errorf("the index has %v, %v", stamps, err)
		}
	})
}

func TestExportLoadsAgain(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		utf16 := []byte{0xff, 0xfe}
		for _, c := range "# mine\r\ngroups: [{name: g, rules: [{alert: FromFile, expr: vector(1)}, {record: one, expr: vector(1)}]}]" {
			utf16 = append(utf16, byte(c), 0)
		}
		l.write(stored.FileName, string(utf16))
		l.calls(tenant.Single, 0, 30, 2, failed)
		r, stop := l.start(nil)
		api := r.WebAPI(l.spans)
		l.save(r, tenant.Single, "", byRoute)
		l.save(r, tenant.Single, "", shopIsGood)
		const all = "ErrorBudgetBurningFast FromFile Routes"
		before := l.wantFiring(3, all)
		if e := l.overview(t.Context(), r, tenant.Single).Rules[0]; e.Name != "FromFile" || e.Stored != nil || e.File != stored.FileName {
			t.Errorf("the rule from the file: %+v", e)
		}
		exported, err := api.Export(t.Context(), tenant.Single)
		must(t, err)
		files := exported.(exportJSON).Files
		if len(files) != 2 || !strings.HasPrefix(files[0].Text, "# mine") {
			t.Fatalf("got %+v", files)
		}
		for _, f := range files {
			l.write(f.Name, f.Text)
		}
		same := func(minute int) {
			t.Helper()
			for i, a := range l.wantFiring(minute, all) {
				if !a.StartsAt.Equal(before[i].StartsAt) || fmt.Sprint(a.Labels) != fmt.Sprint(before[i].Labels) {
					t.Errorf("minute %d: got %+v, want %+v", minute, a, before[i])
				}
			}
		}
		same(5) // the files take over from the stored rules
		if got := asJSON(l.overview(t.Context(), r, tenant.Single), nil); strings.Count(got, "stored-rules-2.yaml has a rule with this name") != 2 {
			t.Errorf("got %s", got)
		}
		if again := asJSON(api.Export(t.Context(), tenant.Single)); strings.Count(again, `"text"`) != 2 {
			t.Errorf("the second export has %s", again)
		}
		stop()
		l.cfg.Stored.Enabled = false
		r, _ = l.start(nil)
		same(22)
		wantRefusal(t, 403, "ruler.stored.enabled")(r.WebAPI(l.spans).Save(t.Context(), tenant.Single, "", "", []byte(alwaysFires)))
	})
}

func TestStoredRulesRefusals(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.cfg.Stored.MaxRules = 3
		l.write("a.yaml", "objectives: [{name: Filed, service: shop, target: 90%, alerts: false}]")
		l.calls(tenant.Single, 0, 3, 2, failed)
		l.calls(tenant.Single, 3, 20, 2, good)
		r, _ := l.start(nil)
		api, ctx, id := r.WebAPI(l.spans), t.Context(), tenant.Single
		rule := l.save(r, id, "", byRoute)
		wantRefusal(t, 409, "already a rule named")(api.Save(ctx, id, "", "", []byte(strings.Replace(byRoute, "Routes", " ROUTES", 1))))
		wantRefusal(t, 409, "a.yaml has a rule with this name")(api.Save(ctx, id, "", "", []byte(strings.Replace(shopIsGood, "Shop", "Filed", 1))))
		wantRefusal(t, 404, "comes from a file")(api.Save(ctx, id, "Filed", "", []byte(shopIsGood)))
		wantRefusal(t, 400, `unknown field "expr"`)(api.Save(ctx, id, "", "", []byte(`{"expr": "up"}`)))
		wantRefusal(t, 400, "single tenant")(api.Save(ctx, "a|b", "", "", []byte(shopIsGood)))
		l.save(r, id, "", "\ufeff"+shopIsGood)
		l.save(r, id, "", `{"name": "Secret", "objective": {"service": "shop", "normalizedOperation": "GET /", "target": 0.99, "window": "1h"}}`)
		wantRefusal(t, 409, "ruler.stored.max_rules")(api.Save(ctx, id, "", "", []byte(alwaysFires)))

		restricted := redact.NewContext(ctx, redact.Parse("some"))
		wantRefusal(t, 403, "namespace-restricted")(api.Preview(restricted, id, []byte(shopIsGood)))
		wantRefusal(t, 403, "namespace-restricted")(api.Save(restricted, id, "", "", []byte(alwaysFires)))
		wantRefusal(t, 403, "namespace-restricted")(api.Delete(restricted, id, rule.ID, ""))
		wantRefusal(t, 403, "namespace-restricted")(api.Export(restricted, id))
		for _, minute := range []int{2, 15} { // firing, and in the history
			l.until(minute)
			seen := asJSON(api.Rules(restricted, id, "")) + asJSON(api.Firing(restricted, id, "", ""))
			for _, hidden := range []string{"Routes", "/cart", "Secret", "GET /", "ann\""} {
				if all := asJSON(api.Rules(ctx, id, "")); strings.Contains(seen, hidden) || !strings.Contains(all, hidden) {
					t.Errorf("minute %d, %s: a namespace-restricted user gets %s, and others %s", minute, hidden, seen, all)
				}
			}
			if !strings.Contains(seen, "ErrorBudgetBurningFast") || !strings.Contains(seen, `"mayEdit":false`) {
				t.Errorf("minute %d: %s", minute, seen)
			}
		}

		_, err := api.Delete(ctx, id, rule.ID, "")
		must(t, err)
	})
}

func TestHistoryIsBounded(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.cfg.History = HistoryConfig{Retention: time.Hour, MaxAlerts: 20}
		l.write("a.yaml", "groups: [{name: g, rules: [{alert: Flaps, expr: 'vector(time()) % 120 == 0 and hour() == 0'}, {alert: Once, expr: 'minute() == 2 and hour() == 0'}]}]")
		r, _ := l.start(nil)
		for _, c := range []struct{ minute, flaps, once int }{{30, 4, 1}, {70, 4, 0}, {125, 0, 0}} {
			l.until(c.minute)
			if o := l.overview(t.Context(), r, tenant.Single); len(o.Rules[0].History) != c.flaps || len(o.Rules[1].History) != c.once {
				t.Errorf("%+v: %s", c, asJSON(o, nil))
			}
		}
		if s, _ := r.stateOf(t.Context(), tenant.Single); len(s.History) > 0 {
			t.Errorf("the state keeps %+v", s.History)
		}
	})
}

// TestPreviewOracle lets rules run on random traffic, and compares their history with a preview afterwards.
func TestPreviewOracle(t *testing.T) {
	rnd := rand.New(rand.NewPCG(testseed.New(t), 0))
	testwait.Bubble(t, func(t *testing.T) {
		const minutes = 150
		l := newLab(t)
		l.cfg.Path = ""
		l.calls(tenant.Single, 0, 1, 3, good)
		slow, elsewhere := good, failed
		slow.took, elsewhere.route = 300*time.Millisecond, "/pay"
		for m, phase := 1, 0; m < minutes; phase++ {
			until := m + 6 + rnd.IntN(7)
			for _, s := range [][]span{{good, failed}, {}, {good, slow}, {good}, {failed, elsewhere}, {good}}[phase%6] {
				l.calls(tenant.Single, m, until, 1+rnd.IntN(2), s)
			}
			m = until
		}
		rules := []string{
			byRoute,
			`{"name": "Ratio", "alert": {"query": "sum(rate(traces_spanmetrics_calls_total{status_code=\"STATUS_CODE_ERROR\"}[5m])) / sum(rate(traces_spanmetrics_calls_total[5m]))", "op": ">", "threshold": 0.2, "for": "3m"}}`,
			`{"name": "Silent", "alert": {"query": "sum(rate(traces_spanmetrics_calls_total[2m])) or vector(0)", "op": "<", "threshold": 0.001, "for": "1m"}}`,
			`{"name": "Slow", "alert": {"query": "{} | max_over_time(duration)", "op": ">", "threshold": 0.2, "window": "2m", "for": "3m"}}`,
			`{"name": "Few", "alert": {"query": "{} | rate()", "op": "<", "threshold": 0.001}}`,
			`{"name": "Budget", "objective": {"service": "shop", "target": 0.99, "fasterThan": "300ms", "window": "30d"}}`,
		}
		l.until(2)
		r, _ := l.start(nil)
		for _, body := range rules {
			l.save(r, tenant.Single, "", body)
		}
		l.until(minutes)
		// The rules began in minute 2, and a preview in minute 1.
		minuteOf := func(ms int64) int64 { return (ms - l.began.UnixMilli()) / 60_000 }
		describe := func(labels map[string]string, from, to int64) string {
			return fmt.Sprint(labels["span_http_route"], strings.TrimPrefix(labels["alertname"], "Routes"), " ", max(minuteOf(from), 8), "-", max(minuteOf(to), 0))
		}
		for _, e := range l.overview(t.Context(), r, tenant.Single).Rules {
			body, _ := json.Marshal(e.Stored)
			answer, err := r.WebAPI(l.spans).Preview(t.Context(), tenant.Single, body)
			must(t, err)
			p := answer.(*previewJSON)
			var got, want []string
			for _, f := range p.Firings {
				got = append(got, describe(f.Labels, f.FiredAt, f.ResolvedAt))
			}
			for _, a := range slices.Concat(e.History, e.Alerts) {
				if a.State == "pending" {
					continue
				}
				labels := map[string]string{"span_http_route": a.Labels["span_http_route"]}
				if e.Objective != nil {
					labels = a.Labels
				}
				want = append(want, describe(labels, a.Since, a.ResolvedAt))
			}
			slices.Sort(got)
			if slices.Sort(want); !slices.Equal(got, want) || len(want) == 0 || p.Count != len(want) || len(p.Warnings) > 0 || !slices.Contains(p.Firing, true) {
				t.Errorf("%s: the preview has %q and %q, and the history %q", e.Name, got, p.Warnings, want)
			}
		}
	})
}

// slowSpans takes three seconds for each TraceQL query.
type slowSpans struct{ *spans }

func (s slowSpans) QueryMetrics(ctx context.Context, id tenant.ID, req *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	if !wait.Sleep(ctx, 3*time.Second) {
		return nil, ctx.Err()
	}
	return s.spans.QueryMetrics(ctx, id, req)
}

func TestPreviewCoversAWeek(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		const day = 24 * 60
		l := newLab(t)
		l.cfg.Path = ""
		for _, m := range []int{-8 * day, -6 * day, -10} {
			l.calls(tenant.Single, m, m+4, 1, failed)
		}
		r, _ := l.start(ownsNothing)
		l.until(0)
		preview := func(q Querier, id tenant.ID, body string) *previewJSON {
			t.Helper()
			p, err := r.WebAPI(q).Preview(t.Context(), id, []byte(body))
			must(t, err)
			return p.(*previewJSON)
		}
		for _, body := range []string{byRoute, shopIsGood} {
			if p := preview(l.spans, tenant.Single, body); p.Count != 2 || p.End-p.Start != previewRange.Milliseconds() || len(p.Values) > maxPreviewPoints || len(p.Warnings) > 0 {
				t.Errorf("%s: %d alerts in %d ms, %d points, %q", body, p.Count, p.End-p.Start, len(p.Values), p.Warnings)
			}
		}
		for want, p := range map[string]*previewJSON{
			"most recent part": preview(slowSpans{l.spans}, tenant.Single, byRoute),
			"has no spans":     preview(l.spans, "other", byRoute),
			"has no calls":     preview(l.spans, tenant.Single, strings.Replace(shopIsGood, `"shop"`, `"shpo"`, 1)),
			"has no values":    preview(l.spans, tenant.Single, strings.Replace(alwaysFires, "vector(1)", "up", 1)),
		} {
			if !strings.Contains(strings.Join(p.Warnings, "\n"), want) || want == "most recent part" && (p.Count != 1 || p.End-p.Start > 3*day*60_000) {
				t.Errorf("%s: %d alerts in %d ms, %q", want, p.Count, p.End-p.Start, p.Warnings)
			}
		}
	})
}
