package findings

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/findings/parts"
	"github.com/clewtrace/clew/frontend/incidents/findings/words"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// maxOperations limits the operations that a finding's statistics and queries cover.
const maxOperations = 20

// finding builds the finding of a group without its statistics.
func (g *ranked) finding() *Finding {
	lead := g.lead()
	f := &Finding{Kind: lead.reported(), Severity: g.severity, Service: lead.service.Name, ServiceNamespace: lead.service.Qualifier(), Dependency: lead.blamed().Name,
		Since: g.line.time(g.since()).UnixMilli(), Origin: g.origin(), StatusCode: lead.statusCode(), Harm: g.impact(), Causes: []Cause{}, Suffering: []string{}, group: g}
	if !g.ongoing {
		f.Until = g.line.time(g.to).UnixMilli()
	}
	f.Conditions = g.storedPaging()
	f.Down = g.silence() != nil && !lead.everything
	f.Pool = lead.ownPool || lead.connects() || g.drainsPool()
	f.EndsEnvironment = g.ending >= endsAnyway
	own := g.own()
	if len(own) == 1 && f.Dependency == "" && lead.what() != Calls {
		f.Operation = own[0].operation
	}
	if lead.isCount() || lead.blamesCaller() {
		f.Peer = words.DependencyLabel(lead.dependency)
	}
	blamed := lead.service
	dependency := words.DependencyLabel(lead.blamed())
	if f.Wait = lead.wait; f.Wait == nil && lead.callee.Name != "" {
		f.Wait = lead.verdict.wait
	}
	if f.Origin == Wait && f.Kind != Errors && len(g.callers()) > 1 { // it is the callee's fault
		blamed, dependency = g.fleet.serviceOf(lead.node()), ""
		f.Service, f.ServiceNamespace, f.Dependency = blamed.Name, blamed.Qualifier(), ""
	}
	f.OwnNamespace = g.fleet.namespaces.Of(blamed)
	if f.Dependency != "" && lead.blamed().Kind == rollups.Service {
		f.DependencyNamespace = g.fleet.namespaces.Of(g.fleet.serviceOf(lead.blamed()))
	}
	f.ID = hashOf(string(f.Kind), blamed.String(), f.Operation, dependency)
	f.Incident = incidentOf(lead.node(), blamed)
	if lead.everything {
		f.Incident = hashOf()
	}
	suffering := slices.DeleteFunc(g.conditions(), func(e *linked) bool { return !g.suffers(e) })
	for _, e := range append(suffering, g.sharedCallers...) {
		if e.service != blamed && nodeOf(e.service) != lead.node() && !slices.Contains(f.Suffering, e.service.Name) {
			f.Suffering = append(f.Suffering, e.service.Name)
		}
	}
	f.Minor = g.minorConditions()
	f.Sidecars = g.sidecars()
	var all, affected []string
	senders := lead.senders()
	for _, e := range own {
		senders = cmp.Or(e.withProxies, senders)
		all = append(all, e.calls())
		affected = append(affected, e.calls()+" && "+g.fleet.badCalls(e.condition))
	}
	f.Query = spansOf(senders, all...)
	f.Selection = spansOf(senders, affected...)
	if lead.role == whole || lead.what() == Calls {
		f.Query = g.fleet.countedSpans(lead.condition)
	}
	if lead.isCount() {
		f.Selection = f.Query
	}
	if lead.part != (parts.Part{}) {
		f.Only = lead.part.Condition()
	}
	if g.site != nil {
		g.blameSite(f)
	}
	return f
}

// incidentOf returns Finding.Incident for a blamed node. An address such as localhost is another thing for each caller.
func incidentOf(blamed rollups.Node, caller traffic.Service) string {
	if isLocal(blamed) {
		return hashOf(words.DependencyLabel(blamed), caller.String())
	}
	return hashOf(words.DependencyLabel(blamed))
}

// suffers reports whether a condition is about calls that fail or are slow in the time of a group. Other callers of
// a slow database do not suffer if their latency merely drifts.
func (g *group) suffers(e *linked) bool {
	from, to := g.stepsOf(e)
	if e.isCount() || e.stray || from == to {
		return false
	}
	return e == g.lead() || e.cause != nil && e.root().service == g.lead().service || e.isStriking() || e.ownHarm().delay() >= noticeable
}

// countedSpans returns the TraceQL for the spans that a condition counts.
func (fl *fleet) countedSpans(e *condition) string {
	switch {
	case e.role == answered: // the caller's spans need not name the callee
		return spansOf(fl.sendersOf(fl.serviceOf(e.dependency)), fl.calledBy(e.service))
	case e.role == whole && e.apart == "":
		return fl.profile(e.service).Query(derived.RoleRequest)
	}
	return spansOf(e.senders(), e.calls())
}

func hashOf(texts ...string) string {
	quoted := make([]string, len(texts))
	for i, text := range texts {
		quoted[i] = strconv.Quote(text)
	}
	sum := sha256.Sum256([]byte(strings.Join(quoted, " ")))
	return hex.EncodeToString(sum[:8])
}

// origin returns "" if it is not known, or if the group is about counts.
func (g *group) origin() Origin {
	switch lead := g.lead(); {
	case g.isMachineStall:
		return ""
	case lead.blamed().Name != "" && lead.blamed().Kind == rollups.Service:
		return Wait
	case lead.blamed().Name != "":
		return Dependency
	case lead.blamesCaller() || lead.verdict != nil && lead.verdict.Origin == Own:
		return Own
	}
	return ""
}

// callers returns the services of the members, which for a wait or a dependency are its callers.
func (g *group) callers() (names []string) {
	for _, e := range g.members {
		if !slices.Contains(names, e.service.String()) {
			names = append(names, e.service.String())
		}
	}
	return names
}

// hostOf returns the name of a peer without its port.
func hostOf(n rollups.Node) string {
	if host, _, err := net.SplitHostPort(n.Name); err == nil {
		return host
	}
	return n.Name
}

// isLocal reports whether the name of a peer means the host of its caller.
func isLocal(n rollups.Node) bool {
	return n.Kind != rollups.Service && (hostOf(n) == "localhost" || net.ParseIP(hostOf(n)).IsLoopback())
}

// isUnnamed reports whether a peer is known only by an address, which tells a reader nothing.
func isUnnamed(n rollups.Node) bool {
	return isLocal(n) || n.Kind != rollups.Service && net.ParseIP(hostOf(n)) != nil
}

// own returns the members that belong to the lead's service, one per operation.
func (g *group) own() (own []*linked) {
	if g.lead().unnamed != nil { // it has the failures of all operations
		return g.members[:1:1]
	}
	for _, e := range g.members {
		if e != g.lead() && cmp.Or(e.callStage, g.lead().callStage) != derived.NoStage { // stages repeat each other, and their calls
			continue
		}
		if !e.isCount() && (e.isEntry() != g.lead().isEntry() || e.wrapper != g.lead().wrapper) { // an inner operation repeats the requests that it is in
			continue
		}
		if g.fleet.isJob(e) && !g.fleet.isBackground(g.lead()) { // its runs are no calls
			continue
		}
		if e.thrown != g.lead().thrown { // both count the same calls
			continue
		}
		if e.ownVersion != g.lead().ownVersion { // calls to a dependency are no operation
			continue
		}
		same := func(o *linked) bool { return o.operation == e.operation && o.kind == e.kind }
		if e.service == g.lead().service && (e.role != whole || len(g.members) == 1) && !slices.ContainsFunc(own, same) && len(own) < maxOperations {
			own = append(own, e)
		}
	}
	if len(own) == 0 {
		return g.members[:1:1]
	}
	return own
}
