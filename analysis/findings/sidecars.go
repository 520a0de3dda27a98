package findings

import (
	"maps"
	"strings"

	"github.com/clewtrace/clew/analysis/traffic"
	"github.com/clewtrace/clew/storage/rollups"
)

// Istio's sidecars report as services of their own, named "service.namespace". A sidecar is treated as a part of
// its service: its edges are the service's, and its operations, which mix all requests, are not tested.

// findSidecars recognizes the services that call a service whose name is theirs without a last label.
func (fl *fleet) findSidecars(operations, edges []rollups.Series) {
	serves := map[traffic.Service]bool{}
	for i := range operations {
		if o := &operations[i]; o.Kind != kindClient {
			serves[fl.namespaces.Service(o.Service, o.Namespace)] = true
		}
	}
	fl.sidecars = map[traffic.Service]traffic.Service{}
	called := map[traffic.Service]bool{} // by anything but a sidecar of its own
	for i := range edges {
		e := &edges[i]
		if e.Server.Kind != rollups.Service {
			continue
		}
		if label, ok := strings.CutPrefix(e.Client.Name, e.Server.Name+"."); ok && e.Client.Kind == rollups.Service && !strings.Contains(label, ".") {
			fl.sidecars[fl.serviceOf(e.Client)] = fl.serviceOf(e.Server)
		} else if e.Client.Kind != rollups.Queue {
			called[fl.serviceOf(e.Server)] = true
		}
	}
	// What gets no calls to pass on is a client with a similar name.
	maps.DeleteFunc(fl.sidecars, func(sidecar, _ traffic.Service) bool { return !called[sidecar] })
	// The sidecar of a worker or a job only sends.
	for i := range edges {
		e := &edges[i]
		if label, ok := strings.CutPrefix(e.Server.Name, e.Client.Name+"."); ok && e.Client.Kind == rollups.Service && e.Server.Kind == rollups.Service && !strings.Contains(label, ".") {
			if sv := fl.serviceOf(e.Server); !serves[sv] {
				fl.sidecars[sv] = fl.serviceOf(e.Client)
			}
		}
	}
}

// ownerOf returns the service of a sidecar, and any other service itself.
func (fl *fleet) ownerOf(s traffic.Service) traffic.Service {
	if owner, ok := fl.sidecars[s]; ok {
		return owner
	}
	return s
}

// isWithinService reports whether an edge joins a service and its sidecar.
func (fl *fleet) isWithinService(e *rollups.Key) bool {
	if len(fl.sidecars) == 0 || e.Client.Kind != rollups.Service || e.Server.Kind != rollups.Service {
		return false
	}
	client, server := fl.serviceOf(e.Client), fl.serviceOf(e.Server)
	return client != server && fl.ownerOf(client) == fl.ownerOf(server)
}

// spanService returns the service that has the spans of a subject.
func (s *subject) spanService() traffic.Service {
	if s.sidecar.Name != "" {
		return s.sidecar
	}
	return s.service
}
