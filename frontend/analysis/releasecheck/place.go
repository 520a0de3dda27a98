package releasecheck

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/tenant"
)

// An environment was renamed if the calls of a service end there within renameTime of their beginning in another, and
// their rate changes by less than renameFactor.
const (
	renameTime   = rollups.Minute(5)
	renameFactor = 3
)

// namespaceFields name the Kubernetes namespace of a span.
var namespaceFields = []storage.Field{{Of: storage.OfResource, Key: semconv.K8sNamespace}, {Of: storage.OfSpan, Key: derived.MeshNamespaceKey()}}

// place is a rollups.Source of the spans that a check is about. It lies below the traffic.Reader, so that the spans of
// another place never stand for those of this one.
type place struct {
	source rollups.Source
	// k8sNamespace, if not empty, excludes the spans that name another.
	k8sNamespace string
	// selected is Request.Environment.
	selected *string
	// environments has the names that spans give one environment. It is nil unless one is selected or had to be chosen.
	environments []string
	// atProxy is set if only proxies name versions. Their spans are then the requests.
	atProxy  bool
	hasProxy bool
	// revisions has those by which proxies were given each version. See versionsOfRevisions.
	revisions map[string][]string
}

// Rollups narrows only the requests for versions, which are their first attribute. The others would have to read spans for it.
func (p *place) Rollups(ctx context.Context, id tenant.ID, req *rollups.Request) (*rollups.Answer, error) {
	if len(req.Attributes) == 0 {
		return p.survey(ctx, id, *req)
	}
	sent := *req
	if p.k8sNamespace != "" {
		sent.Attributes = slices.Concat(req.Attributes, namespaceFields)
	}
	afterNamespaces := len(sent.Attributes)
	usesRevisions := p.hasProxy && req.Attributes[0] != serviceVersion
	if usesRevisions {
		sent.Attributes = append(slices.Clone(sent.Attributes), serviceVersion)
	}
	if len(p.environments) == 1 {
		sent.Environment = &p.environments[0]
	}
	if p.environments != nil {
		sent.By |= rollups.ByEnvironment
	}
	a, err := p.source.Rollups(ctx, id, &sent)
	if err != nil {
		return nil, err
	}
	isOther := func(value string) bool {
		return value != "" && !slices.Contains(traffic.K8sNamespaces(value), p.k8sNamespace)
	}
	kept := a.Series[:0]
	for _, s := range a.Series {
		values := s.AttributeValues()
		switch {
		case slices.ContainsFunc(values[len(req.Attributes):afterNamespaces], isOther), p.atProxy && values[0] == "" && s.Revision == "":
			continue
		case slices.Contains(p.environments, s.Environment):
			s.Environment = ""
		case p.environments != nil:
			continue
		}
		kept = append(kept, s)
	}
	var versions map[string]string
	if usesRevisions {
		versions = versionsOfRevisions(kept)
	}
	for i, s := range kept {
		values := s.AttributeValues()[:len(req.Attributes)]
		if version := versions[s.Revision]; version != "" && values[0] == "" {
			values[0] = version
			if !slices.Contains(p.revisions[version], s.Revision) {
				p.revisions[version] = append(p.revisions[version], s.Revision)
			}
		}
		kept[i].Attributes = rollups.JoinAttributes(values...)
	}
	a.Series = kept
	return a, nil
}

// survey leaves out only the spans that name another environment than the selected one.
func (p *place) survey(ctx context.Context, id tenant.ID, req rollups.Request) (*rollups.Answer, error) {
	if p.selected == nil {
		return p.source.Rollups(ctx, id, &req)
	}
	all := &rollups.Answer{}
	for _, name := range slices.Compact([]string{*p.selected, ""}) { // grouping would miss a rare environment
		req.Environment = &name
		a, err := p.source.Rollups(ctx, id, new(req))
		if err != nil {
			return nil, err
		}
		all.Series = append(all.Series, a.Series...)
		all.Completeness = storage.MergeCompleteness(&all.Completeness, &a.Completeness)
	}
	return all, nil
}

func where(series []rollups.Series, wanted func(rollups.Series) bool) []rollups.Series {
	return slices.DeleteFunc(slices.Clone(series), func(s rollups.Series) bool { return !wanted(s) })
}

func isOfApplication(s rollups.Series) bool { return !s.Facts.Has(derived.Proxy) }
func hasVersion(s rollups.Series) bool      { return versionOf(&s) != "" }

// preferring returns the wanted series, or all if there are none.
func preferring(series []rollups.Series, wanted func(rollups.Series) bool) []rollups.Series {
	if slices.ContainsFunc(series, wanted) {
		return where(series, wanted)
	}
	return series
}

// locate narrows the check to where the version runs. If that is not exactly one place, it adds a reason instead.
func (c *check) locate(series []rollups.Series) (ok bool) {
	if c.Environment != nil && c.place.hasProxy {
		c.place.environments = []string{*c.Environment}
		series = where(series, func(s rollups.Series) bool { return s.Environment == *c.Environment })
	}
	// Sidecars often lack the environment of their application.
	own := where(series, func(s rollups.Series) bool { return isNamed(versionOf(&s), c.Version) })
	own = preferring(preferring(own, isEvidence), isOfApplication)
	if len(own) == 0 {
		within := ""
		if c.K8sNamespace != "" {
			within = " in the namespace " + quoted(c.K8sNamespace)
		}
		c.add(lacking("The service %s has no spans%s whose %s is %s.", quoted(c.Service.Name), within, c.by.Key, quoted(c.Version)))
		return false
	}
	alike := where(series, func(s rollups.Series) bool { return isOfApplication(s) == isOfApplication(own[0]) })
	environments := namesOfEnvironment(alike, own[0].Environment)
	environment := cmp.Or(environments[len(environments)-1], derived.NoEnvironment)
	inOtherEnvironment := func(s rollups.Series) bool { return !slices.Contains(environments, s.Environment) }
	inOtherNamespace := func(s rollups.Series) bool { return s.Namespace != own[0].Namespace }
	switch {
	case slices.ContainsFunc(own, inOtherEnvironment):
		c.add(lacking("The version runs in several environments. Set environment to one, such as %s.", quoted(environment)))
		return false
	case slices.ContainsFunc(own, inOtherNamespace):
		c.add(lacking("Services in several namespaces have this name and version. Set serviceNamespace to one, such as %s.", quoted(own[0].Namespace)))
		return false
	}
	if slices.ContainsFunc(series, inOtherEnvironment) || len(environments) > 1 {
		c.place.environments = environments
		c.out.Environment = environment
	}
	if slices.ContainsFunc(series, inOtherNamespace) {
		c.Service.Namespace = own[0].Namespace
		c.Service.Ambiguous = true
	}
	application := where(series, isOfApplication)
	c.place.atProxy = len(application) > 0 && !slices.ContainsFunc(application, hasVersion)
	return true
}

// namesOfEnvironment returns the name of an environment, and the one that it had before or got later, in that order.
func namesOfEnvironment(series []rollups.Series, name string) []string {
	calls := timelineBy(series, func(s *rollups.Series) string { return s.Environment })
	names := []string{name}
	nearest := math.Log(renameFactor)
	for _, other := range slices.Sorted(maps.Keys(calls)) {
		for _, pair := range [][]string{{name, other}, {other, name}} {
			if calls[name] == nil || !takesOver(calls[pair[0]], calls[pair[1]]) {
				continue
			}
			if distance := math.Abs(math.Log(perMinute(calls[name]) / perMinute(calls[other]))); distance < nearest {
				nearest = distance
				names = pair
			}
		}
	}
	return names
}

// takesOver reports whether calls have begun in one place about when they have ended in another.
func takesOver(ended, begun servicemap.Activity) bool {
	old := ended.Minutes()
	next := begun.Minutes()
	last := slices.Max(old)
	return old[0] < next[0] && last+shortGap <= slices.Max(next) && last <= next[0]+renameTime && next[0] <= last+shortGap
}
