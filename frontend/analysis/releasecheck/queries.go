package releasecheck

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
)

// All conditions of this file are TraceQL, and can be operands of &&.

const isColdStart = `(span.faas.coldstart = true || span.faas.coldstart = "true")`

var (
	plainKey    = regexp.MustCompile(`^\w+(\.\w+)*$`)
	plainNumber = regexp.MustCompile(`^(0|[1-9]\d{0,17})(\.\d+)?$`)
)

func fieldName(f storage.Field) string {
	if !plainKey.MatchString(f.Key) {
		f.Key = strconv.Quote(f.Key)
	}
	if f.Of == storage.OfSpan {
		return "span." + f.Key
	}
	return "resource." + f.Key
}

func anyOf(conditions []string) string {
	if len(conditions) < 2 {
		return strings.Join(conditions, "")
	}
	return "(" + strings.Join(conditions, " || ") + ")"
}

// ofVersion returns the condition for the spans of a version.
func (c *check) ofVersion(name string) string {
	field := fieldName(c.by)
	is := func(value string) string {
		if plainNumber.MatchString(value) { // rollups do not tell a number from its text
			return fmt.Sprintf("(%[1]s = %[2]q || %[1]s = %[2]s)", field, value)
		}
		return field + " = " + strconv.Quote(value)
	}
	ways := []string{is(name)}
	var elements []string
	for _, element := range elementsOf(name) {
		elements = append(elements, is(element))
	}
	if len(elements) > 0 {
		ways = append(ways, "("+strings.Join(elements, " && ")+")")
	}
	revisions := c.place.revisions[name]
	if c.hasRevisions && c.by == serviceVersion {
		revisions = []string{name}
	}
	for _, revision := range revisions {
		ways = append(ways, fmt.Sprintf(`(!(%s != "") && %s)`, field, traffic.OfRevision(revision)))
	}
	return anyOf(ways)
}

// ofEnvironment selects the spans of the place's environment. It may be empty.
func (p *place) ofEnvironment() string {
	var environments []string
	for _, name := range p.environments {
		environments = append(environments, fmt.Sprint((*traceql.Filter)(nil).InEnvironment(name).Expr))
	}
	return anyOf(environments)
}

// inEnvironment restricts each filter of a query to the place's environment.
func (p *place) inEnvironment(query string) string {
	q, err := traceql.Parse(query)
	if err != nil || p.environments == nil { // the search reports the error
		return query
	}
	var all *traceql.Filter
	condition := all.InEnvironment(p.environments[0]).Expr
	for _, name := range p.environments[1:] {
		condition = &traceql.Binary{Op: traceql.OpOr, L: condition, R: all.InEnvironment(name).Expr}
	}
	return q.Within(condition).String()
}

// ofNamespace selects the spans of the place's Kubernetes namespace. It may be empty.
func (p *place) ofNamespace() (all string) {
	if p.k8sNamespace != "" {
		for _, f := range namespaceFields {
			all = errorkind.And(all, fmt.Sprintf("!(%s != %q)", fieldName(f), p.k8sNamespace))
		}
	}
	return all
}

// spansOf returns the condition for all spans of a side, in any environment.
func (c *check) spansOf(s *Side) string {
	return errorkind.And(c.profile.Spans(), c.ofVersion(s.Name), c.place.ofNamespace())
}

// isProbe returns the condition for the probes of the service, or "" if it has none.
func (c *check) isProbe() string {
	if condition := c.profile.Condition(derived.RoleProbe); condition != "false" {
		return condition
	}
	return ""
}

func not(condition string) string {
	if condition == "" {
		return ""
	}
	return "!(" + condition + ")"
}

// isServed returns the condition for the calls that proxies receive. Those of some gateways have another kind.
func (c *check) isServed() string {
	return traffic.OfClasses(derived.ClassProxy, derived.ClassProxyReply)
}

// usualRequests returns the filter for those requests of a side that stand in for no other span, and meet a condition.
func (c *check) usualRequests(s *Side, condition string) string {
	return "{ " + errorkind.And(c.isUsualRequest(s), condition) + " }"
}

func (c *check) isUsualRequest(s *Side) string {
	isRequest := c.profile.Condition(derived.RoleRequest)
	if c.place.atProxy {
		isRequest = errorkind.And(c.isServed(), not(c.isProbe()))
	}
	return errorkind.And(c.spansOf(s), isRequest)
}

// ofOutcomes returns the condition for the spans that count with any of some outcomes, or "" for none.
func (c *check) ofOutcomes(outcomes []derived.Outcome) string {
	if len(outcomes) == 0 {
		return ""
	}
	var conditions []string
	for _, o := range outcomes {
		conditions = append(conditions, c.profile.Outcome(o))
	}
	return traffic.Or(conditions...)
}

// searchesOf returns those for the calls of a side that a reason is about.
func (c *check) searchesOf(s *Side, r *Reason) searches {
	isBad := errorkind.And(c.ofOutcomes(r.outcomes), r.where)
	return searches{good: c.place.inEnvironment(c.queryOf(s, r, not(isBad))), bad: c.place.inEnvironment(c.queryOf(s, r, isBad))}
}

func (c *check) queryOf(s *Side, r *Reason, condition string) string {
	if r.Operation != "" || r.Of != "errors" || r.clearest.sort == standIns { // the failures of the whole service need no more
		condition = errorkind.And(r.clearest.condition, condition)
	}
	role := cmp.Or(r.role, derived.RoleRequest)
	if r.clearest.sort == waits {
		role = derived.RoleWait
	}
	if role == derived.RoleRequest && (c.place.atProxy || c.profile.DividedQuery(role) == "") {
		return c.usualRequests(s, condition)
	}
	return c.profile.Query(role, c.ofVersion(s.Name), c.place.ofNamespace(), condition)
}

// outsideProbes returns the search for the spans of the version that meet a condition, and serve no probe.
func (c *check) outsideProbes(condition string) string {
	probe := c.isProbe()
	query := "{ " + errorkind.And(c.spansOf(c.now), not(probe), condition) + " }"
	if probe == "" {
		return query
	}
	return fmt.Sprintf("{ %s && %s } !>> %s", c.profile.Spans(), probe, query)
}

// besideRequests returns the symptom of some bad spans that only the version has, and that need not be its requests.
func (c *check) besideRequests(bad string) symptom {
	requests := func(s *Side) string { return c.place.inEnvironment(c.usualRequests(s, "")) }
	return symptom{now: searches{requests(c.now), bad}, before: searches{good: requests(c.before)}, byTrace: true}
}
