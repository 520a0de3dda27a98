package servicemap

import (
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// manySeries is the number of series of services from which two requests for a few edges cost less than one for all.
const manySeries = 500

// IsSmallPart reports whether a name is that of a service in a large fleet. It needs only r.Services.
func (r *Rollups) IsSmallPart(name string) bool {
	return name != "" && len(r.Services) >= manySeries && slices.ContainsFunc(r.Services, func(s rollups.Series) bool { return s.Service == name })
}

// NamesAround returns the sorted names whose edges decide the map within one step of a service. r must have all
// services, and the edges of that one. The figures of a dependency need all its callers, and any stage that has failed
// may add an edge.
func (r *Rollups) NamesAround(service string) []string {
	names := []string{service}
	for i := range r.Edges {
		names = append(names, r.Edges[i].Client.Name, r.Edges[i].Server.Name)
	}
	for i := range r.Services {
		if s := &r.Services[i]; s.Stage != derived.NoStage && s.Status == int32(ptrace.StatusCodeError) {
			names = append(names, s.Service, traffic.SourceOf(&s.Key).Named.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
