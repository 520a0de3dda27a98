package incidents

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/findings"
	"github.com/clewtrace/clew/internal/cmpbool"
)

const (
	// settlesAfter is how long the start and the blame of a finding may move, as more calls show them.
	settlesAfter = 3 * time.Minute
	// sameStart is how far apart two kinds of findings in one place may begin, and still be one incident.
	sameStart = 10 * time.Minute
	// precision is that of the start and the end of a finding. Two faults in a row can share so much time.
	precision = time.Minute
)

// An ID is the minute in which an incident began and a hash of its place, each in 8 hexadecimal digits. So the
// record and a detection on demand give the same, and an ID that is not in the record says where to look.
const idDigits = 16

// newID returns an ID for a finding that no incident has.
func (s *state) newID(f *findings.Finding) string {
	place := placeOf(f)
	for minute := uint32(f.Since / time.Minute.Milliseconds()); ; minute++ {
		id := fmt.Sprintf("%08x%s", minute, place)
		if s.find(func(r *record) bool { return r.ID == id }) == nil {
			return id
		}
	}
}

// placeOf returns the second half of the ID for a finding.
func placeOf(f *findings.Finding) string {
	hash := sha256.Sum256(fmt.Appendf(nil, "%s %s", f.Incident, f.Environment))
	return fmt.Sprintf("%x", hash[:4])
}

// sinceOf returns the time in an ID.
func sinceOf(id string) (since time.Time, ok bool) {
	if len(id) != idDigits {
		return since, false
	}
	minute, err := strconv.ParseUint(id[:idDigits/2], 16, 32)
	return time.Unix(int64(minute)*60, 0), err == nil && minute > 24*60
}

// rename gives an ID to the incident in its place that began nearest to its time.
func (s *state) rename(id string) {
	since, _ := sinceOf(id)
	var best *record
	least := sameStart
	for _, r := range s.Incidents {
		own, _ := sinceOf(r.ID)
		if apart := own.Sub(since).Abs(); r.ID[idDigits/2:] == id[idDigits/2:] && apart <= least {
			best, least = r, apart
		}
	}
	if best != nil {
		best.ID, best.Finding.IncidentID = id, id
	}
}

// match pairs findings with the incidents that they continue, and returns the other findings. at is the time of
// the findings, in milliseconds. The best pairs go first, so that no finding takes the incident of another.
func (s *state) match(found []*findings.Finding, at int64) (current map[*record]*findings.Finding, others []*findings.Finding) {
	var pairs []pair
	found = slices.DeleteFunc(slices.Clone(found), s.isHole)
	for _, r := range slices.Backward(s.Incidents) {
		for _, f := range found {
			if r.continuesAs(f, at) {
				pairs = append(pairs, pair{r, f, likenessOf(r.Finding, f)})
			}
		}
	}
	slices.SortStableFunc(pairs, func(a, b pair) int { return a.compare(b, at) })
	current, others = map[*record]*findings.Finding{}, found
	for _, p := range pairs {
		if i := slices.Index(others, p.found); i >= 0 && current[p.record] == nil {
			current[p.record], others = p.found, slices.Delete(others, i, i+1)
		}
	}
	return current, others
}

// pair is an incident, and a finding that may continue it.
type pair struct {
	*record
	found *findings.Finding
	like  likeness
}

// compare puts the pair first that is more likely one fault.
func (p pair) compare(o pair, at int64) int {
	return cmp.Or(
		cmpbool.FalseFirst(!p.awaitsExplanation(p.found), !o.awaitsExplanation(o.found)),
		cmpbool.FalseFirst(p.found.Provisional && !p.Provisional, o.found.Provisional && !o.Provisional),
		cmpbool.FalseFirst(!p.hasPlaceOf(p.found), !o.hasPlaceOf(o.found)),
		cmp.Compare(p.untoldOfPlace(), o.untoldOfPlace()),
		cmpbool.FalseFirst(p.changesEnvironment(), o.changesEnvironment()),
		cmpbool.FalseFirst(p.endsBefore(p.found, at), o.endsBefore(o.found, at)),
		cmpbool.FalseFirst(p.wasSeenBefore(p.found), o.wasSeenBefore(o.found)),
		cmpbool.FalseFirst(p.like == different, o.like == different),
		cmp.Compare(p.startsApart(p.found), o.startsApart(o.found)),
		cmp.Compare(p.like, o.like),
		cmpbool.FalseFirst(p.Finding.Message != p.found.Message, o.Finding.Message != o.found.Message),
		cmpbool.FalseFirst(p.Finding.Kind != p.found.Kind, o.Finding.Kind != o.found.Kind),
	)
}

// untoldOfPlace returns by how many ranks the finding of a place exceeds the alert of the incident. A place continues
// the incident whose alert need not be replaced.
func (p pair) untoldOfPlace() int {
	if p.found.Place == nil {
		return 0
	}
	return max(rankOf(p.found.Severity)-rankOf(p.toldSeverity()), 0)
}

func (p pair) changesEnvironment() bool { return p.Finding.Environment != p.found.Environment }

// isHole reports whether a finding only shows that the spans of another incident were deleted.
func (s *state) isHole(f *findings.Finding) (is bool) {
	if f.Until == 0 || !missesCalls(f) {
		return false
	}
	for _, r := range s.Incidents {
		if !r.overlaps(findings.Period{Start: time.UnixMilli(f.Since), End: time.UnixMilli(f.Until)}) {
			continue
		}
		if r.Key == f.Incident && missesCalls(r.Finding) {
			return false
		}
		is = is || r.Reduced == Deleted
	}
	return is
}

// elapsed returns the time between two Unix milliseconds.
func elapsed(from, to int64) time.Duration { return time.UnixMilli(to).Sub(time.UnixMilli(from)) }

func (r *record) startsApart(f *findings.Finding) time.Duration {
	return min(elapsed(r.Finding.Since, f.Since).Abs(), elapsed(r.foundSince(), f.Since).Abs())
}

// wasSeenBefore reports whether a finding begins too late to be what opened an incident.
func (r *record) wasSeenBefore(f *findings.Finding) bool {
	return f.Since >= r.Opened && elapsed(max(r.Finding.Since, r.foundSince()), f.Since) > precision
}

// endsBefore reports whether a finding at a time goes on after an incident was seen to end.
func (r *record) endsBefore(f *findings.Finding, at int64) bool {
	switch {
	case r.end() == 0 || r.isDisplaced():
		return false
	case f.Until == 0:
		return r.end() < at
	}
	return elapsed(r.end(), f.Until) > precision
}

// adjoins reports whether a finding only shares the last minute of an incident, or the first.
func (r *record) adjoins(f *findings.Finding) bool {
	precedes := func(a, b *findings.Finding) bool {
		return a.Until != 0 && a.Since < b.Since && elapsed(b.Since, a.Until) <= precision && (b.Until == 0 || b.Until > a.Until)
	}
	return precedes(r.Finding, f) || precedes(f, r.Finding) && r.startsApart(f) > precision
}

// hasPlaceOf reports whether a finding blames the same as an incident. Release 0.4.0 has named a service like its
// sidecar if only that sent spans.
func (r *record) hasPlaceOf(f *findings.Finding) bool {
	owner := f.Sidecars[cmp.Or(r.Finding.Dependency, r.Finding.Service)]
	return r.Key == f.Incident || owner != "" && owner == cmp.Or(f.Dependency, f.Service)
}

// continuesAs reports whether a finding may be another form of an incident's finding.
func (r *record) continuesAs(f *findings.Finding, at int64) bool {
	old := r.Finding
	during := findings.Period{Start: time.UnixMilli(f.Since), End: time.UnixMilli(cmp.Or(f.Until, at))}
	switch apart := r.startsApart(f); {
	case !r.mayBeIn(f) || !r.overlaps(during) || r.adjoins(f):
		return false
	case f.Place != nil && r.Dismissed && !r.hasPlaceOf(f): // one team must not dismiss the fault of all
		return false
	case f.Until == 0 && !r.isOpen() && r.Until < at: // it needs a new alert
		return false
	case r.sharesCondition(f) && (r.Provisional && r.isOpen() || (r.Provisional || f.Provisional) && !r.endsBefore(f, at)):
		return true
	case r.endsBefore(f, at): // the detection may have joined two spells
		return r.hasPlaceOf(f) && likenessOf(old, f) != different
	case r.wasSeenBefore(f): // the detection may no longer see how it began
		return r.hasPlaceOf(f) && likenessOf(old, f) != different && (apart < settlesAfter || !r.isOutdoneBy(f))
	case !r.hasPlaceOf(f): // with more calls, the blame can move between a caller and its callee
		_, names := r.Namespaces[f.Service]
		isRelated := names || slices.Contains(f.Services(), old.Service) || r.sharesCondition(f)
		return apart <= settlesAfter && isRelated && !areOfNamesakes(old, f)
	default:
		return apart <= sameStart || haveSameKind(old, f)
	}
}

// mayBeIn reports whether an incident may be in the environment of a finding. Its calls may have moved since, or the
// blame may have. Release 0.3.0 has stored neither an environment nor a standing.
func (r *record) mayBeIn(f *findings.Finding) bool {
	return isIn(f, r.Finding.Environment) || isIn(r.Finding, f.Environment) || r.Finding.Environment == "" && r.Standing == nil
}

func (r *record) isOutdoneBy(f *findings.Finding) bool {
	return rankOf(f.Severity) > rankOf(r.Finding.Severity) || f.Standing.Score > r.Finding.Standing.Score
}
