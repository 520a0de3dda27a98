package integration

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
)

// recordedProgram asks Clew's API about the recording of a program.
type recordedProgram struct {
	*testing.T
	process *harness.Process
	name    string
	end     time.Time
}

func sendProgram(t *testing.T, p *harness.Process, name string) recordedProgram {
	end := time.Now().Truncate(time.Minute)
	sendRecording(t, filepath.Join(programsFolder, name, "spans.jsonl.xz"), "http://"+p.OTLPHTTP+"/v1/traces", end)
	return recordedProgram{t, p, name, end}
}

func (r recordedProgram) truth() map[string]serviceTruth {
	var truth struct{ Services map[string]serviceTruth }
	text, err := os.ReadFile(filepath.Join(programsFolder, r.name, "truth.json"))
	if err := errors.Join(err, json.Unmarshal(text, &truth)); err != nil {
		r.Fatal(err)
	}
	return truth.Services
}

func (r recordedProgram) get(route string, into any) {
	r.Helper()
	address := fmt.Sprintf("http://%s/api/clew/%s&start=%d&end=%d", r.process.Jaeger, route, r.end.Add(-time.Hour).UnixMicro(), r.end.UnixMicro())
	_, body := harness.Get(r.T, address, "X-Scope-OrgID", r.name)
	var refusal struct{ Errors any }
	if err := errors.Join(json.Unmarshal(body, into), json.Unmarshal(body, &refusal)); err != nil || refusal.Errors != nil {
		r.Fatalf("%s: %v: %.300s", route, err, body)
	}
}

// grouped returns how many requests of a service Errors has for an outcome. It checks that each group leads to its spans.
func (r recordedProgram) grouped(service, outcome string) int {
	r.Helper()
	selection := "role=request&service=" + url.QueryEscape(service) + "&outcome=" + outcome
	var found struct {
		Spans  int
		Groups []struct {
			ID, Query string
			Count     int
		}
	}
	r.get("errors?"+selection, &found)
	for _, g := range found.Groups {
		var members, selected struct{ Spans int }
		r.get("spans?"+selection+"&group="+g.ID, &members)
		r.get("spans?q="+url.QueryEscape(g.Query), &selected)
		if members.Spans != g.Count || selected.Spans < g.Count {
			r.Errorf("%s: a group of %d has %d members, and %s selects %d", r.name, g.Count, members.Spans, g.Query, selected.Spans)
		}
	}
	return found.Spans
}

// listed counts the traces that begin in a service by their outcomes. It checks each against the outcomes of its spans.
func (r recordedProgram) listed(service string) map[string]int {
	r.Helper()
	var found struct {
		Traces []struct {
			TraceID string
			Errors  int
			Match   struct{ SpanID string }
			Outcome struct{ Outcome string }
		}
	}
	r.get("search?limit=500&outcomes=true&role=request&service="+url.QueryEscape(service)+"&q="+url.QueryEscape("{ nestedSetParent < 0 }"), &found)
	counts := map[string]int{}
	for _, listed := range found.Traces {
		var page struct {
			Spans []struct{ SpanID, Outcome string }
		}
		r.get("outcomes?trace="+listed.TraceID, &page)
		ofRoot := "ok"
		failed := 0
		for _, s := range page.Spans {
			if s.SpanID == listed.Match.SpanID {
				ofRoot = s.Outcome
			}
			if s.Outcome == "failed" {
				failed++
			}
		}
		if ofRoot != listed.Outcome.Outcome || failed != listed.Errors {
			r.Errorf("%s: the list has %+v, and the trace has %+v", r.name, listed, page.Spans)
		}
		counts[ofRoot]++
	}
	return counts
}

// TestErrorsOfRealPrograms takes the programs whose spans have a misleading status.
func TestErrorsOfRealPrograms(t *testing.T) {
	t.Parallel()
	p := harness.Start(t, t.TempDir(), "--set", "multitenancy=true")
	var programs []recordedProgram
	for _, name := range []string{"django-wsgi", "spring-boot3-micrometer-otlp", "axum-conventions", "grpcio"} {
		programs = append(programs, sendProgram(t, p, name))
	}
	for _, place := range []string{"live", "blocks"} {
		for _, r := range programs {
			for service, want := range r.truth() {
				if got := r.grouped(service, "failed"); !slices.Contains(want.Failed, got) {
					t.Errorf("%s: Errors has %d requests of %s in %s, want %v", place, got, service, r.name, want.Failed)
				}
				if got := r.grouped(service, "refused"); want.Refused != nil && !slices.Contains(want.Refused, got) {
					t.Errorf("%s: Errors has %d refusals of %s in %s, want %v", place, got, service, r.name, want.Refused)
				}
				r.listed(service)
			}
		}
		p.Flush(t)
	}
}

// By the driver, 5 of Django's requests have failed, 2 of them in /busy/. All 4 requests for /staff/ get 403.
func TestErrorsFollowTheTenantsOutcomes(t *testing.T) {
	t.Parallel()
	const rules = `["library | *staff* | 403 => failed", "*busy* | failed => cancelled"]`
	p := harness.Start(t, t.TempDir(), "--set", "multitenancy=true", "--set", "limits.metrics.outcomes="+rules)
	r := sendProgram(t, p, "django-wsgi")
	listed := r.listed("library")
	for outcome, want := range map[string]int{"failed": 5 - 2 + 4, "cancelled": 2} {
		if grouped := r.grouped("library", outcome); grouped != want || listed[outcome] != want {
			t.Errorf("%d requests are %s in Errors, and %d in the list, want %d", grouped, outcome, listed[outcome], want)
		}
	}
}
