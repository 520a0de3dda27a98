package incidents

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
)

// findOwners gives owners to the open incidents, and to those that the round at a time has found. An error only leaves
// some without, because a page must not wait for its labels.
func (w *worker) findOwners(ctx context.Context, s *state, keys []string, at time.Time) {
	if len(keys) == 0 {
		return
	}
	limited, cancel := context.WithTimeout(ctx, w.cfg.Timeout/4)
	defer cancel()
	isRecent := func(r *incident) bool { return !r.isOpen() && r.Seen == at.UnixMilli() }
	var firstErr error
	for _, isDue := range []func(*incident) bool{(*incident).isOpen, isRecent} {
		for _, r := range s.Incidents {
			if r.PartOf == "" && isDue(r) {
				firstErr = cmp.Or(firstErr, w.addOwners(limited, r, keys, at))
			}
		}
	}
	if firstErr != nil && ctx.Err() == nil {
		w.log.Warn("cannot read limits.findings.label_attributes from the spans; new alerts may lack these labels", "err", firstErr)
	}
}

// addOwners adds the owners that an incident lacks. A dependency is the owner if it is a service, and else its caller is.
func (w *worker) addOwners(ctx context.Context, r *incident, keys []string, now time.Time) error {
	missing := r.withoutOwner()
	var services []string
	for _, b := range missing {
		services = union(services, []string{b.Service, cmp.Or(b.Dependency, b.Service)})
	}
	end := rollups.Of(time.UnixMilli(cmp.Or(r.end(), now.UnixMilli()))) + 1
	latest := map[string]sighting{}
	// A service without an environment takes part in the incidents of those that it calls or is called by.
	for _, environment := range union([]string{r.Finding.Environment}, []string{""}) {
		if err := w.addSightings(frontend.WithEnvironment(ctx, environment), latest, services, keys, end); err != nil {
			return err
		}
	}
	for _, b := range missing {
		o := owner{Blame: b}
		if seen, isService := latest[b.Dependency]; isService {
			o = seen.owner(b, b.Dependency, r.Finding.DependencyNamespace, keys)
		} else if seen, found := latest[b.Service]; found {
			o = seen.owner(b, b.Service, b.Namespace, keys)
		}
		r.Owners = append(r.Owners, o)
	}
	return nil
}

// sighting has the spans of a service from one minute up to another, by namespace and attributes.
type sighting struct {
	from, to rollups.Minute
	series   []rollups.Series
}

// addSightings adds the last spans before a minute, for those of some services that have none in latest yet. For a silent
// service the rollups say in which hour they are.
func (w *worker) addSightings(ctx context.Context, latest map[string]sighting, services, keys []string, end rollups.Minute) error {
	unseen := func() []string {
		return slices.DeleteFunc(slices.Clone(services), func(name string) bool { return latest[name].series != nil })
	}
	read := func(services []string, from, to rollups.Minute) error {
		a, err := w.o.Querier.Rollups(ctx, w.id, byAttributes(services, keys, from, to))
		if err != nil {
			return err
		}
		for _, s := range a.Series {
			latest[s.Service] = sighting{from, to, append(latest[s.Service].series, s)}
		}
		return nil
	}
	if len(unseen()) == 0 {
		return nil
	}
	if err := read(unseen(), end-ownerMinutes, end); err != nil || len(unseen()) == 0 {
		return err
	}
	to := hourOf(end-1) + 60
	request := &rollups.Request{From: rollups.Of(to.Time().Add(-dormantAfter)), To: to, Step: 60, By: rollups.ByService, Services: unseen()}
	a, err := w.o.Querier.Rollups(ctx, w.id, request)
	if err != nil {
		return err
	}
	byHour := map[rollups.Minute][]string{}
	for _, s := range a.Series {
		last := s.Points[len(s.Points)-1].Minute
		byHour[last] = append(byHour[last], s.Service)
	}
	for hour, silent := range byHour {
		if err := read(silent, hour, hour+60); err != nil {
			return err
		}
	}
	return nil
}

// owner returns the owner that the spans of a service show. Where its pods disagree, the value with the most spans
// wins. Spans without a value do not count, and neither do those of a namesake in another namespace.
func (s sighting) owner(b blame, service, namespace string, keys []string) owner {
	own := slices.DeleteFunc(slices.Clone(s.series), func(one rollups.Series) bool { return one.Namespace != namespace })
	if len(own) == 0 {
		own = s.series
	}
	o := owner{Blame: b, Of: service, From: s.from, To: s.to, Attributes: map[string]string{}}
	for i, key := range keys {
		spans := map[string]float64{}
		for _, one := range own {
			for _, value := range namesIn(key, one.AttributeValues()[i]) {
				if isName(value) {
					spans[value] += one.Points[0].Calls
				}
			}
		}
		if len(spans) > 0 {
			o.Attributes[key] = slices.MaxFunc(slices.Sorted(maps.Keys(spans)), func(x, y string) int { return cmp.Compare(spans[x], spans[y]) })
		}
	}
	return o
}

// namesIn returns the names in the value that rollups have for a resource attribute.
func namesIn(key, value string) []string {
	if key == semconv.K8sNamespace {
		return traffic.K8sNamespaces(value)
	}
	return []string{value}
}

// isName reports whether a value is fit for a label.
func isName(value string) bool {
	if value == "" || len(value) > maxOwnerBytes {
		return false
	}
	return utf8.ValidString(value) && !strings.ContainsFunc(value, func(r rune) bool { return !unicode.IsPrint(r) })
}
