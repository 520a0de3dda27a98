package ruler

import (
	"context"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/tenant"
)

// A new pattern of the tenant renames operations. So in a rule, a name selects the spans that have it now, and those that
// would have it without the patterns. The rule sees these under the name that it uses.

// follower is a promeval.Follower for some tests of the operation. It serves one query.
type follower struct {
	source  rollups.Source
	id      tenant.ID
	renames derived.Renames
	// tests all apply to the spans. joined are those of the rule's other selectors, whose series may be matched by label.
	tests, joined []nameTest
	// asked are tests that only keep the present names that they ask for.
	asked    []nameTest
	spelled  []string
	suspects *derived.Suspects
	// service, if set, is the only one whose operations it follows.
	service string
	report  *renameReport // may be nil
	// known has the former names that matter, by span name and operation, and needs the results of needsSpanNames.
	known map[[2]string][]string
	needs map[string]bool
}

// renamesOf returns what the rules of a tenant follow.
func (r *Ruler) renamesOf(id tenant.ID) derived.Renames {
	return r.o.Limits.Derived(id).Renames().WithFormer(r.rulesOf(id).unmigratedOperations)
}

func (e *evaluator) newFollower(ctx context.Context, id tenant.ID, tests, joined []nameTest) *follower {
	return e.followerBy(ctx, id, e.ruler.renamesOf(id), tests, joined)
}

func (e *evaluator) followerBy(ctx context.Context, id tenant.ID, renames derived.Renames, tests, joined []nameTest) *follower {
	f := &follower{source: e.querier, id: id, renames: renames, known: map[[2]string][]string{}, needs: map[string]bool{}}
	f.tests = onLabel(promnames.LabelOperation, tests)
	f.joined = onLabel(promnames.LabelOperation, joined)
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
	if len(tests)+len(joined) == 0 || e.ruler.renamesOf(id).IsEmpty() {
		return nil
	}
	return e.newFollower(ctx, id, tests, joined)
}

// spells reports whether a name is written out in the test. People seldom escape its dots.
func (t nameTest) spells(name string) bool {
	return strings.Contains(strings.ReplaceAll(t.text, `\`, ""), name)
}

// matters reports whether the rule must see some spans under a former name. isWhole says that all spans of their
// present name had it.
func (f *follower) matters(former, present string, isWhole bool) bool {
	needsPresent := func(t nameTest) bool { return t.gains(present, former) }
	if slices.ContainsFunc(f.tests, needsPresent) || slices.ContainsFunc(f.asked, needsPresent) {
		return false
	}
	var gains bool
	for _, t := range f.tests {
		switch {
		case !t.gains(former, present):
		case t.excludes && !isWhole && !t.spells(former): // a regular expression may be meant for other operations
			return false
		default:
			gains = true
		}
	}
	return gains || slices.ContainsFunc(f.joined, func(t nameTest) bool { return t.gains(former, present) })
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
	return splitBySpanName(ctx, f.source, f.id, req, a, services)
}

// Rename implements promeval.Follower.
func (f *follower) Rename(k rollups.Key) rollups.Key {
	if former := f.formerNames(&k); len(former) > 0 {
		f.report.add(&k, former[0])
		k.Operation = former[0]
	}
	return k
}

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
