package clewapi

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/releasecheck"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	maxMarks, markPoints       = 500, 360
	maxVersions, versionPoints = 20, 60
	maxVersionEnvironments     = 10
	maxCheckedVersions         = 10
)

type deploymentsAnswer struct {
	answer
	counted
	// Marks has the newest maxMarks, the oldest first. Omitted counts the others.
	Marks   []servicemap.Mark `json:"deployments"`
	Omitted int               `json:"omitted,omitempty"`
}

// deployments returns the versions that appeared, in all services or in one. It reads the spans of blocks
// without summaries, so it may cover only the newest part of the range.
func (a *api) deployments(r *http.Request, t tenant.ID) (answerer, error) {
	return a.farthest(r, t, a.newestDeployments)
}

func (a *api) newestDeployments(r *http.Request, t tenant.ID, most time.Duration) (answerer, error) {
	v := r.URL.Query()
	start, end, shortened, err := a.newestRange(v, most)
	if err != nil {
		return nil, err
	}
	reader := servicemap.MarkReader{Source: a.q, Tenant: t, Rules: a.fe.Traffic(t), MaxRange: most}
	w := reader.Window(start, end, a.now(), markPoints)
	out := &deploymentsAnswer{counted: countedOf(w, shortened)}
	reader.OnRead = out.addCompleteness
	marks, err := reader.Read(r.Context(), w, v["service"], byEnvironment(r.Context()))
	if err != nil {
		return nil, err
	}
	out.Omitted = max(len(marks)-maxMarks, 0)
	out.Marks = marks[out.Omitted:]
	return out, nil
}

// byEnvironment returns the fields that keep environments apart. A request that selects one needs none.
func byEnvironment(ctx context.Context) rollups.Fields {
	if _, selected := frontend.EnvironmentOf(ctx); selected {
		return 0
	}
	return rollups.ByEnvironment
}

type versionsAnswer struct {
	answer
	counted
	estimate
	// Versions has up to maxVersions in each of the maxVersionEnvironments busiest environments. Omitted counts the
	// others.
	Versions []checkedVersion `json:"versions"`
	Omitted  int              `json:"omitted,omitempty"`
}

type checkedVersion struct {
	servicemap.Version
	// Check is the answer of the release check with `past`, at the end of the range. Only the 10 newest versions with a
	// name and a baseline have one.
	Check *releasecheck.Answer `json:"check,omitempty"`
}

// versions returns metrics for each version of a service in each environment, and its release check.
func (a *api) versions(r *http.Request, t tenant.ID) (answerer, error) {
	v := r.URL.Query()
	if !v.Has("service") {
		return nil, frontend.BadParam("service", "is required")
	}
	checks, err := frontend.BoolParam(v, "check")
	if err != nil {
		return nil, err
	}
	out, err := a.farthest(r, t, a.newestVersions)
	if err == nil && (checks || v.Get("check") == "") {
		a.checkVersions(r, t, out.(*versionsAnswer))
	}
	return out, err
}

func (a *api) newestVersions(r *http.Request, t tenant.ID, most time.Duration) (answerer, error) {
	v := r.URL.Query()
	w, shortened, err := a.window(v, t, most)
	if err != nil {
		return nil, err
	}
	w = w.Divided(versionPoints)
	requests := w.Requests(traffic.Request(rollups.Request{Percentiles: true,
		Services: []string{v.Get("service")}, Attributes: []storage.Field{servicemap.VersionField}}))
	if most > 0 && w.Length() > most { // only by rounding, but a querier would refuse it
		older, newer := requests[0], *requests[0]
		newer.From += rollups.Minute(uint32(newer.To-newer.From) / newer.Step / 2 * newer.Step)
		older.To = newer.From
		requests = append(requests, &newer)
	}
	out, versions := &versionsAnswer{counted: countedOf(w, shortened)}, servicemap.Versions{}
	reader := a.readRoles(t, w, &out.answer)
	profile, err := profileOf(r.Context(), reader, t, serviceOf(v), true)
	if err != nil {
		return nil, err
	}
	for _, req := range requests {
		req.By = traffic.ByOperation | traffic.ByReason | byEnvironment(r.Context())
	}
	err = readPoints(r.Context(), reader, t, requests, 1, &out.answer, func(got []rollups.Series) { versions.Add(ofOneService(profile.Service, got)) })
	if err != nil {
		return nil, err
	}
	// The samples only order the versions, so neither their errors nor their readers' caveats concern the answer.
	_ = versions.FindAges(r.Context(), w.From, func(ctx context.Context, from, to rollups.Minute) ([]rollups.Series, error) {
		sample := servicemap.Window{From: from, To: to, Step: 1}.Newest(cmp.Or(most, plan.UsualRange))
		got, err := readTotals(ctx, reader.Fork(a.q), t, sample, *requests[0], &answer{})
		return ofOneService(profile.Service, got), err
	})
	list, omitted := versions.List(profile, w, maxVersionEnvironments, maxVersions)
	out.Omitted = omitted
	out.EstimatedFrom = servicemap.EstimatedFrom(list, func(v *servicemap.Version) *servicemap.Figures { return &v.Figures })
	out.Versions = make([]checkedVersion, len(list))
	for i := range list {
		restrictQuery(r.Context(), &list[i].Query)
		out.Versions[i].Version = list[i]
	}
	return out, nil
}

// checkVersions adds the release checks of the newest versions. They share half of the time that the request has left.
func (a *api) checkVersions(r *http.Request, t tenant.ID, out *versionsAnswer) {
	var due []*checkedVersion
	for i, v := range slices.Backward(out.Versions) {
		if v.Name != "" && v.Against != nil {
			due = append(due, &out.Versions[i])
		}
	}
	slices.SortStableFunc(due, func(a, b *checkedVersion) int { return cmp.Compare(b.First, a.First) })
	if len(due) > maxCheckedVersions {
		due = due[:maxCheckedVersions]
		out.Lacks.Add(findings.NewLack(findings.LackTruncated, "only the %d newest versions are checked: ask /api/clew/check for the others", len(due)))
	}
	timeout := defaultCheckTimeout
	if deadline, ok := r.Context().Deadline(); ok && len(due) > 0 {
		timeout = min(timeout, (time.Until(deadline) / time.Duration(2*len(due))).Round(time.Millisecond))
	}
	asked := r.URL.Query()
	params := url.Values{"service": asked["service"], "end": asked["end"], "past": {"true"}}
	if asked.Has(namespaceParam) {
		params[namespaceParam] = asked[namespaceParam]
	}
	isMixed := slices.ContainsFunc(out.Versions, func(v checkedVersion) bool { return v.Environment != out.Versions[0].Environment })
	for _, v := range due {
		params.Set("version", v.Name)
		params.Del("start")
		first := time.UnixMilli(v.First)
		if time.UnixMilli(out.End).Sub(first) > baselineRange {
			params.Set("start", first.Add(-checkRange).UTC().Format(time.RFC3339))
		}
		req, err := a.checkRequest(params, t)
		if err != nil {
			v.Check = releasecheck.NoVerdict("The version cannot be checked: " + err.Error())
			continue
		}
		req.Earliest = first.Add(-baselineRange) // the service may have had no calls for a night before the version
		req = newestOf(req, req.MaxRange)
		if isMixed {
			req.Environment = &v.Environment
		}
		v.Check = a.runCheck(r, t, req, timeout)
		out.completeness.Gets += v.Check.Completeness.Gets
		out.completeness.Bytes += v.Check.Completeness.Bytes
		if v.Check.TimedOut || !v.Check.Completeness.Complete() { // a querier gives up on sources shortly before the timeout
			out.Lacks.Add(findings.NewLack(findings.LackCheckFailed, "a release check has not finished: ask again"))
		}
		if v.Check.Baseline != nil {
			v.SetComparison(v.Check.Baseline.Name, v.Check.Differences())
		}
	}
}
