package releasecheck

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/errorgroups"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace"
)

// newError is a kind of error that the baseline does not have.
type newError struct {
	// The first group is the largest.
	groups []*errorgroups.Group
	stored int
}

// typeOf returns the type that the program has given to an error. A status code in its place says too little to be new:
// healthy systems have short bursts of 502 and 503.
func typeOf(g *errorgroups.Group) string {
	if g.Type == g.Code {
		return ""
	}
	return g.Type
}

// signature is what errors must share to be the same in two versions. It has less than the ID of a group, because a
// release moves code, and its pods may have other peers.
func signature(g *errorgroups.Group) [4]string {
	s := [4]string{typeOf(g), g.Message, g.Cause.Type}
	if g.Message == "" {
		s[3] = g.Place.Function
	}
	return s
}

// newErrors returns the kinds that only the version has, the most frequent first, and the number of all its kinds.
func newErrors(now, before []*errorgroups.Group) (found []*newError, kinds int) {
	// One type with many messages may be a single group on one side, and several on the other.
	known, knownTypes, mixedTypes := map[[4]string]bool{}, map[string]bool{}, map[string]bool{}
	for _, g := range before {
		typ := typeOf(g)
		known[signature(g)] = true
		knownTypes[typ] = true
		mixedTypes[typ] = mixedTypes[typ] || g.Mixed
	}
	bySignature := map[[4]string]*newError{}
	for _, g := range now {
		s := signature(g)
		typ := typeOf(g)
		saysNothing := typ == "" && g.Message == "" // only the error ratio can judge it
		if known[s] || mixedTypes[typ] || g.Mixed && knownTypes[typ] || saysNothing {
			continue
		}
		if typ != "" && !knownTypes[typ] { // its messages may all differ, and each be too rare to count
			s = [4]string{typ}
		}
		if bySignature[s] == nil {
			bySignature[s] = &newError{}
			found = append(found, bySignature[s])
		}
		e := bySignature[s]
		e.groups = append(e.groups, g)
		e.stored += storedOf(g)
	}
	slices.SortStableFunc(found, func(a, b *newError) int { return b.stored - a.stored })
	return found, len(now)
}

func storedOf(g *errorgroups.Group) int { return cmp.Or(g.StoredCount, g.Count) }

// chanceOf returns the probability that one error is the version's, if both sides are alike. It takes the highest
// of the ways to count, because a sampler may keep all errors, and the sides may serve different operations.
func (all *comparison) chanceOf(e *newError) float64 {
	now, before := &all.total.now, &all.total.before
	chance := max(now.Calls/(now.Calls+before.Calls), now.StoredCalls/(now.StoredCalls+before.StoredCalls))
	for _, o := range all.shared {
		if shares := e.groups[0].Operations; len(shares) > 0 && shares[0].Name == o.name {
			chance = max(chance, o.total.now.Calls/(o.total.now.Calls+o.total.before.Calls))
		}
	}
	return chance
}

// judgeNew returns the verdict on a new error that has occurred in so many traces, as one of some kinds.
func (all *comparison) judgeNew(e *newError, traces, kinds int) Verdict {
	if traces < minBad {
		return Pass
	}
	verdict := verdictAt(-float64(traces)*math.Log(all.chanceOf(e)), convincingAmong(kinds))
	var share estimate
	share.add(1, min(float64(traces)/all.total.now.StoredCalls, 1), all.total.now.StoredCalls)
	if verdict == Pass && share.bound(ruledOutAt) >= maxRise {
		return Unknown
	}
	return verdict
}

func (c *check) compareExceptions(ctx context.Context, all *comparison) error {
	if all.total.now.Calls == 0 || all.total.before.Calls == 0 {
		return nil // the other reasons say so
	}
	now, err := c.readErrors(ctx, c.now, c.now.longestCalm(c.now.measured))
	if err != nil {
		return err
	}
	// Whatever the baseline has thrown lately is known, also in its warm-up.
	lately := period{min(c.before.whole.from, hourBefore(c.now.whole.from)), c.before.whole.to}
	if c.MaxRange > 0 {
		lately = lately.since(rollups.Of(lately.to.Time().Add(-c.MaxRange)))
	}
	before := &errorgroups.Answer{}
	if len(now.Groups) > 0 {
		if before, err = c.readErrors(ctx, c.before, lately); err != nil {
			return err
		}
	}
	found, kinds := newErrors(now.Groups, before.Groups)
	if len(now.Cut) > 0 || len(found) > 0 && (len(before.Cut) > 0 || !before.Completeness.Complete()) {
		c.add(Reason{Verdict: Unknown, Of: "exceptions", Text: "Not all errors could be grouped, so it is not known whether some are new."})
		return nil
	}
	return c.addExceptions(ctx, all, found, kinds, now)
}

// maxSearched limits the new errors whose traces are looked for. Those of probes get no reason.
const maxSearched = 4 * maxNamed

func (c *check) addExceptions(ctx context.Context, all *comparison, found []*newError, kinds int, now *errorgroups.Answer) error {
	named := 0
	for i := 0; i < min(len(found), maxSearched) && named < maxNamed; i++ {
		e := found[i]
		r := Reason{Of: "exceptions", Query: c.place.inEnvironment(c.outsideProbes(e.condition()))}
		r.symptom = c.besideRequests(r.Query)
		traces, err := c.findExamples(ctx, &r, c.now.longestCalm(c.now.measured))
		if err != nil {
			return err
		}
		if len(r.Examples) == 0 && c.isProbe() != "" {
			continue
		}
		named++
		traces = e.traces(traces)
		if logged := e.loggedIn(now); len(logged) > 0 { // the query has found other failures too
			traces, r.Examples = min(len(logged), e.stored), logged[:min(len(logged), maxExamples)]
		}
		r.Verdict = all.judgeNew(e, traces, kinds)
		r.Text = fmt.Sprintf("The error %s is in %s of the version, and in none of the baseline.", e.name(), plural.Of(e.stored, "stored span"))
		if r.Verdict != Fail {
			r.Text += " That may still be chance."
		}
		c.add(r)
	}
	if named == 0 {
		c.add(Reason{Verdict: Pass, Of: "exceptions", Text: "The version has no exception that the baseline lacks."})
	}
	return nil
}

func (c *check) readErrors(ctx context.Context, s *Side, p period) (*errorgroups.Answer, error) {
	req := errorgroups.Request{Rules: c.Rules.Derived, Start: p.from.Time(), End: p.to.Time(), Where: c.spansOf(s), OnlyFailures: true, MaxTraces: c.MaxResults}
	if c.by.Of == storage.OfSpan {
		req.Part = req.Where
		req.Where = c.profile.Spans()
	}
	req.Where = errorkind.And(req.Where, c.place.ofEnvironment())
	overrules, err := c.reader.Overrules(ctx, c.tenant, append([]string{c.Service.Name}, c.profile.Sidecars...)...)
	if err != nil {
		return nil, err
	}
	c.reader.AddUnanswered(overrules)
	req.Overrules = overrules
	found, err := errorgroups.Find(ctx, c.q, c.tenant, req)
	if err == nil {
		c.addCompleteness(&found.Completeness)
	}
	return found, err
}

// loggedIn returns the IDs of the traces with an error, if all its spans have it from log records.
func (e *newError) loggedIn(a *errorgroups.Answer) (traces []string) {
	spans, seen := 0, map[trace.ID]bool{}
	for _, g := range e.groups {
		for _, id := range a.LoggedIn[g.ID] {
			spans++
			if !seen[id] {
				seen[id] = true
				traces = append(traces, id.String())
			}
		}
	}
	if spans < e.stored {
		return nil
	}
	return traces
}

// maxGroups keeps the query of a reason readable.
const maxGroups = 8

func (e *newError) largest() []*errorgroups.Group { return e.groups[:min(len(e.groups), maxGroups)] }

// condition selects the errors of the largest groups.
func (e *newError) condition() string {
	var conditions []string
	for _, g := range e.largest() {
		conditions = append(conditions, "("+g.Where+")")
	}
	return "(" + strings.Join(conditions, " || ") + ")"
}

// traces estimates the traces of all groups from the result of findExamples for the largest.
func (e *newError) traces(counted int) int {
	if counted < minBad {
		return min(cmp.Or(counted, e.stored), e.stored)
	}
	selected := 0
	for _, g := range e.largest() {
		selected += storedOf(g)
	}
	return min(counted, selected) * e.stored / selected
}

func (e *newError) name() string {
	g := e.groups[0]
	if slices.ContainsFunc(e.groups, func(other *errorgroups.Group) bool { return other.Message != g.Message }) {
		return quoted(g.Type)
	}
	if g.Type == "" || g.Message == "" {
		return quoted(g.Type + g.Message)
	}
	return quoted(g.Type + ": " + g.Message)
}
