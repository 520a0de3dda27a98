package tempoapi

import (
	"bytes"
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/tempopb"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

const (
	typeJSON  = "application/json"
	typeProto = "application/protobuf"
)

func wantsProto(r *http.Request) bool { return strings.Contains(r.Header.Get("Accept"), typeProto) }

// parameters parses the query string of a request.
func parameters(r *http.Request) (url.Values, error) {
	v, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, &frontend.Error{Code: http.StatusBadRequest, Msg: "parameters: " + err.Error()}
	}
	return v, nil
}

// These headers are set on TraceQL responses without being requested. The JSON body has the same
// information only on request.
const (
	coverageHeader = "Clew-Coverage"
	nextHeader     = "Clew-Next"
)

// selectEnvironment adds sidecars only on request. TraceQL counts spans, so theirs would double a service's calls.
func (a *api) selectEnvironment(r *http.Request, v url.Values) (context.Context, error) {
	withSidecars, err := frontend.BoolParam(v, "sidecars")
	if err != nil {
		return nil, err
	}
	ctx, err := frontend.SelectEnvironment(r.Context(), v)
	if err != nil || !withSidecars {
		return ctx, err
	}
	return a.fe.WithSidecars(ctx, a.ql, frontend.TenantOf(r), v, a.now()), nil
}

// answer returns the HTTP handler of an endpoint.
func (a *api) answer(ask endpoint) frontend.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		v, err := parameters(r)
		if err != nil {
			return err
		}
		if path := r.PathValue("tag"); path != "" {
			tag, ok := strings.CutSuffix(path, "/values")
			if !ok {
				http.NotFound(w, r)
				return nil
			}
			v.Set("tagName", tag)
		}
		ctx := r.Context()
		if r.URL.Path != "/api/search" || !paramsAreTags(v) {
			ctx, err = a.selectEnvironment(r, v)
			if err != nil {
				return err
			}
		}
		got, err := a.run(ctx, ask, frontend.TenantOf(r), v, nil)
		var wire []byte
		if err == nil && wantsProto(r) {
			wire = tempopb.Marshal(got)
			err = memory.Of(r.Context()).Keep(int64(cap(wire)))
		}
		if err != nil {
			return err
		}
		h := w.Header()
		frontend.SetCompleteness(h, &got.completeness.Completeness)
		h.Set(coverageHeader, coverageJSON(got.completeness))
		if got.next != "" {
			h.Set(nextHeader, got.next)
		}
		h.Set("Vary", "Accept")
		if wantsProto(r) {
			h.Set("Content-Type", typeProto)
			w.Write(wire)
			return nil
		}
		if values, ok := got.Answer.(tempopb.TagValuesV2); ok && wantsLLM(r) {
			h.Set("Content-Type", typeLLM+"+json")
			values.WriteLLM(w)
			return nil
		}
		h.Set("Content-Type", typeJSON)
		switch got.Answer.(type) {
		case tempopb.TagNames, tempopb.TagNamesV2, tempopb.TagValues, tempopb.TagValuesV2:
			if show, _ := frontend.BoolParam(v, "completeness"); show { // these routes have always ignored other values
				got.Answer = tempopb.WithCoverage(got.Answer, got.completeness)
			}
		}
		tempopb.WriteJSON(w, got)
		return nil
	}
}

// coverageJSON encodes a Completeness for a header: as ASCII-only JSON, with at most five failed sources.
func coverageJSON(c *traceql.Completeness) string {
	const sources, text = 5, 200
	short := tempopb.NewCoverage(c)
	short.Failed = nil
	for _, f := range c.Failed[:min(len(c.Failed), sources)] {
		short.Failed = append(short.Failed, storage.FailedSource{Name: f.Name, Kind: f.Kind, Reason: f.Reason[:min(len(f.Reason), text)]})
	}
	var b bytes.Buffer
	tempopb.WriteJSON(&b, short)
	return strings.Map(func(r rune) rune {
		if r > '~' {
			return '?'
		}
		return r
	}, b.String())
}
