package eventseries

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/incidents"
	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/frontend/promapi"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

var opening = time.Date(2026, 3, 2, 9, 0, 0, 0, time.UTC)

func minute(m float64) time.Time { return opening.Add(time.Duration(m * float64(time.Minute))) }

// present is the minute at which the questions are asked.
const present = 105.5

// faults has the minutes in which all calls of a service fail. The first lies between two full hours, and the second
// after the last one.
var faults = map[string][2]float64{"cart": {41.5, 44.5}, "pay": {92, 200}}

// shop has the spans of two services. cart gets the version 2 at minute 53, and is rolled back at minute 71.
func shop() *spans.Batch {
	batch := spans.New()
	for n := range int(present * 60) {
		at := float64(n) / 60
		service := []string{"cart", "pay"}[n%2]
		version := "1"
		if service == "cart" && at >= 53 && at < 71 {
			version = "2"
		}
		batch.Join(spans.Span{
			Trace: spans.TraceID(uint64(n + 1)), ID: spans.ID(1), Service: service, Version: version, Name: "serve", Kind: ptrace.SpanKindServer,
			Start: minute(at), Status: spans.ErrorIf(at >= faults[service][0] && at < faults[service][1]),
			Resource: spans.Attributes{"team": service + "-team", "deployment.environment.name": "prod"},
		})
	}
	return batch
}

// dashboard asks the Prometheus API of a frontend that has followed the shop.
type dashboard struct {
	t      *testing.T
	api    http.Handler
	listed []incidents.Incident
}

func inDashboard(t *testing.T, test func(*testing.T, *dashboard)) {
	lab.At(t, minute(present-6), func(t *testing.T) {
		cfg := limits.DefaultConfig()
		cfg.Findings.LabelAttributes = []string{"team"}
		tenants, err := limits.New(cfg, limits.Options{})
		if err != nil {
			t.Fatal(err)
		}
		q := frontend.InEnvironment(call.To(lab.QuerierOver(t, querier.DefaultConfig(), lab.SetOf(t, shop(), minute(present)))))
		store := &backendtest.Memory{}
		notifier, _ := notify.New(notify.Options{})
		detection := incidents.DefaultConfig()
		detection.SetBacklog(2 * time.Hour)
		keeper := incidents.New(detection, incidents.Options{
			Querier: q, Store: store, Limits: tenants.Of, Notifier: notifier,
			Tombstones: func(context.Context, tenant.ID) ([]incidents.Tombstone, error) { return nil, nil },
		})
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		wg.Go(func() { keeper.Run(ctx, duty.New(duty.Options{Store: store})) })
		time.Sleep(time.Until(minute(present)))
		cancel()
		wg.Wait()
		history, err := keeper.List(t.Context(), q, tenant.Single, &incidents.Query{End: time.Now(), Limit: 10})
		if err != nil || len(history.Incidents) != len(faults) {
			t.Fatal(history, err)
		}
		source := Source{Querier: q, Limits: tenants, MaxMetricsRange: 24 * time.Hour}
		source.Incidents = func() (*incidents.Keeper, error) { return keeper, nil }
		api := promapi.New(frontend.DefaultConfig(), q, frontend.Options{Limits: tenants}, promapi.Options{Events: source.Events})
		test(t, &dashboard{t: t, api: api, listed: history.Incidents})
	})
}

// ask posts a form, as Grafana's data source does by default. It fills data, and returns the warnings.
func (d *dashboard) ask(route string, form url.Values, data any) []string {
	d.t.Helper()
	r := httptest.NewRequestWithContext(d.t.Context(), http.MethodPost, "/prometheus/api/v1/"+route, strings.NewReader(form.Encode()))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	w := httptest.NewRecorder()
	d.api.ServeHTTP(w, r)
	answer := struct {
		Data     any
		Warnings []string
	}{Data: data}
	if err := json.Unmarshal(w.Body.Bytes(), &answer); err != nil || w.Code != http.StatusOK {
		d.t.Fatalf("%s %v: %d %s", route, form, w.Code, w.Body)
	}
	return answer.Warnings
}

// region is an annotation on a graph.
type region struct {
	labels   model.Metric
	from, to time.Time
}

// annotations does what Grafana does for an annotation query. It sends a range query whose ends are rounded down to
// the step, with all times in seconds. Positive samples that are at most one step apart form a region.
func (d *dashboard) annotations(query string, from time.Time, step time.Duration) (regions []region, warnings []string) {
	d.t.Helper()
	aligned := func(at time.Time) string { return strconv.FormatInt(at.Truncate(step).Unix(), 10) }
	form := url.Values{"query": {query}, "start": {aligned(from)}, "end": {aligned(time.Now())}, "step": {fmt.Sprint(step.Seconds())}}
	var data struct{ Result model.Matrix }
	warnings = d.ask("query_range", form, &data)
	for _, s := range data.Result {
		var last time.Time
		for _, p := range s.Values {
			at := p.Timestamp.Time()
			if p.Value != 1 {
				d.t.Errorf("%s has the value %v", s.Metric, p.Value)
			}
			if at.Sub(last) > step {
				regions = append(regions, region{labels: s.Metric, from: at})
			}
			regions[len(regions)-1].to = at
			last = at
		}
	}
	return regions, warnings
}

// documented returns a field of the annotation query in the manual.
func documented(t *testing.T, field string) string {
	page, err := os.ReadFile("../../docs/connect.md")
	found := regexp.MustCompile(`(?m)^\| ` + field + " \\| `(.+)` \\|$").FindSubmatch(page)
	if found == nil {
		t.Fatalf("docs/connect.md has no %s: %v", field, err)
	}
	return string(found[1])
}

// fill replaces the names of labels in a template of Grafana.
func (r *region) fill(template string) string {
	return regexp.MustCompile(`\{\{\w+\}\}`).ReplaceAllStringFunc(template, func(name string) string {
		return string(r.labels[model.LabelName(strings.Trim(name, "{}"))])
	})
}

// steps begin with that of a short range. 60s is Grafana's default for annotations.
var steps = []time.Duration{15 * time.Second, time.Minute, 5 * time.Minute, 20 * time.Minute, time.Hour}

func TestAnnotationsOfIncidents(t *testing.T) {
	inDashboard(t, func(t *testing.T, d *dashboard) {
		for _, step := range steps {
			regions, warnings := d.annotations(documented(t, "Query"), minute(10), step)
			if len(regions) != len(d.listed) || len(warnings) > 0 {
				t.Fatalf("step %s: %v, %q", step, regions, warnings)
			}
			for _, i := range d.listed {
				f := i.Finding
				r := regions[slices.IndexFunc(regions, func(r region) bool { return string(r.labels["incident"]) == i.ID })]
				until := time.Now()
				if f.Until != 0 {
					until = time.UnixMilli(f.Until)
				}
				if r.from.Sub(time.UnixMilli(i.Since)).Abs() >= step || r.to.Sub(until).Abs() > step {
					t.Errorf("step %s: %v, but the list has %s to %s", step, r, time.UnixMilli(i.Since), until)
				}
				if r.from.Sub(minute(faults[f.Service][0])).Abs() > step+time.Minute {
					t.Errorf("step %s: %v misses the start of the fault", step, r)
				}
				want := fmt.Sprint(f.Severity, ": errors in ", f.Service)
				if got := r.fill(documented(t, "Title")); got != want {
					t.Errorf("the title is %q, want %q", got, want)
				}
				if text := r.fill(documented(t, "Text")); !strings.Contains(text, "/incident/"+i.ID+`"`) {
					t.Errorf("the text %q has no link to %s", text, i.ID)
				}
				var tags []string
				for name := range strings.SplitSeq(documented(t, "Tags"), ",") {
					tags = append(tags, string(r.labels[model.LabelName(name)]))
				}
				if want := []string{"prod", f.Service + "-team"}; !slices.Equal(tags, want) {
					t.Errorf("the tags are %q, want %q", tags, want)
				}
			}
		}
		_, warnings := d.annotations("clew_incident", minute(-120), time.Minute)
		if len(warnings) != 1 || !strings.Contains(warnings[0], "has a gap at 2026-03-02T07:00:00Z") {
			t.Errorf("before the history begins, the warnings are %q", warnings)
		}
	})
}

func TestAnnotationsOfDeployments(t *testing.T) {
	inDashboard(t, func(t *testing.T, d *dashboard) {
		deployed := map[model.LabelValue]time.Time{"2": minute(53), "1": minute(71)}
		check := func(query string, from time.Time, step time.Duration) []string {
			regions, warnings := d.annotations(query, from, step)
			if len(regions) != len(deployed) {
				t.Fatalf("%s from %s, step %s: %v", query, from, step, regions)
			}
			for _, r := range regions {
				at := deployed[r.labels["version"]]
				isInTime := r.from.Equal(at.Truncate(step)) && r.to.Before(at.Add(time.Minute))
				if !isInTime || r.fill("{{service}} {{environment}}") != "cart prod" {
					t.Errorf("%s from %s, step %s: %v, want it at %s", query, from, step, r, at)
				}
			}
			return warnings
		}
		for _, step := range steps {
			warnings := slices.Concat(check("clew_deployment", minute(10), step), check(`clew_deployment{service="cart"}`, minute(10), step))
			if len(warnings) > 0 {
				t.Errorf("step %s: %q", step, warnings)
			}
		}
		if warnings := check("clew_deployment", time.Now().Add(-24*time.Hour), time.Minute); len(warnings) > 0 {
			t.Errorf("for a day: %q", warnings)
		}
		warnings := check("clew_deployment", time.Now().Add(-7*24*time.Hour), 10*time.Minute)
		if len(warnings) != 1 || !strings.Contains(warnings[0], "only the last 1d") {
			t.Errorf("for a week: %q", warnings)
		}
	})
}

func TestListings(t *testing.T) {
	inDashboard(t, func(t *testing.T, d *dashboard) {
		for _, c := range []struct {
			route, match string
			from         float64
			want         string
		}{
			{"label/team/values", "clew_incident", 10, "[cart-team pay-team]"},
			{"label/team/values", "clew_incident", 60, "[pay-team]"},
			{"label/version/values", `clew_deployment{service="cart"}`, 10, "[1 2]"},
			{"label/version/values", `clew_deployment{service="pay"}`, 10, "[]"},
			{"label/__name__/values", "", 10, "[clew_deployment clew_incident "},
			{"labels", "clew_incident", 10, "[__name__ alertname environment incident kind service severity team]"},
			{"series", "clew_deployment", 60, "[map[__name__:clew_deployment environment:prod service:cart version:1]]"},
		} {
			form := url.Values{"start": {fmt.Sprint(minute(c.from).Unix())}}
			if c.match != "" {
				form.Set("match[]", c.match)
			}
			var got []any
			if warnings := d.ask(c.route, form, &got); !strings.HasPrefix(fmt.Sprint(got), c.want) || len(warnings) > 0 {
				t.Errorf("%+v: %v, %q", c, got, warnings)
			}
		}
	})
}
