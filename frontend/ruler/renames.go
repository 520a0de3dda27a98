package ruler

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/tenant"
)

// A rule does not say by which release it names its operations and peers. So a name selects the spans that have it now, and
// those that had it before a release or a pattern renamed them. The rule sees these under the name that it uses.

const (
	clientLabel = "client"
	serverLabel = "server"
)

// followedLabels have the names that Clew derives.
var followedLabels = []string{promnames.LabelOperation, clientLabel, serverLabel}

// nameTest is a condition of a rule on one of followedLabels, without its negation.
type nameTest struct {
	label   string
	matches func(name string) bool
	// spelled has the names that match, unless they cannot be listed.
	spelled []string
	// excludes is set if the rule negates the test.
	excludes bool
	text     string // of the name or the regular expression
}

// spells reports whether a name is written out in the test. People seldom escape its dots.
func (t nameTest) spells(name string) bool {
	return strings.Contains(strings.ReplaceAll(t.text, `\`, ""), name)
}

// gains reports whether spans pass the test only by a former name.
func (t nameTest) gains(former, present string) bool {
	return t.matches(former) && !t.matches(present)
}

func equalTo(label, name string) nameTest {
	return nameTest{label: label, matches: func(other string) bool { return other == name }, spelled: []string{name}, text: name}
}

// testsOf returns the tests among the matchers of a selector.
func testsOf(selector []*labels.Matcher) (tests []nameTest) {
	for _, m := range selector {
		if slices.Contains(followedLabels, m.Name) {
			tests = append(tests, testOf(m))
		}
	}
	return tests
}

func testOf(m *labels.Matcher) nameTest {
	excludes := m.Type == labels.MatchNotEqual || m.Type == labels.MatchNotRegexp
	spelled := m.SetMatches()
	if m.Type == labels.MatchEqual || m.Type == labels.MatchNotEqual {
		spelled = []string{m.Value}
	}
	return nameTest{m.Name, func(name string) bool { return m.Matches(name) != excludes }, spelled, excludes, m.Value}
}

// testsOfRule returns the tests that a rule has itself.
func testsOfRule(rule *rulefile.Rule) (tests []nameTest) {
	if rule.PromQL != nil {
		return testsOf(slices.Concat(parser.ExtractSelectors(rule.PromQL)...))
	}
	for _, c := range comparisonsOf(rule.TraceQL) {
		tests = append(tests, c.nameTest)
	}
	return tests
}

// selecting returns the tests that do not exclude.
func selecting(tests []nameTest) []nameTest {
	return slices.DeleteFunc(slices.Clone(tests), func(t nameTest) bool { return t.excludes })
}

// onLabel returns the tests of one label.
func onLabel(label string, tests []nameTest) []nameTest {
	return slices.DeleteFunc(slices.Clone(tests), func(t nameTest) bool { return t.label != label })
}

// labelTests has the tests of one label.
type labelTests struct {
	// tests all apply to the spans. joined are those of the rule's other selectors, whose series may be matched by label.
	tests, joined []nameTest
	// asked are tests that only keep the present names that they ask for.
	asked []nameTest
}

// follower is a promeval.Follower for some tests. It serves one query.
type follower struct {
	source  rollups.Source
	id      tenant.ID
	renames derived.Renames
	// The embedded tests are those of the operation, and so are spelled and suspects.
	labelTests
	client, server labelTests
	spelled        []string
	suspects       *derived.Suspects
	// service, if set, is the only one whose operations it follows.
	service string
	report  *renameReport // may be nil
	// known has the former names that matter, by span name and operation, and needs the results of needsSpanNames.
	known map[[2]string][]string
	needs map[string]bool
}

func (e *evaluator) newFollower(ctx context.Context, id tenant.ID, tests, joined []nameTest) *follower {
	f := &follower{source: e.querier, id: id, known: map[[2]string][]string{}, needs: map[string]bool{}}
	of := func(label string) labelTests {
		return labelTests{tests: onLabel(label, tests), joined: onLabel(label, joined)}
	}
	f.labelTests = of(promnames.LabelOperation)
	f.client = of(clientLabel)
	f.server = of(serverLabel)
	f.renames = e.ruler.o.Limits.Derived(id).Renames(e.oldestFormat)
	f.report, _ = ctx.Value(renameReportKey{}).(*renameReport)
	for _, test := range slices.Concat(f.tests, f.joined) {
		f.spelled = append(f.spelled, test.spelled...)
	}
	f.suspects = f.renames.Suspects(f.spelled)
	return f
}

// joinedTestsKey holds the value for follower.joined.
type joinedTestsKey struct{}

// withinRule returns the context for the query of a rule in PromQL.
func withinRule(ctx context.Context, rule *rulefile.Rule) context.Context {
	outer, _ := ctx.Value(joinedTestsKey{}).([]nameTest)
	return context.WithValue(ctx, joinedTestsKey{}, slices.Concat(outer, selecting(testsOfRule(rule))))
}

// outerTestsKey holds the tests of the selectors that read the recording rule which is being evaluated.
type outerTestsKey struct{}

// readBy returns the context in which a recording rule is evaluated for a selector.
func readBy(ctx context.Context, rule *rulefile.Rule, selector []*labels.Matcher) context.Context {
	tests := slices.DeleteFunc(testsWithin(ctx, selector), func(t nameTest) bool { return rule.Labels.Has(t.label) })
	return context.WithValue(ctx, outerTestsKey{}, tests)
}

func testsWithin(ctx context.Context, selector []*labels.Matcher) []nameTest {
	outer, _ := ctx.Value(outerTestsKey{}).([]nameTest)
	return slices.Concat(testsOf(selector), outer)
}

// follow is promeval.Options.Follow.
func (e *evaluator) follow(ctx context.Context, id tenant.ID, selector []*labels.Matcher) promeval.Follower {
	tests := testsWithin(ctx, selector)
	joined, _ := ctx.Value(joinedTestsKey{}).([]nameTest)
	if len(tests)+len(joined) == 0 {
		return nil
	}
	return e.newFollower(ctx, id, tests, joined)
}

// matters reports whether the rule must see some spans under a former name. isWhole says that all spans of their
// present name had it.
func (l *labelTests) matters(former, present string, isWhole bool) bool {
	needsPresent := func(t nameTest) bool { return t.gains(present, former) }
	if slices.ContainsFunc(l.tests, needsPresent) || slices.ContainsFunc(l.asked, needsPresent) {
		return false
	}
	var gains bool
	for _, t := range l.tests {
		switch {
		case !t.gains(former, present):
		case t.excludes && !isWhole && !t.spells(former): // graphql.* may be meant for the steps of a query
			return false
		default:
			gains = true
		}
	}
	return gains || slices.ContainsFunc(l.joined, func(t nameTest) bool { return t.gains(former, present) })
}

// formerPeers returns the former names of a node that matter. Only a sure one can exclude it.
func (l *labelTests) formerPeers(renames derived.Renames, node rollups.Node) (names []string) {
	peer := derived.Peer{Name: node.Name, Kind: node.Kind.String()}
	for _, t := range slices.Concat(l.tests, l.joined) {
		for _, former := range renames.OfPeer(peer, t.text, t.spelled) {
			isFollowed := former.Certainty == derived.Sure || former.Certainty == derived.Likely && !t.excludes
			if isFollowed && t.gains(former.Name, node.Name) && l.matters(former.Name, node.Name, true) {
				names = append(names, former.Name)
			}
		}
	}
	return names
}

func (f *follower) thatMatter(former []string, operation string, isWhole bool) []string {
	return slices.DeleteFunc(former, func(name string) bool { return !f.matters(name, operation, isWhole) })
}

func (f *follower) follows(k *rollups.Key) bool {
	hasTests := len(f.tests)+len(f.joined) > 0
	isOfService := f.service == "" || k.Service == f.service
	return hasTests && isOfService && k.Operation != rollups.OtherOperations
}

// formerNames returns those of a series that matter. Without a span name, it has only those of the whole operation.
func (f *follower) formerNames(k *rollups.Key) []string {
	if !f.follows(k) {
		return nil
	}
	key := [2]string{k.Name, k.Operation}
	former, known := f.known[key]
	if known {
		return former
	}
	former = f.thatMatter(f.renames.OfAll(k.Operation), k.Operation, true)
	if k.Name != "" {
		former = append(former, f.thatMatter(f.renames.OfSpans(k.Name, k.Operation, f.spelled), k.Operation, false)...)
	}
	slices.Sort(former)
	f.known[key] = slices.Compact(former)
	return f.known[key]
}

// needsSpanNames reports whether only some spans of an operation may have had a name that matters.
func (f *follower) needsSpanNames(k *rollups.Key) bool {
	needs, known := f.needs[k.Operation]
	if !known {
		ofSome := f.thatMatter(f.suspects.Of(k.Operation), k.Operation, false)
		needs = slices.ContainsFunc(ofSome, func(name string) bool { return !slices.Contains(f.formerNames(k), name) })
		f.needs[k.Operation] = needs
	}
	return needs
}

// AddSpanNames implements promeval.Follower. Span names with IDs are many and slow to read, so it asks only for those
// of the services that need them.
func (f *follower) AddSpanNames(ctx context.Context, req *rollups.Request, a *rollups.Answer) error {
	if req.By&(rollups.ByOperation|rollups.ByName) != rollups.ByOperation {
		return nil
	}
	services := map[string]bool{}
	for i := range a.Series {
		k := &a.Series[i].Key
		if k.Name == "" && f.follows(k) && f.needsSpanNames(k) {
			services[k.Service] = true
		}
	}
	if len(services) == 0 {
		return nil
	}
	named := *req
	named.By |= rollups.ByName
	if !services[""] {
		named.Services = slices.Sorted(maps.Keys(services))
	}
	more, err := f.source.Rollups(ctx, f.id, &named)
	if err != nil {
		return err
	}
	isReplaced := func(s rollups.Series) bool { return services[s.Service] || services[""] }
	a.Series = slices.DeleteFunc(a.Series, isReplaced)
	for _, s := range more.Series {
		if isReplaced(s) { // the name of a sidecar also selects its application
			a.Series = append(a.Series, s)
		}
	}
	a.Completeness.Replaying = a.Completeness.Replaying || more.Completeness.Replaying
	a.Completeness.AddFailed(more.Completeness.Failed)
	return nil
}

// Rename implements promeval.Follower.
func (f *follower) Rename(k rollups.Key) rollups.Key {
	rename := func(name *string, former []string) {
		if len(former) > 0 {
			f.report.add(&k, former[0])
			*name = former[0]
		}
	}
	rename(&k.Operation, f.formerNames(&k))
	rename(&k.Client.Name, f.client.formerPeers(f.renames, k.Client))
	rename(&k.Server.Name, f.server.formerPeers(f.renames, k.Server))
	return k
}

// IsFormerPeer implements promeval.Follower.
func (f *follower) IsFormerPeer(name string) bool { return f.renames.IsFormerPeer(name) }

// copiesOf returns a copy of each series under each former name.
func (f *follower) copiesOf(series []rollups.Series) (copies []rollups.Series) {
	for _, s := range series {
		for _, name := range f.formerNames(&s.Key) {
			f.report.add(&s.Key, name)
			renamed := s
			renamed.Operation = name
			copies = append(copies, renamed)
		}
	}
	return copies
}

// following is a Querier whose TraceQL selects renamed operations by any former name. Its rollups also have them under
// the name of one operation, if that is set. Several series may then have one key.
type following struct {
	evaluator *evaluator
	source    Querier
	operation string
}

// Rollups implements rollups.Source.
func (q following) Rollups(ctx context.Context, id tenant.ID, req *rollups.Request) (*rollups.Answer, error) {
	a, err := q.source.Rollups(ctx, id, req)
	if err != nil || q.operation == "" {
		return a, err
	}
	f := q.evaluator.newFollower(ctx, id, []nameTest{equalTo(promnames.LabelOperation, q.operation)}, nil)
	f.source = q.source
	if err := f.AddSpanNames(ctx, req, a); err != nil {
		return nil, err
	}
	a.Series = append(a.Series, f.copiesOf(a.Series)...)
	return a, nil
}
