package jaeger

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/transfer/importer"
)

// service is one that is searched. Jaeger may list only the services of the last days, although it has older traces.
type service struct {
	window        uint64 // the length of the next search
	searchedHours int
	hasTraces     bool
}

// choose sets the services with which the import begins.
func (s *Source) choose() {
	s.Services = s.listed
	if len(s.o.Services) > 0 {
		s.Services = slices.Compact(slices.Sorted(slices.Values(s.o.Services)))
	}
	for _, name := range s.Services {
		s.services[name] = &service{}
	}
	for _, name := range slices.Concat(s.listed, s.Services) {
		s.known[name] = true
	}
}

// meet notes a service that has a span in an answer.
func (s *Source) meet(name string, out importer.Output) {
	if s.known[name] || name == "" {
		return
	}
	s.known[name], s.met = true, append(s.met, name)
	if len(s.o.Services) > 0 {
		return
	}
	s.services[name] = &service{}
	out.Warning(fmt.Sprintf("its traces have the service %.200q, which Jaeger does not list: that is searched too", name))
}

// Units returns a unit for each service and each hour of some times. Call it once.
func (s *Source) Units(times importer.Range) ([]importer.Unit, error) {
	s.times = times
	return s.unitsOf(s.Services)
}

// hours returns the number of units of each service.
func (s *Source) hours() int {
	if s.times.Empty() {
		return 0
	}
	return int((s.times.To-1)/hour - s.times.From/hour + 1)
}

func (s *Source) unitsOf(names []string) (units []importer.Unit, err error) {
	if len(names) == 0 {
		return nil, nil
	}
	if s.hours()*len(s.services) > maxUnits {
		return nil, fmt.Errorf("%d services in %d hours need more than %d searches: import a shorter time with --start and --end", len(s.services), s.hours(), maxUnits)
	}
	for n := range s.hours() {
		start := (s.times.From/hour + uint64(n)) * hour
		for _, name := range names {
			units = append(units, importer.Unit{Times: importer.Range{From: start, To: start + hour}, Searched: true, SourceTime: s.opened, More: s.unitsOfMet,
				Key:  fmt.Sprintf("jaeger %s %q %d", s.identity, name, start),
				Name: fmt.Sprintf("service %q in the hour from %s", name, timeText(start)),
				Read: func(ctx context.Context, wanted importer.Range, out importer.Output) error {
					return s.countFailures(s.read(ctx, name, wanted, out))
				}})
		}
	}
	return units, nil
}

// unitsOfMet implements importer.Unit.More.
func (s *Source) unitsOfMet() (units []importer.Unit, isLead bool, err error) {
	met := s.met
	s.met = nil
	if len(s.o.Services) == 0 { // otherwise they are left to a later import of all services
		units, err = s.unitsOf(met)
	}
	return units, len(met) > 0, err
}

// CheckServices returns an error if Options.Services has a name that is probably mistyped: Jaeger does not list it,
// and has no trace of it in any hour.
func (s *Source) CheckServices() error {
	for _, name := range slices.Sorted(maps.Keys(s.services)) {
		state := s.services[name]
		isAbsent := !state.hasTraces && state.searchedHours > 0 && state.searchedHours == s.hours()
		if isAbsent && slices.Contains(s.o.Services, name) && !slices.Contains(s.listed, name) {
			return fmt.Errorf("--service %s: Jaeger has no trace of it in this time, and lists only %.500q", name, strings.Join(s.listed, ", "))
		}
	}
	return nil
}
