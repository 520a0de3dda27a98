package incidents

import (
	"fmt"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

func (s *shop) team(namespaces string) *servicemap.Team {
	d, _, err := servicemap.ReadDirectory(s.t.Context(), s.o.Querier, tenant.Single, servicemap.DirectoryRequest{From: rollups.Of(opening), To: rollups.Of(time.Now())})
	if err != nil {
		s.t.Fatal(err)
	}
	return d.Team(namespaces)
}

// expectOfTeam checks the numbers of shown and hidden findings. k is as for ask.
func (s *shop) expectOfTeam(k *Keeper, namespaces string, want [2]int) {
	s.t.Helper()
	r := findings.Request{Start: opening, End: time.Now(), Causes: true}
	a, err := k.FindingsOf(s.t.Context(), s.o.Querier, tenant.Single, r, s.team(namespaces))
	if err != nil || [2]int{len(a.Findings), a.Hidden} != want {
		s.t.Errorf("%s, stored %v: %+v, %v, want %v", namespaces, k != nil, a, err, want)
	}
}

func TestTeamKeepsWhatItSuffersFrom(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.send(visits{to: 40, namespaces: true, faults: []fault{{place: "db1", from: 28, to: 60, ms: 500}, {place: "s2", from: 33, to: 60, failing: 1, message: "no"}}})
		s.roundAt(39)
		s.roundAt(40)
		cases := map[string][2]int{"web": {2, 0}, "s1": {1, 1}, "s2": {1, 1}, "s1,s2": {2, 0}, "s0": {0, 2}}
		for namespaces, want := range cases {
			s.expectOfTeam(nil, namespaces, want)
			s.expectOfTeam(s.Keeper, namespaces, want)
		}
		s.empty() // the history outlives the spans
		for namespaces, want := range cases {
			h, err := s.List(t.Context(), s.o.Querier, tenant.Single, &Query{End: time.Now(), Limit: max(want[0], 1), Team: s.team(namespaces)})
			if err != nil || [2]int{len(h.Incidents), h.Hidden} != want || h.More > 0 {
				t.Errorf("history of %s: %+v, %v", namespaces, h, err)
			}
		}
	})
}

func TestTeamHasItsFindingAmongMany(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.send(visits{to: 40, namespaces: true, faults: []fault{{place: "s1", from: 30, to: 60, ms: 500}}})
		s.roundAt(40)
		full := &state{Examined: s.stored().Examined}
		for i := range findings.MaxFindings {
			name := fmt.Sprint("other", i)
			full.begin(new(outage(name)), &observation{at: time.Now()}).Namespaces = map[string][]string{name: {"others"}}
		}
		s.store(full)
		s.expectOfTeam(s.Keeper, "s1,web", [2]int{1, findings.MaxFindings})
	})
}

func TestEveryTeamSeesThatAllAreSilent(t *testing.T) {
	inShop(t, 1, func(_ *testing.T, s *shop) {
		s.send(visits{to: 40, namespaces: true})
		s.roundAt(55)
		s.expectOfTeam(s.Keeper, "s3", [2]int{1, 0})
	})
}
