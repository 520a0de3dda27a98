package clewapi

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// earlierAnswer describes the earlier period. It has the step of the charts of the time range, and leaves out the time
// that is still to come in that range.
type earlierAnswer struct {
	answer
	counted
	servicemap.Comparison
}

// earlier compares the calls of a service, an operation or a dependency with those of the same hours some time ago. It
// is a route of its own, so that only a page that compares reads those hours.
func (a *api) earlier(r *http.Request, t tenant.ID) (answerer, error) {
	ctx, v := r.Context(), r.URL.Query()
	s, err := comparedSubject(v)
	if err != nil {
		return nil, err
	}
	ago, err := frontend.DurationParam(v, "ago")
	if err != nil {
		return nil, err
	}
	if ago == 0 || ago%time.Minute != 0 {
		return nil, frontend.BadParam("ago", "%.40q: want whole minutes, such as 1d or 7d", v.Get("ago"))
	}
	w, shortened, err := a.window(v, t, a.fe.MaxRollupRange(t))
	if err != nil {
		return nil, err
	}
	if ago > w.From.Time().Sub(time.Unix(0, 0)) {
		return nil, frontend.BadParam("ago", "%.40q reaches back before 1970", v.Get("ago"))
	}
	w = w.Divided(operationPoints)
	before := w.Earlier(ago)
	out := &earlierAnswer{counted: countedOf(before, shortened)}
	then, err := a.readPeriod(ctx, t, v, s, before, &out.answer)
	if err != nil {
		return nil, err
	}
	if out.reader != nil && out.reader.Caveat() != "" { // the next reader takes its place
		out.Lacks.Add(findings.Lack{Kind: findings.LackRoles, Text: out.reader.Caveat()})
	}
	now, err := a.readPeriod(ctx, t, v, s, w, &out.answer)
	if err != nil {
		return nil, err
	}
	out.Coverage = servicemap.CoverageUnread
	if out.completeness.Complete() {
		out.Comparison = servicemap.Compare(now, then, rollups.Of(a.fe.KeptSince(t, a.now())))
	}
	return out, nil
}

// comparedSubject reads the role, the kind and the dependency of a subject.
func comparedSubject(v url.Values) (s subject, err error) {
	if s.role, err = roleParam(v); err != nil {
		return s, err
	}
	if err := s.readOperation(v); err != nil {
		return s, err
	}
	if s.dependency, err = dependencyParam(v); err != nil {
		return s, err
	}
	if (s.dependency.Name == "") == (v.Get("service") == "") {
		return s, frontend.BadParam("service", "give either service or dependency")
	}
	return s, nil
}

// readPeriod counts the calls of a subject as its page does for that window.
func (a *api) readPeriod(ctx context.Context, t tenant.ID, v url.Values, s subject, w servicemap.Window, out *answer) (_ *servicemap.Period, err error) {
	period := servicemap.NewPeriod(w)
	if w.From == w.To {
		return period, nil
	}
	reader := a.readRoles(t, w, out)
	if s.dependency.Name != "" {
		req := callsTo(s.dependency)
		req.By |= traffic.ByReason // for the outcomes in its figures
		return period, readPoints(ctx, reader, t, w.Requests(req), 1, out, func(got []rollups.Series) {
			for i := range got {
				if got[i].Server == s.dependency && !isProbe(got[i]) {
					period.AddEdge(&got[i])
				}
			}
		})
	}
	if s.service, err = profileOf(ctx, reader, t, serviceOf(v), true); err != nil {
		return nil, err
	}
	req := traffic.Request(rollups.Request{By: traffic.ByOperation | traffic.ByReason, Services: []string{v.Get("service")}, Percentiles: true})
	return period, readPoints(ctx, reader, t, w.Requests(req), 1, out, func(got []rollups.Series) {
		named, isWhole := s.named(v, got)
		if !isWhole {
			out.addTruncation(lacksFolded)
		}
		for _, series := range named {
			if series.Role == cmp.Or(s.role, derived.RoleRequest) {
				period.AddSpans(&series)
			}
		}
	})
}
