package clewapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/releasecheck"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// Without a start, a check looks for the version in checkRange, and for its baseline in up to baselineRange.
	checkRange, baselineRange = 2 * time.Hour, 24 * time.Hour
	defaultWarmUp, maxWarmUp  = time.Minute, time.Hour
	// defaultCheckTimeout is below the 10 seconds after which Argo Rollouts and Flagger give up.
	defaultCheckTimeout = 8 * time.Second
	maxWebhookBytes     = 64 << 10
	maxCheckName        = 1024

	k8sNamespaceParam = "k8sNamespace"
	hookParam         = "hook"
)

type checkAnswer struct {
	answer
	*releasecheck.Answer
}

// check says whether a version is worse than its baseline. Only a wrong request is an error: Argo Rollouts counts
// other statuses than 2xx as errors of measurement, and aborts a rollout after a few.
func (a *api) check(r *http.Request, t tenant.ID) (answerer, error) {
	v := r.URL.Query()
	req, err := a.checkRequest(v, t)
	if err != nil {
		return nil, err
	}
	timeout, err := frontend.DurationParam(v, "timeout")
	if err != nil {
		return nil, err
	}
	found := a.runCheck(r, t, req, cmp.Or(timeout, defaultCheckTimeout))
	out := &checkAnswer{Answer: found}
	out.addCompleteness(&found.Completeness)
	return out, nil
}

// runCheck turns an error into the verdict unknown. The environment of r, if any, replaces that of req.
func (a *api) runCheck(r *http.Request, t tenant.ID, req releasecheck.Request, timeout time.Duration) *releasecheck.Answer {
	if name, selected := frontend.EnvironmentOf(r.Context()); selected {
		req.Environment = &name
	}
	ctx, cancel := context.WithTimeout(frontend.AllEnvironments(r.Context()), timeout)
	defer cancel()
	found, err := a.checkNewest(ctx, t, req)
	switch {
	case err != nil && ctx.Err() != nil && r.Context().Err() == nil:
		found = releasecheck.NoVerdict("The check took longer than " + timeout.String() + ". Ask again, or raise timeout.")
	case err != nil:
		_, msg := a.fe.Status(r, err)
		found = releasecheck.NoVerdict("The spans could not be read: " + msg)
		found.TimedOut = errors.Is(err, context.DeadlineExceeded)
	}
	found.TimedOut = found.TimedOut || err != nil && ctx.Err() != nil
	return found
}

// checkNewest looks beyond the newest day of a range only for a version or a baseline that it has not found there.
func (a *api) checkNewest(ctx context.Context, t tenant.ID, whole releasecheck.Request) (*releasecheck.Answer, error) {
	lacksSide := func(found *releasecheck.Answer) bool { return found.Baseline == nil }
	reach := a.fe.Reach(a.q, t, whole.Earliest, whole.End)
	reach.Patience = 0.9 // without a side there is no verdict to wait with
	return frontend.Extend(ctx, reach, func(ctx context.Context, most time.Duration) (*releasecheck.Answer, *storage.Completeness, error) {
		req := newestOf(whole, most)
		found, err := releasecheck.Check(ctx, a.q, t, req)
		if err != nil {
			return nil, nil, err
		}
		if lacksSide(found) && most > 0 && whole.End.Sub(whole.Earliest) > most {
			found.Reasons = slices.Insert(found.Reasons, 0, releasecheck.Reason{Verdict: releasecheck.Unknown, Of: "data",
				Text: "The check could read only the calls since " + req.Earliest.UTC().Format(time.RFC3339) + ". To check an earlier rollout, set end."})
		}
		return found, &found.Completeness, nil
	}, lacksSide)
}

// newestOf cuts a request to its newest part, if limit is not 0. Rounding to minutes must not take a query beyond it.
func newestOf(req releasecheck.Request, limit time.Duration) releasecheck.Request {
	longest := req.End.Sub(time.Unix(0, 0))
	if limit > 0 {
		longest = min(longest, max(limit-2*time.Minute, time.Second))
	}
	for _, start := range []*time.Time{&req.Start, &req.Earliest} {
		if req.End.Sub(*start) > longest {
			*start = req.End.Add(-longest)
		}
	}
	return req
}

// refuseUnknown returns an error for a parameter that a check does not have. With a misspelt one, it would pass a
// release by another comparison than was meant.
func refuseUnknown(v url.Values) error {
	known := []string{docService.Name, docVersion.Name, docEnvironment.Name}
	for _, p := range docCheck {
		known = append(known, p.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(v)) {
		if name != "tenant" && !slices.Contains(known, name) {
			return frontend.BadParam(fmt.Sprintf("%.80q", name), "is not known: a check has %s", strings.Join(known, ", "))
		}
	}
	return nil
}

func (a *api) checkRequest(v url.Values, t tenant.ID) (req releasecheck.Request, err error) {
	if err := refuseUnknown(v); err != nil {
		return req, err
	}
	for _, name := range []string{"service", "version", "baseline", "by", k8sNamespaceParam} {
		if len(v.Get(name)) > maxCheckName {
			return req, frontend.BadParam(name, "has %d bytes: want %d at most", len(v.Get(name)), maxCheckName)
		}
	}
	get := func(name string) string { return strings.TrimSpace(v.Get(name)) }
	req = releasecheck.Request{
		Service: traffic.Service{Name: get("service"), Namespace: v.Get(namespaceParam), Ambiguous: v.Has(namespaceParam)},
		By:      cmp.Or(get("by"), semconv.ServiceVersion), K8sNamespace: get(k8sNamespaceParam),
		Version: get("version"), Baseline: get("baseline"), Rules: a.fe.Traffic(t), Customers: a.fe.Customers(t),
	}
	req.MaxRange, req.MaxResults = a.fe.SearchLimits(t)
	switch {
	case req.Service.Name == "":
		return req, frontend.BadParam("service", "is required")
	case req.Version == "":
		return req, frontend.BadParam("version", "is required: give the new value of %.80s", req.By)
	case req.Version == req.Baseline:
		return req, frontend.BadParam("baseline", "is the same as version: name another one, or leave it out")
	}
	req.Past, err = frontend.BoolParam(v, "past")
	if err != nil {
		return req, err
	}
	req.WarmUp, err = frontend.DurationParam(v, "warmup")
	switch {
	case err != nil:
		return req, err
	case req.WarmUp > maxWarmUp:
		return req, frontend.BadParam("warmup", "is %s: want an hour at most", req.WarmUp)
	case v.Get("warmup") == "":
		req.WarmUp = defaultWarmUp
	}
	req.Start, req.End, err = a.timeRange(v)
	if err != nil {
		return req, err
	}
	if req.Start.Before(a.now()) && req.End.After(a.now()) { // the version is not silent in the future
		req.End = a.now()
	}
	req.Earliest = req.Start
	if v.Get("start") == "" {
		req.Start, req.Earliest = req.End.Add(-checkRange), req.End.Add(-baselineRange)
	}
	return newestOf(req, req.MaxRange), nil
}

// webhookStatus is all that Flagger reads of an answer. It retries after 429 or 5xx, and then drops the body.
func webhookStatus(a *releasecheck.Answer, isRollback bool) int {
	switch {
	// Flagger calls a rollback hook before a new canary has calls, when those of the previous one are the latest.
	case a.Verdict == releasecheck.Unknown, isRollback && a.Tentative:
		return http.StatusTooEarly
	case isRollback == (a.Verdict == releasecheck.Fail):
		return http.StatusOK
	}
	return http.StatusPreconditionFailed
}

// flaggerWebhook is what Clew reads of Flagger's payload.
type flaggerWebhook struct {
	// Name is the canary's. It is the default of the service, and of the Deployment that has the new version.
	Name string `json:"name,omitempty"`
	// Namespace is the default of `k8sNamespace`.
	Namespace string `json:"namespace,omitempty"`
	// Metadata may have any of the route's parameters.
	Metadata map[string]string `json:"metadata,omitempty"`
}

// checkCanary serves the check to Flagger, and takes parameters from the metadata of its payload too. The tenant is
// not among them: a proxy that separates tenants controls only the header.
func (a *api) checkCanary(r *http.Request, t tenant.ID) (any, error) {
	var canary flaggerWebhook
	err := json.NewDecoder(io.LimitReader(r.Body, maxWebhookBytes)).Decode(&canary)
	if err != nil {
		return nil, frontend.BadParam("body", "want the JSON of a Flagger webhook, with name and metadata, in up to 64 KiB: %v", err)
	}
	v := r.URL.Query()
	for name, value := range canary.Metadata {
		v.Set(name, value)
	}
	if !v.Has("service") {
		v.Set("service", canary.Name)
	}
	if !v.Has(k8sNamespaceParam) {
		v.Set(k8sNamespaceParam, canary.Namespace)
	}
	hook := cmp.Or(v.Get(hookParam), "rollout")
	if hook != "rollout" && hook != "rollback" {
		return nil, frontend.BadParam(hookParam, "is %.40q: want rollout or rollback", hook)
	}
	v.Del(hookParam)
	// The payload has no version, but Flagger keeps the old one in a Deployment of its own.
	if !v.Has("version") && !v.Has("by") {
		v.Set("by", "k8s.deployment.name")
		v.Set("version", canary.Name)
		v.Set("baseline", cmp.Or(v.Get("baseline"), canary.Name+"-primary"))
	}
	r = r.Clone(r.Context())
	r.URL.RawQuery = v.Encode()
	found, err := a.inEnvironment((*api).check)(r, t)
	if out, ok := found.(*checkAnswer); ok {
		out.status = webhookStatus(out.Answer, hook == "rollback")
	}
	return found, err
}
