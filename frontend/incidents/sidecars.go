package incidents

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// maxProxyExcess is how many times the calls of an application its sidecar may get. With more, it may also serve
// replicas in production that send no spans.
const maxProxyExcess = 1.5

// sidecars says to which deployments the spans of proxies belong. The zero value knows none.
type sidecars struct {
	// owners has the service of each that has a name of its own.
	owners map[string]string
	// adopted has the environment of each application whose proxies name none, and unplaced those applications whose
	// proxies may also serve another. These proxies are examined with the other spans that have no environment.
	adopted  map[string]string
	unplaced map[string]bool
	// bare has the sorted names of all senders without an environment.
	bare []string
}

// findSidecars takes the operations that a reader has returned by facts, kind and environment, and a census of their spans.
func findSidecars(reader *traffic.Reader, operations []rollups.Series, spans *census) sidecars {
	proxied := map[string]float64{}
	served := map[string]float64{}
	applications := traffic.Spreads{}
	for i := range operations {
		s := &operations[i]
		var calls float64
		if ptrace.SpanKind(s.Kind) == ptrace.SpanKindServer {
			calls = s.Total().Calls
		}
		if s.Facts.Has(derived.Proxy) {
			proxied[s.Service] += calls
		} else {
			served[s.Service] += calls
			applications.Add(s.Service, s.Environment, s.Total().Calls)
		}
	}
	found := sidecars{owners: map[string]string{}, adopted: map[string]string{}, unplaced: map[string]bool{}}
	bareNames := traffic.Spreads{}
	for of, calls := range spans.calls {
		owner := reader.Name(traffic.Service{Name: of.service}).Name
		if owner != of.service {
			found.owners[of.service] = owner
		}
		if of.environment == "" {
			found.bare = append(found.bare, of.service)
			bareNames.Add(owner, of.service, calls.total())
		}
	}
	slices.Sort(found.bare)
	for owner, calls := range proxied {
		in := applications[owner]
		home, hasHome := in.Home()
		_, hasOneName := bareNames[owner].Home()
		switch {
		case bareNames[owner] == nil, in == nil, home == "" && in[""] > 0:
		case !hasOneName, !hasHome, calls > maxProxyExcess*served[owner] && !findings.IsNamedLikeProduction(home):
			found.unplaced[owner] = true
		default:
			found.adopted[owner] = home
		}
	}
	return found
}

// home returns the deployment to which the spans with some names belong.
func (s sidecars) home(of deployment) deployment {
	service := cmp.Or(s.owners[of.service], of.service)
	return deployment{cmp.Or(of.environment, s.adopted[service]), service}
}

// isUnplaced reports whether a home has only the proxies of an application that runs elsewhere.
func (s sidecars) isUnplaced(home deployment) bool {
	return home.environment == "" && s.unplaced[home.service]
}

// alters reports whether an environment gains or loses the spans of sidecars.
func (s sidecars) alters(environment string) bool {
	return len(s.adopted) > 0 && (environment == "" || slices.Contains(slices.Collect(maps.Values(s.adopted)), environment))
}

// fold adds the spans of sidecars in a census to their homes.
func (s sidecars) fold(c *census) {
	folded := map[deployment]bySteps{}
	for of, calls := range c.calls {
		home := s.home(of)
		for step, n := range folded[home] {
			calls[step] += n
		}
		folded[home] = calls
	}
	c.calls = folded
}

// requests returns those of a reader's series that are requests, in the environments of their homes. It leaves out
// unplaced proxies, which would pass for replicas or heirs of their applications.
func (s sidecars) requests(series []rollups.Series, subject rollups.Subject) []rollups.Series {
	kept := series[:0]
	for _, one := range series {
		home := s.home(deployment{one.Environment, traffic.SenderOf(&one.Key, subject)})
		if !s.isUnplaced(home) && one.Role == derived.RoleRequest {
			one.Environment = home.environment
			kept = append(kept, one)
		}
	}
	return kept
}

// sidecarsOf returns the sorted names that belong to a service in a map like sidecars.owners.
func sidecarsOf(owners map[string]string, service string) []string {
	names := slices.DeleteFunc(slices.Collect(maps.Keys(owners)), func(name string) bool { return owners[name] != service })
	slices.Sort(names)
	return names
}

// meshNamespace returns the namespace in the name of a sidecar. Any sender can claim it, so it grants no access.
func meshNamespace(sidecar string) string { return sidecar[strings.LastIndexByte(sidecar, '.')+1:] }
