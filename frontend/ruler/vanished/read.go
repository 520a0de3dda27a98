package vanished

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// reading is one update of a Watch.
type reading struct {
	*Watch
	src         Source
	tenantRules *derived.Rules
}

// fieldsOf has the fields of operations by which each kind is read. For peers, they show the spans that only
// prepare a call.
var fieldsOf = map[Kind]rollups.Fields{
	Operation:     rollups.ByService | rollups.ByOperation,
	Peer:          rollups.ByService | rollups.ByStage | rollups.ByServer,
	Caller:        rollups.ByService,
	PeerPattern:   rollups.ByService,
	CallerPattern: rollups.ByService,
	Environment:   rollups.ByService | rollups.ByEnvironment,
}

// read adds some hours to the histories of some names. It sends one request for each kind, and two for nodes.
// Reading an hour twice does no harm.
func (r reading) read(ctx context.Context, list []Name, from, to rollups.Minute) error {
	for _, kind := range slices.Concat([]Kind{Operation, Environment}, nodeKinds) {
		ofKind := slices.DeleteFunc(slices.Clone(list), func(n Name) bool { return n.Kind != kind })
		if len(ofKind) == 0 {
			continue
		}
		if err := r.readCalls(ctx, ofKind, from, to); err != nil {
			return err
		}
	}
	return nil
}

// readCalls is read for names of one kind.
func (r reading) readCalls(ctx context.Context, list []Name, from, to rollups.Minute) error {
	found, err := r.find(ctx, list, from, to)
	if err != nil {
		return err
	}
	for _, n := range list {
		found.addTo(r.names[n], n, r.tenantRules)
	}
	return nil
}

// servicesOf returns the services of some names, or nil if one of them is about all services.
func servicesOf(list []Name) (services []string) {
	for _, n := range list {
		if n.Service == "" {
			return nil
		}
		services = append(services, n.Service)
	}
	return services
}

// find returns the calls that matter for some names of one kind.
func (r reading) find(ctx context.Context, list []Name, from, to rollups.Minute) (*sightings, error) {
	kind, found := list[0].Kind, newSightings()
	operations, err := r.ask(ctx, &rollups.Request{Subject: rollups.Operations, From: from, To: to, By: fieldsOf[kind], Services: servicesOf(list)})
	if err != nil {
		return nil, err
	}
	for i := range operations {
		found.addOperations(kind, &operations[i])
	}
	if !slices.Contains(nodeKinds, kind) {
		return found, nil
	}
	return found, r.findNodes(ctx, found, list, from, to)
}

func (r reading) ask(ctx context.Context, req *rollups.Request) ([]rollups.Series, error) {
	slices.Sort(req.Services)
	req.Services = slices.Compact(req.Services)
	req.Step, req.MaxBytes, req.Narrow = uint32(hour), maxAnswerBytes, true
	a, err := r.src(ctx, req)
	if err != nil {
		return nil, err
	}
	before := r.rules
	r.rules = a.Rules
	switch {
	case before != "" && before != a.Rules:
		return nil, errOtherRules
	case a.Completeness.Estimated && req.To <= r.from:
		return nil, errRemoved
	}
	return a.Series, nil
}

// sightings indexes the answers for one kind. Each entry is there twice: for its service, and for the service "".
type sightings struct {
	// calls has the Value "" for calls that rollups count together, and which may have any name.
	calls      map[Name]period
	services   map[string]period
	prepared   map[Name]bool
	operations map[string][]candidate
}

func newSightings() *sightings {
	return &sightings{map[Name]period{}, map[string]period{}, map[Name]bool{}, map[string][]candidate{}}
}

func periodOf(s *rollups.Series) period {
	if len(s.Points) == 0 {
		return period{}
	}
	return period{s.Points[0].Minute, s.Points[len(s.Points)-1].Minute}
}

func (f *sightings) addOperations(kind Kind, s *rollups.Series) {
	for _, service := range []string{s.Service, ""} {
		f.services[service] = f.services[service].union(periodOf(s))
		if s.Stage != derived.NoStage {
			f.prepared[Name{Peer, service, s.Server.Name}] = true
		}
	}
	switch kind {
	case Operation:
		f.addCalls(Name{kind, s.Service, s.Operation}, s)
		c := newCandidate(s.Operation, s.Total().Calls)
		f.operations[s.Service] = append(f.operations[s.Service], c)
		f.operations[""] = append(f.operations[""], c)
	case Environment:
		f.addCalls(Name{kind, s.Service, s.Environment}, s)
	}
}

func (f *sightings) addCalls(n Name, s *rollups.Series) {
	if n.Value == "" {
		return
	}
	if standsForOthers(n.Kind, n.Value) {
		n.Value = ""
	}
	for _, service := range []string{n.Service, ""} {
		key := Name{n.Kind, service, n.Value}
		f.calls[key] = f.calls[key].union(periodOf(s))
	}
}

func (f *sightings) addTo(h *history, n Name, rules *derived.Rules) {
	calls := f.calls[n].union(f.calls[Name{n.Kind, n.Service, ""}])
	h.calls = h.calls.union(calls)
	h.serviceCalls = h.serviceCalls.union(f.services[n.Service])
	h.prepared = h.prepared || f.prepared[n]
	if n.Kind == Operation && calls.last == 0 {
		h.successor.consider(n.Value, f.operations[n.Service], rules)
	}
}
