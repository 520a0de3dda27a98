package servicemap

import (
	"math"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// Apart counts the probes or the waits of the current period.
type Apart struct {
	Calls  uint64 `json:"calls"`
	Errors uint64 `json:"errors"`
}

// aside holds the probes and the waits of a service, or the waits among the calls of an edge. It has no durations.
type aside struct {
	probes, waits counts
	// hasProbes is set if the current period has any, or has calls that probes make.
	hasProbes bool
}

// add adds a series if it has one of those roles. The current period begins at minute now.
func (a *aside) add(s *rollups.Series, now rollups.Minute) {
	var to *counts
	isProbe := s.Role == derived.RoleProbe
	a.hasProbes = a.hasProbes || isProbe && s.Points[len(s.Points)-1].Minute >= now
	switch {
	case s.Role == derived.RoleWait:
		to = &a.waits
	case isProbe && !traffic.IsOutgoing(&s.Key):
		to = &a.probes
	default:
		return
	}
	for i := range s.Points {
		to.at(s.Points[i].Minute, now).AddPoint(&s.Points[i])
	}
}

// at returns the total of the period that has a minute. The current one begins at minute now.
func (c *counts) at(minute, now rollups.Minute) *total {
	if minute < now {
		return &c[1]
	}
	return &c[0]
}

// addAside adds probes and waits. A worker whose waits fail gets no work, so those count for its state.
func (h *Health) addAside(a *aside) {
	h.Probes = apartOf(&a.probes[0])
	h.Waits = apartOf(&a.waits[0])
	if failing(&a.waits[0], &a.waits[1]) {
		h.setFailing()
	}
}

func apartOf(t *total) *Apart {
	if t.Calls == 0 {
		return nil
	}
	return &Apart{whole(t.Calls), whole(t.Errors)}
}

// judgeByRole removes from the row of an operation the trouble and the change that its role makes harmless.
func (r *Row) judgeByRole(c *counts) {
	switch r.Role {
	case derived.RoleProbe, derived.RoleRepeat:
		r.Trouble = nil
		r.Change = nil
	case derived.RoleWait:
		r.Trouble = slices.DeleteFunc(r.Trouble, func(trouble string) bool { return trouble != Failing })
		untimed := counts{{Sample: c[0].Sample}, {Sample: c[1].Sample}}
		r.Change = changeOf(&untimed, &r.Health)
	case derived.RoleRequest, derived.RoleNone:
	}
}

// latencyOf returns the durations that some calls of an edge add to its figures.
func latencyOf(edge *rollups.Key, durations *rollups.Histogram) *rollups.Histogram {
	if edge.Role == derived.RoleWait {
		return &rollups.Histogram{}
	}
	return durations
}

// proxyLayers sums the current SERVER spans of a service: those of each product of proxies by its facts, and those of the
// application under no fact.
type proxyLayers map[derived.Facts]*layer

type layer struct{ spans, seconds float64 }

// bypassShare is the share of an application's requests that may bypass a proxy. Beyond it, the difference of their
// mean durations says more about those requests than about the proxy.
const bypassShare = 0.02

// add adds a series that is grouped by traffic.ByReason.
func (all proxyLayers) add(s *rollups.Series, now rollups.Minute) {
	class := traffic.ClassOf(&s.Key)
	isPassedOn := class == derived.ClassProxy && s.Role == derived.RoleRepeat
	isServed := class == derived.ClassCall || class == derived.ClassGraphQLHTTP || class == derived.ClassFramework && s.Role == derived.RoleRequest
	if !isPassedOn && !isServed {
		return
	}
	sum := entry(all, s.Facts&(derived.Proxy|derived.ProxyProduct))
	for i := range s.Points {
		if p := &s.Points[i]; p.Minute >= now {
			sum.spans += p.Calls
			sum.seconds += p.Durations.Seconds()
		}
	}
}

// added returns the mean seconds by which the outermost proxy outlasts the application, or 0 if that is not known.
func (all proxyLayers) added() (seconds float64) {
	own := entry(all, 0)
	for _, proxy := range all {
		if math.Abs(proxy.spans-own.spans) < bypassShare*own.spans {
			seconds = max(seconds, proxy.seconds/proxy.spans-own.seconds/own.spans)
		}
	}
	return rounded(seconds)
}
