package findings

import (
	"context"
	"regexp"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/paging"
	"github.com/clewtrace/clew/storage/rollups"
)

// Environment says whose spans the source of a request has. The zero value is for a tenant without environments.
type Environment struct {
	Name string
	// Guests are the services of other environments that the source has too, because traces cross to them. They do not
	// keep the environment from having ended.
	Guests []string
	// Others is nil if the tenant has no other environment.
	Others Others
}

// Others tells about the other environments of a tenant. It is asked only after something has changed.
type Others interface {
	paging.Others
	// IsTemporary reports whether the request's environment is expected to end.
	IsTemporary(context.Context) (bool, error)
}

var (
	productionWord = regexp.MustCompile(`(^|[^a-zA-Z])(?i:production|productive|prod|prd|live)($|[^a-z])|[a-z](Production|Prod|Live)($|[^a-z])`)
	// Names such as pre-prod and NonProd have the word too.
	negatedProduction = regexp.MustCompile(`(?i)(^|[^a-z])(pre|non|not|no)[^a-z]?(prod|prd|live)`)
)

// IsNamedLikeProduction reports whether a name has a usual word for production, as prod-eu has and preprod has not.
func IsNamedLikeProduction(environment string) bool {
	return productionWord.MatchString(environment) && !negatedProduction.MatchString(environment)
}

func (fl *fleet) isGuest(s traffic.Service) bool { return slices.Contains(fl.guests, s.Name) }

// ownServices returns the services that have spans and are no guests.
func (fl *fleet) ownServices() []*service {
	return slices.DeleteFunc(slices.Clone(fl.ordered), func(sv *service) bool {
		return len(sv.operations) == 0 || fl.isGuest(sv.whole.service)
	})
}

// readOthers returns the operations of some services, or of all, in every environment.
func (f *finder) readOthers(ctx context.Context, line *timeline, by rollups.Fields, services []string) ([]rollups.Series, error) {
	r := line.request(rollups.Operations, by|rollups.ByService|rollups.ByEnvironment, 0)
	r.Durations = false
	r.Services = services
	a, err := f.readerFor(f.request.Environment.Others, line).Rollups(ctx, f.tenant, r)
	if err != nil {
		return nil, err
	}
	return a.Series, nil
}

// byEnvironment adds up the calls of the wanted series by step.
func (l *timeline) byEnvironment(series []rollups.Series, wanted func(*rollups.Key) bool) map[string][]float64 {
	calls := map[string][]float64{}
	for i := range series {
		s := &series[i]
		if !wanted(&s.Key) {
			continue
		}
		if calls[s.Environment] == nil {
			calls[s.Environment] = make([]float64, l.steps)
		}
		for j := range s.Points {
			calls[s.Environment][l.stepOf(s.Points[j].Minute)] += s.Points[j].Calls
		}
	}
	return calls
}

// Stranger is a service of another environment that Caller waits for, directly or not.
type Stranger struct{ Caller, Service, Environment string }

// noteStrangers adds to Answer.Strangers from the sampled calls of some conditions.
func (f *finder) noteStrangers(conditions []*traced) {
	others := f.request.Environment.Others
	for _, e := range conditions {
		if others == nil || e.verdict == nil {
			continue
		}
		for _, call := range e.sampled {
			for s := range call.below {
				stranger := Stranger{e.service.Name, s.service.Name, s.environment}
				if s.service == e.verdict.service && !others.Includes(s.environment, s.service.Name) && !slices.Contains(f.Strangers, stranger) {
					f.Strangers = append(f.Strangers, stranger)
				}
			}
		}
	}
}
