package replay

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/breakdown"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage/derived"
)

// A breakdown shows a delay if its requests take minAdded seconds and minAddedShare longer. Less can be the mix of requests.
const (
	minAdded      = 0.025
	minAddedShare = 0.25
)

// Contradiction is a title that puts a delay in one place, while the breakdown on its page has most of it in another.
type Contradiction struct {
	Incident string `json:"incident"`
	// At is the round that gave the incident this title.
	At    time.Time `json:"at"`
	Title string    `json:"title"`
	// Breakdown says what the page shows instead.
	Breakdown string `json:"breakdown"`
}

// isAboutDelay reports whether the title of a finding says where time is lost, which is all that a breakdown can contradict.
func isAboutDelay(f *findings.Finding) bool {
	return f.Kind == findings.Slow || f.Kind == findings.Creep
}

// spent is a way in which a service spends time.
type spent string

const (
	working  spent = "the own work"
	inPool   spent = "the wait for the pool"
	onTheWay spent = "the way of the calls"
	calling  spent = "the calls"
)

// place is where the own time of a call path is spent. callee is a service, or the hosts if the breakdown names them.
type place struct {
	spent
	service, callee string
}

func (p place) String() string {
	return strings.TrimSuffix(fmt.Sprintf("%s of %s to %s", p.spent, p.service, p.callee), " to ")
}

// isNamedBy reports whether a reader of a finding's title expects time to be lost in a place.
func (p place) isNamedBy(f *findings.Finding) bool {
	blamed := cmp.Or(f.Dependency, f.Service)
	// A sidecar reports as SERVICE.NAMESPACE.
	is := func(service, name string) bool { return service == name || strings.HasPrefix(service, name+".") }
	switch {
	case f.Place != nil: // a node or a zone may delay anything that its services do, and a breakdown has neither
		return slices.ContainsFunc(f.Place.Services, func(s findings.Sufferer) bool { return is(p.service, s.Name) })
	case p.spent == inPool:
		return f.Pool && is(p.service, f.Service)
	case f.Pool && f.Dependency == "":
		return false
	case p.spent == working:
		return is(p.service, blamed) && f.Wait == nil
	case p.spent == onTheWay: // a service that is short of CPU is late to send calls, and to accept them
		return is(p.callee, blamed) || is(p.service, blamed)
	}
	calls := is(p.service, f.Service) || slices.Contains(f.Suffering, p.service)
	// A dependency on the caller's host is named after its system.
	mayBeBlamed := p.callee == "" || strings.Contains(p.callee, ":") || strings.Contains(p.callee, cmp.Or(f.Dependency, f.Peer))
	return calls && mayBeBlamed && (f.Dependency != "" || f.Kind == findings.Calls || f.Origin == "")
}

// addedByPlace returns the seconds that each place has added to a request.
func (pg *page) addedByPlace() map[place]float64 {
	nodes := pg.breakdown.Nodes
	callees := make([]string, len(nodes))
	for _, n := range slices.Backward(nodes) { // children first, so that a callee shows through proxies and nested clients
		switch {
		case n.Parent < 0:
		case n.Kind == "server":
			callees[n.Parent] = cmp.Or(callees[n.ID], n.Service)
		case nodes[n.Parent].Kind == "client":
			callees[n.Parent] = cmp.Or(callees[n.Parent], callees[n.ID])
		case n.Kind == "" && n.Service != nodes[n.Parent].Service && nodes[n.Parent].Parent >= 0:
			callees[n.Parent] = n.Service
		}
	}
	added := map[place]float64{}
	for _, n := range nodes {
		p := place{spent: working, service: n.Service}
		switch {
		case n.IsStage && pg.stages[operation{n.Service, n.Operation}] == derived.PoolWait:
			p.spent = inPool
		case callees[n.ID] != "":
			p = place{onTheWay, n.Service, callees[n.ID]}
		case n.IsStage || n.Kind == "client" || n.Kind == "producer":
			p = place{calling, n.Service, strings.Join(n.Peers, ", ")}
		}
		added[p] += cmp.Or(n.Selection, &breakdown.Figures{}).Critical - cmp.Or(n.Baseline, &breakdown.Figures{}).Critical
	}
	return added
}

// contradiction describes how a page contradicts the title of a finding, or returns "". The requests may also suffer
// from other incidents of the same time, so the places that those name are left out.
func (pg *page) contradiction(f *findings.Finding, others []*findings.Finding) string {
	before := pg.breakdown.Baseline
	if before.Requests == 0 || pg.breakdown.Selection.Requests == 0 { // the page shows no breakdown
		return ""
	}
	least := max(minAdded, minAddedShare*before.Duration)
	added := pg.addedByPlace()
	var named, all, most float64
	var worst place
	for _, p := range slices.SortedFunc(maps.Keys(added), func(a, b place) int { return cmp.Compare(a.String(), b.String()) }) {
		switch {
		case p.isNamedBy(f):
			named += added[p]
		case slices.ContainsFunc(others, p.isNamedBy):
			continue
		case added[p] > most:
			worst = p
			most = added[p]
		}
		all += max(added[p], 0)
	}
	switch {
	case named <= -least:
		return fmt.Sprintf("what it names takes %.0f ms less than before", -1e3*named)
	case most >= least && most > all/2:
		return fmt.Sprintf("%s adds %.0f ms to a request, and what it names %.0f ms", worst, 1e3*most, 1e3*named)
	}
	return ""
}

// checkTitles records the first contradiction in the pages of each incident, and fails a test for it.
func (r *Report) checkTitles(t testing.TB) {
	for _, pg := range r.pages {
		var others []*findings.Finding
		for _, in := range r.Incidents {
			f := in.Finding
			overlaps := f.Since < pg.breakdown.Selection.End && cmp.Or(f.Until, in.Seen) > pg.breakdown.Selection.Start
			if in.ID != pg.ID && overlaps && f.Environment == pg.Finding.Environment {
				others = append(others, f)
			}
		}
		shown := pg.contradiction(pg.Finding, others)
		if shown != "" && !slices.ContainsFunc(r.Contradictions, func(c Contradiction) bool { return c.Incident == pg.ID }) {
			t.Errorf("the title %q contradicts its breakdown: %s", pg.Finding.Title, shown)
			r.Contradictions = append(r.Contradictions, Contradiction{Incident: pg.ID, At: timeOf(pg.Seen), Title: pg.Finding.Title, Breakdown: shown})
		}
	}
}
