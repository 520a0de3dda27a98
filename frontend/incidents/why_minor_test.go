package incidents

import (
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage/tenant"
)

func TestAlertOfMinorIncidentSaysWhy(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		l.set(func() { l.limits.MinSeverity = "minor" })
		defer l.start()()
		web := outage("web")
		web.Severity = findings.Minor
		web.WhyMinor = &findings.WhyMinor{Kind: "brief", Text: "It is brief."}
		l.finds(web)
		l.after(time.Minute, "fired web")
		for _, a := range l.firing {
			if got := a.Annotations["description"]; strings.Count(got, "It is brief.") != 1 {
				t.Errorf("the description is %q", got)
			}
		}
	})
}

func TestBriefReturnDoesNotDenyThePage(t *testing.T) {
	inPagedShop(t, func(t *testing.T, p *pagedShop) {
		p.send(visits{to: 50, faults: []fault{down("s1", 30, 36), down("s1", 39, 39.9)}})
		p.until(46, "firing s1", "resolved s1")
		if r := p.only(); r.Finding.WhyMinor == nil {
			t.Fatalf("the return is %s", r.Finding.Severity)
		}
		if f := p.history(Query{})[0].Finding; f.Severity != findings.Critical || f.WhyMinor != nil {
			t.Errorf("the incident is %s, and says %v", f.Severity, f.WhyMinor)
		}
		if message := p.bodies["webhook"][1]; strings.Contains(message, "Why it is minor") {
			t.Errorf("the webhook got %s", message)
		}
	})
}

func TestDeletionKeepsWhyAnIncidentIsMinor(t *testing.T) {
	inPagedShop(t, func(t *testing.T, p *pagedShop) {
		p.send(visits{to: 40, faults: []fault{down("s1", 30, 30.9)}})
		p.until(39)
		p.stones = []Tombstone{{Seq: 1, ID: ulid.Make()}}
		if done, _, err := p.Purge(t.Context(), tenant.Single, nil); !done || err != nil {
			t.Fatal(done, err)
		}
		if r := p.only(); r.Reduced != Deleted || r.Finding.WhyMinor == nil || r.Finding.WhyMinor.Kind != "brief" {
			t.Errorf("it is reduced by %q, and says %v", r.Reduced, r.Finding.WhyMinor)
		}
	})
}

func TestEndOfAPreviewSaysWhyItIsMinor(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.limits.TemporaryEnvironments = []string{"pr-*"}
		s.sendTowns(in(production), in(always("pr-1")).between(0, 25))
		time.Sleep(time.Until(minute(33)))
		if found := s.page(); len(found) != 1 || found[0].WhyMinor == nil || found[0].WhyMinor.Kind != "temporary_ends" {
			t.Error(summaries(found))
		}
	})
}
