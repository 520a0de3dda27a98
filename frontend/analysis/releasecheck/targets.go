package releasecheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/naming"
	"github.com/clewtrace/clew/storage/semconv"
)

// A target is the TraceQL condition for the calls that go the same way: to one cluster of a proxy, or to one address.
// Its name says nothing about a version. Only the calls that have arrived show where it leads.
type target string

// anyTarget returns the condition for the calls to the first few of some targets.
func anyTarget(targets []target) string {
	var conditions []string
	for _, to := range targets[:min(len(targets), maxGroups)] {
		conditions = append(conditions, string(to))
	}
	return traffic.Or(conditions...)
}

var (
	clusterField = "span." + dialect.ProxyCallee
	hostField    = "span." + semconv.CalledHost[0]
	// The older attribute for the port is left out, because some libraries set it only once they have a response.
	portField = "span." + semconv.CalledPort[0]
	// nameFields name a target. The first that a span has counts.
	nameFields = []string{clusterField, hostField, "span." + semconv.CalledHost[1]}
	// A name may lead elsewhere in another namespace. With more than these five fields, the default of querier.max_by would
	// divide each query.
	originField  = fieldName(namespaceFields[0])
	targetFields = slices.Concat(nameFields, []string{portField, originField})
	// otherNames may say where a call without nameFields goes, if it has no URL either.
	otherNames = slices.Concat(semconv.PeerService, naming.Attributes[naming.RPCService].Keys)
)

// isNamedCall selects the spans that have one of nameFields.
var isNamedCall = "(" + strings.Join(nameFields, ` != "" || `) + ` != "")`

// callers selects the outgoing calls of the services that call the one that is checked.
type callers struct {
	*check
	within period
	names  []string
	// outgoing selects them all, targeted those that have a target, and unnamed the ones among these without nameFields.
	outgoing, targeted, unnamed string
}

// findCallers returns nil if no other service with spans calls this one.
func (c *check) findCallers(ctx context.Context, p period) (*callers, error) {
	own := append([]string{c.Service.Name}, c.profile.Sidecars...)
	edges, err := c.q.Rollups(ctx, c.tenant, &rollups.Request{Subject: rollups.Edges, From: p.from, To: p.to, Step: uint32(p.to - p.from),
		By: rollups.ByClient | rollups.ByServer, Services: own})
	if err != nil {
		return nil, err
	}
	c.addCompleteness(&edges.Completeness)
	var names []string
	for _, e := range edges.Series {
		if e.Client.Kind == rollups.Service && !slices.Contains(own, e.Client.Name) {
			names = append(names, e.Client.Name)
		}
	}
	if len(names) == 0 {
		return nil, nil
	}
	slices.Sort(names)
	all := &callers{check: c, within: p, names: slices.Compact(names)}
	outgoing := traffic.And(traffic.OfServices(all.names), traffic.Or("kind = client", clusterField+` != ""`), traffic.ExceptProbes)
	if here := c.place.ofEnvironment(); here != "" { // proxies often name none
		outgoing = traffic.And(outgoing, traffic.Or(here, (&place{environments: []string{""}}).ofEnvironment()))
	}
	all.outgoing = outgoing
	return all, nil
}

// unanswered returns the spansets of the calls to a target that meet a condition, and that no service has answered.
func (c *callers) unanswered(condition string) string {
	return traffic.Unanswered("{ " + traffic.And(condition, c.targeted) + " }")
}

// countUnanswered counts such calls, and sets c.targeted. It looks for the target of calls without nameFields only if
// one is among them, because that search reads block after block if there is none.
func (c *callers) countUnanswered(ctx context.Context, condition string) (map[target]servicemap.Activity, error) {
	c.unnamed = "!" + isNamedCall
	all, err := c.count(ctx, c.unanswered(condition), false)
	c.targeted = isNamedCall
	isUnnamed := func(to target) bool { return strings.HasPrefix(string(to), c.unnamed) }
	if err != nil || !slices.ContainsFunc(slices.Collect(maps.Keys(all)), isUnnamed) {
		return all, err
	}
	if c.unnamed, err = c.findUnnamed(ctx); err != nil {
		return nil, err
	}
	c.targeted = traffic.Or(isNamedCall, c.unnamed)
	return c.count(ctx, c.unanswered(condition), false)
}

// sampledCalls is the number of traces in which findUnnamed looks.
const sampledCalls = 100

// findUnnamed returns the condition for the calls without nameFields that go to the service. Their URLs are too
// many to group by, so a sample shows their hosts, and all are one target.
func (c *callers) findUnnamed(ctx context.Context) (string, error) {
	query := fmt.Sprintf("({ %s } < { %s && !%s }) | select(%s)", c.profile.Spans(), c.outgoing, isNamedCall, semconv.Fields(semconv.Target, otherNames))
	reader := spans.Reader{Source: c.q, Tenant: c.tenant, MaxTraces: c.MaxResults, OnRead: c.addCompleteness}
	found, err := reader.First(ctx, spans.Selection{Query: query, Within: c.within.within(), Page: sampledCalls, SpansOfTrace: 1})
	if err != nil {
		return "", err
	}
	ways := map[string]float64{}
	for _, t := range found.Traces {
		for _, set := range t.Spansets {
			ways[wayOf(spans.Of(&set.Spans[0]))]++
		}
	}
	delete(ways, "")
	return traffic.And("!"+isNamedCall, traffic.Or(mostFirst(ways)[:min(len(ways), maxGroups)]...)), nil
}

// wayOf returns the condition for the calls that go where one without nameFields goes, or "".
func wayOf(call spans.Span) string {
	for _, key := range semconv.Target {
		if u, err := url.Parse(call.Text(semconv.Fact{key})); err == nil && u.Host != "" {
			return fmt.Sprintf("span.%s =~ %q", key, `\w+://`+regexp.QuoteMeta(u.Host)+`([/?].*)?`)
		}
	}
	for _, key := range otherNames {
		if name := call.Text(semconv.Fact{key}); name != "" {
			return fmt.Sprintf("span.%s = %q", key, name)
		}
	}
	return ""
}

// countBy counts the spans that an expression of spansets selects, in each minute of a period.
func (c *check) countBy(ctx context.Context, spansets string, p period, weighted bool, fields ...string) ([]traceql.Series, error) {
	query, err := traceql.Parse(fmt.Sprintf("%s | count_over_time() by (%s) with (extrapolate=%t)", spansets, strings.Join(fields, ", "), weighted))
	if err != nil {
		return nil, fmt.Errorf("count the calls to %s: %w", quoted(c.Service.Name), err)
	}
	within := p.within()
	a, err := c.q.QueryMetrics(ctx, c.tenant, &traceql.MetricsRequest{Query: query, Start: within.Start, End: within.End, Step: uint64(time.Minute), Partial: true})
	if refusal := new(traceql.RequestError); len(fields) > 1 && errors.As(err, &refusal) && refusal.Field == "q" {
		return c.countByEach(ctx, spansets, p, weighted, fields)
	}
	if err != nil {
		return nil, err
	}
	c.addCompleteness(&a.Completeness.Completeness)
	if a.Truncated != "" || a.Next != nil {
		c.out.Reasons = appendNew(c.out.Reasons, lacking("The callers call too many addresses to tell which calls have not reached the version."))
	}
	return a.Series, nil
}

// countByEach is countBy for more fields than querier.max_by allows. It asks once more for each value of the first.
func (c *check) countByEach(ctx context.Context, spansets string, p period, weighted bool, fields []string) (all []traceql.Series, err error) {
	groups, err := c.countBy(ctx, spansets, p, weighted, fields[0])
	if err != nil {
		return nil, err
	}
	for _, g := range groups {
		condition := not(fields[0] + " != nil")
		if len(g.Labels) > 0 && g.Labels[0].Value.String() != "nil" {
			condition = fields[0] + " = " + g.Labels[0].Value.String()
		}
		series, err := c.countBy(ctx, spansets+" | { "+condition+" }", p, weighted, fields[1:]...)
		if err != nil {
			return nil, err
		}
		for _, s := range series {
			s.Labels = slices.Concat(g.Labels, s.Labels)
			all = append(all, s)
		}
	}
	return all, nil
}

// count counts the calls that an expression of spansets selects.
func (c *callers) count(ctx context.Context, spansets string, weighted bool) (map[target]servicemap.Activity, error) {
	series, err := c.countBy(ctx, spansets, c.within, weighted, targetFields...)
	if err != nil {
		return nil, err
	}
	all := map[target]servicemap.Activity{}
	for _, s := range series {
		to := c.targetOf(s.Labels)
		if all[to] == nil {
			all[to] = servicemap.Activity{}
		}
		for _, p := range s.Points {
			if p.Value > 0 {
				all[to][rollups.Of(time.UnixMilli(p.Time-1))] += p.Value // a point has the time of its end
			}
		}
	}
	return all, nil
}

func (c *callers) targetOf(labels []traceql.Attribute) target {
	has := map[string]string{}
	for _, l := range labels {
		if l.Value.S != "" || l.Value.N != 0 {
			has[l.Name] = l.Name + " = " + l.Value.String()
		}
	}
	name := cmp.Or(has[nameFields[0]], has[nameFields[1]], has[nameFields[2]], c.unnamed)
	if name == has[hostField] {
		name = traffic.And(name, has[portField])
	}
	return target(traffic.And(name, has[originField]))
}

// The names in the timeline of a target. others stands for any other version or service.
const (
	theVersion  = "version"
	theBaseline = "baseline"
	others      = "others"
)

// strayShare is the share of a minute's calls that may seem to reach others because some of their spans are missing.
const strayShare = 0.02

// isAnswering selects the children that show that a call has arrived, as in traffic.Unanswered.
const isAnswering = "{ kind = server || resource.service.name != parent.resource.service.name }"

// findRoutes returns whom the calls to each target have reached.
func (c *callers) findRoutes(ctx context.Context) (map[target]servicemap.Timeline, error) {
	// All calls are counted first, so that the spans that arrive between the queries cannot seem to be those of others.
	var arrived [3]map[target]servicemap.Activity
	for i, callee := range []string{isAnswering, c.entryOf(c.now), c.entryOf(c.before)} {
		var err error
		arrived[i], err = c.count(ctx, fmt.Sprintf("(%s < { %s && %s })", callee, c.outgoing, c.targeted), false)
		if err != nil {
			return nil, err
		}
	}
	routes := map[target]servicemap.Timeline{}
	for to, all := range arrived[0] {
		t := servicemap.Timeline{theVersion: arrived[1][to], theBaseline: arrived[2][to], others: {}}
		for m, calls := range all {
			if rest := calls - t[theVersion][m] - t[theBaseline][m]; rest > strayShare*calls {
				t[others][m] = rest
			}
		}
		routes[to] = t
	}
	return routes, c.addMissingHops(ctx, routes)
}

// entryOf returns the spansets among which are the first spans of a side's requests. Its proxy may name no version.
func (c *check) entryOf(s *Side) string {
	own := "{ " + traffic.And(c.spansOf(s), c.place.ofEnvironment()) + " }"
	if !c.profile.HasProxy {
		return own
	}
	return fmt.Sprintf("(%[1]s || (%[1]s < { %[2]s }))", own, c.profile.Spans())
}

// holdersOf returns the names that a target led to in a minute. One that has answered holds it until another takes over.
func holdersOf(route servicemap.Timeline, at rollups.Minute) (names []string) {
	for name, calls := range route {
		var next rollups.Minute
		for m := range calls {
			if m <= at {
				next = max(next, m+1)
			}
		}
		if next > 0 && !wasAway(route, name, period{next, at + 1}) {
			names = append(names, name)
		}
	}
	return names
}
