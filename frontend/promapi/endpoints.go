package promapi

import (
	"context"
	"net/http"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/promql"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/jsonenc"
	"github.com/clewtrace/clew/internal/bom"
	"github.com/clewtrace/clew/internal/engine/promeval"
)

func (a *api) query(ctx context.Context, r *request) (*answer, error) {
	at, err := timeParam(r.params, "time", r.now)
	if err != nil {
		return nil, err
	}
	return evaluate(r, func(text string) (*promeval.Result, error) { return a.engine.Instant(ctx, r.tenant, text, at) })
}

// maxPoints is how many steps Prometheus allows.
const maxPoints = 11_000

func (a *api) queryRange(ctx context.Context, r *request) (*answer, error) {
	start, err := timeParam(r.params, "start", time.Time{})
	if err != nil {
		return nil, err
	}
	end, err := timeParam(r.params, "end", time.Time{})
	if err != nil {
		return nil, err
	}
	step, err := durationParam(r.params, "step")
	switch {
	case err != nil:
		return nil, err
	case end.Before(start):
		return nil, frontend.BadParam("end", "is before the start")
	case step == 0:
		return nil, frontend.BadParam("step", "want 1ms or more")
	case end.Sub(start)/step > maxPoints:
		return nil, frontend.BadParam("step", "%s makes more than %d points: take a longer one", step, maxPoints)
	}
	return evaluate(r, func(text string) (*promeval.Result, error) {
		return a.engine.Range(ctx, r.tenant, text, start, end, step)
	})
}

func evaluate(r *request, run func(text string) (*promeval.Result, error)) (*answer, error) {
	limit, err := limitParam(r.params)
	if err != nil {
		return nil, err
	}
	res, err := run(queryParam(r))
	if err != nil {
		return nil, err
	}
	switch v := res.Value.(type) {
	case promql.Vector:
		res.Value = promql.Vector(truncate(v, limit, &res.Notes))
	case promql.Matrix:
		res.Value = promql.Matrix(truncate(v, limit, &res.Notes))
	}
	return &answer{res.Notes, func(e *jsonenc.Encoder) { writeValue(e, res.Value) }}, nil
}

// queryParam returns the query without a leading byte order mark.
func queryParam(r *request) string { return bom.Decode(r.params.Get("query")) }

// WarningTruncated is all that Prometheus's API says about the results that the parameter limit has left out.
const WarningTruncated = "results truncated due to limit"

// truncate keeps at most limit results. If it drops any, it adds the same warning as Prometheus.
func truncate[T any](list []T, limit int, n *promeval.Notes) []T {
	if limit == 0 || len(list) <= limit {
		return list
	}
	n.Warnings = append(n.Warnings, WarningTruncated)
	return list[:limit]
}

// listOf returns a response whose data is a list.
func listOf[T any](list []T, limit int, n promeval.Notes, write func(*jsonenc.Encoder, T)) *answer {
	list = truncate(list, limit, &n)
	return &answer{n, func(e *jsonenc.Encoder) { writeList(e, list, write) }}
}

func (a *api) series(ctx context.Context, r *request) (*answer, error) {
	l, limit, err := listingParams(r.params)
	if err != nil {
		return nil, err
	}
	if len(l.Match) == 0 {
		return nil, frontend.BadParam("match[]", "is required")
	}
	list, notes, err := a.engine.Series(ctx, r.tenant, l)
	return listOf(list, limit, notes, writeLabels), err
}

func (a *api) labelNames(ctx context.Context, r *request) (*answer, error) {
	l, limit, err := listingParams(r.params)
	if err != nil {
		return nil, err
	}
	list, notes, err := a.engine.LabelNames(ctx, r.tenant, l)
	return listOf(list, limit, notes, (*jsonenc.Encoder).Str), err
}

func (a *api) labelValues(ctx context.Context, r *request) (*answer, error) {
	l, limit, err := listingParams(r.params)
	if err != nil {
		return nil, err
	}
	name := r.label
	if strings.HasPrefix(name, "U__") { // clients escape names with special characters this way
		name = model.UnescapeName(name, model.ValueEncodingEscaping)
	}
	list, notes, err := a.engine.LabelValues(ctx, r.tenant, name, l)
	return listOf(list, limit, notes, (*jsonenc.Encoder).Str), err
}

func (a *api) metadata(ctx context.Context, r *request) (*answer, error) {
	families := slices.Concat(promeval.Families(&a.limits.Of(r.tenant).Metrics), a.engine.EventFamilies(), a.engine.ModelFamilies(ctx, r.tenant, r.now))
	limit := len(families)
	if s := r.params.Get("limit"); s != "" { // as in Prometheus, a negative limit means unlimited here
		var err error
		if limit, err = strconv.Atoi(s); err != nil {
			return nil, frontend.BadParam("limit", "%.40q: want a number", s)
		}
	}
	return &answer{data: func(e *jsonenc.Encoder) {
		e.Object()
		for _, f := range families {
			if only := r.params.Get("metric"); limit != 0 && (only == "" || only == f.Name) {
				limit--
				e.Name(f.Name)
				e.Array()
				writeTexts(e, "type", f.Type, "help", f.Help, "unit", f.Unit)
				e.EndArray()
			}
		}
		e.EndObject()
	}}, nil
}

// noneOf returns an endpoint that responds with an empty list under the given name.
func noneOf(name string) endpoint {
	return func(context.Context, *request) (*answer, error) {
		return &answer{data: func(e *jsonenc.Encoder) { e.Raw([]byte(`{"` + name + `":[]}`)) }}, nil
	}
}

// prometheusVersion is the version of the PromQL engine. Clients use it to choose which APIs to call.
const prometheusVersion = "3.17.0"

// buildInfo omits the features field, which would make Grafana mistake Clew for Mimir.
func (a *api) buildInfo(w http.ResponseWriter, _ *http.Request) {
	version := prometheusVersion + "+clew"
	if own := strings.Map(inVersion, a.fe.Version()); own != "" {
		version += "-" + own
	}
	revision, date := a.fe.Revision()
	(&answer{data: func(e *jsonenc.Encoder) {
		writeTexts(e, "version", version, "revision", revision, "branch", "", "buildUser", "", "buildDate", date, "goVersion", runtime.Version())
	}}).write(w)
}

// inVersion replaces a character that is not allowed in semantic version build metadata with a dash.
func inVersion(r rune) rune {
	if r >= '0' && r <= '9' || r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r == '.' {
		return r
	}
	return '-'
}
