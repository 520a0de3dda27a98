package ruler

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/clewtrace/clew/engine/promeval"
	"github.com/clewtrace/clew/ruler/rulefile"
	"github.com/clewtrace/clew/ruler/vanished"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// A rule does not say by which release it names its operations. So a name selects the spans that have it now, and
// those that had it before a release or a pattern renamed them. The rule sees these under the name that it uses.

// operationTest is a condition of a rule on the operation, without its negation.
type operationTest struct {
	matches func(operation string) bool
	// spelled has the operations that match, unless they cannot be listed.
	spelled []string
	// excludes is set if the rule negates the test.
	excludes bool
}

func equalTo(name string) operationTest {
	return operationTest{matches: func(operation string) bool { return operation == name }, spelled: []string{name}}
}

// testsOf returns the tests among the matchers of a selector.
func testsOf(selector []*labels.Matcher) (tests []operationTest) {
	for _, m := range selector {
		if m.Name == rollups.LabelOperation {
			tests = append(tests, testOf(m))
		}
	}
	return tests
}

func testOf(m *labels.Matcher) operationTest {
	excludes := m.Type == labels.MatchNotEqual || m.Type == labels.MatchNotRegexp
	spelled := m.SetMatches()
	if m.Type == labels.MatchEqual || m.Type == labels.MatchNotEqual {
		spelled = []string{m.Value}
	}
	return operationTest{func(operation string) bool { return m.Matches(operation) != excludes }, spelled, excludes}
}

// operationTests returns the tests of a rule, and of the rules that it reads.
func (c *spanHints) operationTests() (tests []operationTest) {
	for rule := range c.seen {
		if rule.PromQL != nil {
			tests = append(tests, testsOf(slices.Concat(parser.ExtractSelectors(rule.PromQL)...))...)
			continue
		}
		for _, comparison := range comparisonsOf(rule.TraceQL) {
			tests = append(tests, comparison.operationTest)
		}
	}
	return tests
}

// follower is a promeval.Follower for some tests. It serves one query.
type follower struct {
	source  rollups.Source
	id      tenant.ID
	renames derived.Renames
	tests   []operationTest
	spelled []string
	// service, if set, is the only one whose operations it follows.
	service string
	report  *renameReport // may be nil
	// known has the former names that matter, by span name and operation.
	known map[[2]string][]string
}

func (e *evaluator) newFollower(ctx context.Context, id tenant.ID, tests ...operationTest) *follower {
	f := &follower{source: e.querier, id: id, tests: tests, known: map[[2]string][]string{}}
	f.renames = e.ruler.o.Limits.Derived(id).Renames(e.oldestFormat)
	f.report, _ = ctx.Value(renameReportKey{}).(*renameReport)
	for _, test := range tests {
		f.spelled = append(f.spelled, test.spelled...)
	}
	return f
}

// outerTestsKey holds the tests of the selectors that read the recording rule which is being evaluated.
type outerTestsKey struct{}

// readBy returns the context in which a recording rule is evaluated for a selector.
func readBy(ctx context.Context, rule *rulefile.Rule, selector []*labels.Matcher) context.Context {
	var tests []operationTest
	if !rule.Labels.Has(rollups.LabelOperation) {
		tests = testsWithin(ctx, selector)
	}
	return context.WithValue(ctx, outerTestsKey{}, tests)
}

func testsWithin(ctx context.Context, selector []*labels.Matcher) []operationTest {
	outer, _ := ctx.Value(outerTestsKey{}).([]operationTest)
	return slices.Concat(testsOf(selector), outer)
}

// follow is promeval.Options.Follow.
func (e *evaluator) follow(ctx context.Context, id tenant.ID, selector []*labels.Matcher) promeval.Follower {
	tests := testsWithin(ctx, selector)
	if len(tests) == 0 {
		return nil
	}
	return e.newFollower(ctx, id, tests...)
}

// thatMatter keeps the former names that pass a test which the operation fails.
func (f *follower) thatMatter(operation string, former []string) []string {
	return slices.DeleteFunc(former, func(name string) bool {
		return !slices.ContainsFunc(f.tests, func(t operationTest) bool { return t.matches(name) && !t.matches(operation) })
	})
}

func (f *follower) follows(k *rollups.Key) bool {
	return k.Operation != rollups.OtherOperations && (f.service == "" || k.Service == f.service)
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
	former = f.renames.OfAll(k.Operation)
	if k.Name != "" {
		former = append(former, f.renames.OfSpans(k.Name, k.Operation, f.spelled)...)
	}
	former = f.thatMatter(k.Operation, former)
	slices.Sort(former)
	f.known[key] = slices.Compact(former)
	return f.known[key]
}

// needsSpanNames reports whether only some spans of an operation may have had a name that matters.
func (f *follower) needsSpanNames(k *rollups.Key) bool {
	ofAll := f.formerNames(k)
	ofSome := f.thatMatter(k.Operation, f.renames.OfSome(k.Operation, f.spelled))
	return slices.ContainsFunc(ofSome, func(name string) bool { return !slices.Contains(ofAll, name) })
}

// AddSpanNames implements promeval.Follower. Span names with IDs are many and slow to read, so it asks only for those
// of the services that need them.
func (f *follower) AddSpanNames(ctx context.Context, req *rollups.Request, a *rollups.Answer) error {
	if req.By&(rollups.ByOperation|rollups.ByName) != rollups.ByOperation {
		return nil
	}
	needs := map[string]bool{} // by operation
	services := map[string]bool{}
	for i := range a.Series {
		k := &a.Series[i].Key
		if k.Name != "" || !f.follows(k) {
			continue
		}
		if _, known := needs[k.Operation]; !known {
			needs[k.Operation] = f.needsSpanNames(k)
		}
		if needs[k.Operation] {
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

// Operation implements promeval.Follower.
func (f *follower) Operation(k *rollups.Key) string {
	former := f.formerNames(k)
	if len(former) == 0 {
		return k.Operation
	}
	f.report.add(k, former[0])
	return former[0]
}

// addFormer adds to an answer a copy of each series under each former name. Several series may then have one key.
func (f *follower) addFormer(ctx context.Context, req *rollups.Request, a *rollups.Answer) error {
	if err := f.AddSpanNames(ctx, req, a); err != nil {
		return err
	}
	for _, s := range a.Series {
		for _, name := range f.formerNames(&s.Key) {
			f.report.add(&s.Key, name)
			renamed := s
			renamed.Operation = name
			a.Series = append(a.Series, renamed)
		}
	}
	return nil
}

// following is a Querier whose TraceQL selects renamed operations by any former name. Its rollups also have them under
// the name of one operation, if that is set.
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
	f := q.evaluator.newFollower(ctx, id, equalTo(q.operation))
	f.source = q.source
	return a, f.addFormer(ctx, req, a)
}

// addFormerOperations adds to an answer the calls of those operations among some names that have none in it.
func (e *evaluator) addFormerOperations(ctx context.Context, id tenant.ID, names []vanished.Name, req *rollups.Request, a *rollups.Answer) error {
	if req.By != rollups.ByService|rollups.ByOperation {
		return nil
	}
	present := map[vanished.Name]bool{}
	for i := range a.Series {
		k := &a.Series[i].Key
		present[vanished.Name{Kind: vanished.Operation, Service: k.Service, Value: k.Operation}] = true
		present[vanished.Name{Kind: vanished.Operation, Value: k.Operation}] = true
	}
	missing := map[string][]operationTest{} // by service
	for _, n := range names {
		if n.Kind == vanished.Operation && !present[n] {
			missing[n.Service] = append(missing[n.Service], equalTo(n.Value))
		}
	}
	for service, tests := range missing {
		f := e.newFollower(ctx, id, tests...)
		f.service = service
		if err := f.addFormer(ctx, req, a); err != nil {
			return err
		}
	}
	return nil
}

// renameReport collects the former names by which the search page would not find the spans, because it knows only
// span names and present operations. It is carried in the context.
type renameReport struct {
	mu    sync.Mutex
	names map[string]bool
}

type renameReportKey struct{}

func withRenameReport(ctx context.Context) context.Context {
	return context.WithValue(ctx, renameReportKey{}, &renameReport{names: map[string]bool{}})
}

func (r *renameReport) add(k *rollups.Key, former string) {
	if r == nil || k.Name == former {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.names[former] = true
}

// isRenamed reports whether the report of a context has a name.
func isRenamed(ctx context.Context, name string) bool {
	r, ok := ctx.Value(renameReportKey{}).(*renameReport)
	if !ok {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.names[name]
}
