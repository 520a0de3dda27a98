package clewapi

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// teamParam selects the services of some namespaces.
	teamParam = "namespaces"
	// silenceRecall is for how long a silent service keeps its namespaces, however short the time range is.
	silenceRecall = 24 * time.Hour
	maxNamespaces = 1000
)

var directories = cache.Kind[*servicemap.Directory]{Name: "namespaces", Size: (*servicemap.Directory).Bytes}

// directoryKey has the current minute, because new spans may have other namespaces.
type directoryKey struct {
	from, to, now rollups.Minute
	environment   string
	selected      bool
}

type namespacesAnswer struct {
	answer
	// Namespaces has up to maxNamespaces, sorted. Those of a service are its values of k8s.namespace.name, or else of
	// service.namespace, or else those of its sidecars.
	Namespaces []string `json:"namespaces"`
	// HiddenServices has the services that the parameter namespaces leaves out.
	HiddenServices []string `json:"hiddenServices,omitempty"`
}

// namespaces lists what teamParam can select. It uses no cached directory, which may have the names of deleted spans.
func (a *api) namespaces(r *http.Request, t tenant.ID) (answerer, error) {
	v := r.URL.Query()
	req, err := a.directoryRequest(r.Context(), t, v)
	if err != nil {
		return nil, err
	}
	if req.Recent, err = frontend.BoolParam(v, "recent"); err != nil {
		return nil, err
	}
	d, completeness, err := servicemap.ReadDirectory(r.Context(), a.q, t, req)
	out := &namespacesAnswer{Namespaces: d.Namespaces()}
	if err := out.unlessRefused(err, "some namespaces may be missing"); err != nil {
		return nil, err
	}
	out.addCompleteness(&completeness)
	if len(out.Namespaces) > maxNamespaces {
		out.Namespaces = out.Namespaces[:maxNamespaces]
		out.addTruncation("there are more namespaces")
	}
	if list := strings.TrimSpace(v.Get(teamParam)); list != "" {
		_, out.HiddenServices = d.Team(list).Names()
	}
	return out, nil
}

// directoryRequest covers the previous period too, because pages list the services that had spans only then.
func (a *api) directoryRequest(ctx context.Context, t tenant.ID, v url.Values) (servicemap.DirectoryRequest, error) {
	longest := a.fe.MaxRollupRange(t)
	w, _, err := a.window(v, t, longest)
	if err != nil {
		return servicemap.DirectoryRequest{}, err
	}
	req := servicemap.DirectoryRequest{From: w.Before().From, To: w.To, Longest: rollups.Minute(longest / time.Minute), Rules: a.fe.Traffic(t)}
	if !frontend.Restricted(ctx) { // for whom all spans are scanned
		req.From = min(req.From, rollups.Of(w.To.Time().Add(-min(silenceRecall, cmp.Or(longest, silenceRecall)))))
	}
	return req, nil
}

// teamOf returns the team that a request selects. Without one it returns nil, and reads nothing. It waits for
// namespacesWait at most.
func (a *api) teamOf(ctx context.Context, t tenant.ID, v url.Values, out *answer) (*servicemap.Team, error) {
	list := strings.TrimSpace(v.Get(teamParam))
	if list == "" {
		return nil, nil
	}
	req, err := a.directoryRequest(ctx, t, v)
	if err != nil {
		return nil, err
	}
	inputs := directoryKey{from: req.From, to: req.To, now: rollups.Of(a.now())}
	inputs.environment, inputs.selected = frontend.EnvironmentOf(ctx)
	known := a.joined
	if frontend.Restricted(ctx) { // each of them sees other attributes
		known = nil
	}
	key := cache.Key{Tenant: t, Inputs: cache.DigestOf(inputs)}
	if d, ok := directories.Get(known, key); ok {
		return d.Team(list), nil
	}
	ctx, cancel := context.WithTimeout(ctx, namespacesWait)
	defer cancel()
	d, _, _ := servicemap.ReadDirectory(ctx, a.q, t, req) // the answer is of use without it
	if d.Partial {
		out.Lacks.Add(findings.NewLack(findings.LackDetails, "not all namespaces could be read, so services of other namespaces may be included"))
	} else {
		directories.Put(known, key, d)
	}
	return d.Team(list), nil
}
