package incidents

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/conditions"
	"github.com/clewtrace/clew/frontend/analysis/findings"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

const (
	// unsureFor is how long an incident stays open if it is missing only from answers that may have left it out.
	unsureFor = time.Hour
	// normalAfter is the age from which a finding can vanish because it has become its own baseline.
	normalAfter = 23 * time.Hour
	// minWorsening is the factor by which the figure of an incident must exceed that of the one before, to be its worse
	// form. It is far below that of the detection, because the first minute is only partly worse.
	minWorsening = 1.5
	// maxValues limits the series of a stored finding.
	maxValues = 360
)

// observation is the result of one computation.
type observation struct {
	at    time.Time
	found []*findings.Finding // most harmful first
	// conditions has the present form of all that were judged. isUnjudged is set if some were not.
	conditions []conditions.Condition
	isUnjudged bool
	// namespaces is as in record, for all services that the findings name.
	namespaces map[string][]string
	// partial is set if some spans could not be read, and cut if a limit or a failed check may have left findings out.
	partial, cut bool
	// hasSpans is set if the tenant has any in the last hours.
	hasSpans bool
	// failed has the environments whose detection has not finished, and why.
	failed map[string]error
	// limits names the limits that have left findings out.
	limits []string
	// examined is empty if the observation is partial, or an environment has failed.
	examined coverage
	// All time from start on was examined, and also in steps of an hour if hourly is set.
	start  time.Time
	hourly bool
	// late are the periods that were examined again because spans had arrived in them, and recomputed the incidents
	// that were because of a deletion.
	late       []findings.Period
	recomputed []*record
}

// track updates, opens and resolves incidents.
func (s *state) track(o *observation, resolveAfter time.Duration) {
	now := o.at.UnixMilli()
	s.updateConditions(o)
	current, others := s.match(o.found, now)
	if s.undoReturns(current, now) {
		current, others = s.match(o.found, now)
	}
	s.follow(current, o)
	slices.SortStableFunc(others, worstFirst)
	for _, f := range others {
		if s.absorbs(f, o) {
			continue
		}
		own := f.From(s.startOfNew(f, current))
		if r := s.admit(own, o, resolveAfter); r != nil {
			r.FoundSince = f.Since
			current[r] = f
			s.dropEarlierHarm(r, current, nil)
		}
	}
	if !o.partial && !o.cut { // or else another fault may only have been missed
		s.mergeIntoPlaces(current)
	}
	for _, r := range o.recomputed {
		r.Recompute = r.Recompute && (o.partial || o.failed[r.Finding.Environment] != nil)
	}
	if !o.partial && !o.cut && len(o.failed) == 0 {
		s.retract(o.late, current)
	}
	echoes := map[string]bool{}
	for _, r := range s.Incidents {
		if r.isOpen() {
			hasVanished := current[r] == nil && r.Finding.Until == 0
			s.followEnd(r, current[r], o, resolveAfter)
			echoes[r.ID] = hasVanished && !r.isOpen() && s.isEcho(r)
		}
	}
	s.Incidents = slices.DeleteFunc(s.Incidents, func(r *record) bool { return echoes[r.ID] || echoes[r.PartOf] })
	s.linkWorsenings(current)
}

// admit gives an incident to a finding that continues none. It returns nil if the finding gets none.
func (s *state) admit(f *findings.Finding, o *observation, resolveAfter time.Duration) *record {
	if r := s.find(func(r *record) bool { return r.returnsAs(f, o.at.UnixMilli(), resolveAfter) }); r != nil {
		s.beginSpell(r)
		r.replace(f, o)
		return r
	}
	fires := slices.ContainsFunc(f.Conditions, func(c conditions.Condition) bool { return c.IsFiring() })
	mayBeUnread := o.partial && missesCalls(f) && !fires // package conditions checks which spans were unread
	if mayBeUnread || f.Until != 0 && f.Until <= s.Dropped {
		return nil
	}
	isOwnGap := s.Downtime.explains(f, o.at) || s.Deleted.explains(f, o.at)
	if isOwnGap && f.Until == 0 {
		return nil
	}
	isTooLate := f.Until != 0 && f.Until < o.at.Add(-resolveAfter).UnixMilli()
	if isOwnGap || isTooLate { // nobody is notified
		r := s.add(f, o)
		r.Until = f.Until
		return r
	}
	displaced := s.find(func(r *record) bool { return r.wasDisplacedAs(f) })
	switch {
	case !s.makeRoom(f, displaced):
		return nil
	case displaced != nil:
		displaced.reopen()
		displaced.replace(f.From(displaced.Finding.Since), o)
		return displaced
	}
	return s.add(f, o)
}

// followEnd resolves an open incident whose problem has not been seen for long enough. f is its finding in an
// observation, or nil.
func (s *state) followEnd(r *record, f *findings.Finding, o *observation, wait time.Duration) {
	vanished := f == nil && r.Finding.Until == 0
	switch {
	case f != nil && f.Until == 0:
		r.Quiet = 0
		return
	case vanished && o.failed[r.Finding.Environment] != nil:
		return
	case vanished && (o.partial || o.cut):
		wait = unsureFor
	}
	r.Quiet = cmp.Or(r.Quiet, o.at.UnixMilli())
	switch {
	case o.at.UnixMilli()-r.Quiet < wait.Milliseconds(), s.awaitsAllClear(r):
	case vanished:
		r.resolve(s.outcomeOfVanished(r, o))
	default:
		r.resolve(r.outcomeOfConditions())
	}
}

// isEcho reports whether an incident that has vanished was an early view of another, which blames its service or its
// dependency. It would keep a blame that the detection has given up. One that has had an alert is never an echo.
func (s *state) isEcho(r *record) bool {
	f := r.Finding
	isUntold := r.Notified == 0 && !r.Dismissed
	isLinked := r.Previous != "" || r.Next != ""
	wasExamined := r.Outcome == "" || r.Outcome == Merged
	if !isUntold || isLinked || !wasExamined {
		return false
	}
	return slices.ContainsFunc(s.Incidents, func(o *record) bool {
		cause := o.Finding
		blamed := cmp.Or(cause.Dependency, cause.Service)
		isInPlace := (blamed == f.Service || blamed == f.Dependency) && isIn(cause, f.Environment)
		isInTime := elapsed(r.Since, cause.Since) <= settlesAfter && coincide(cause, f)
		isAsSevere := cause.Severity != findings.Minor && rankOf(cause.Severity) >= rankOf(f.Severity)
		replaces := o.Seen > r.Seen && isAsSevere
		return isInPlace && isInTime && replaces
	})
}

// outcomeOfVanished says why an incident is no longer found, although it was never seen to end. It returns nothing if
// all spans were examined, and simply show no problem.
func (s *state) outcomeOfVanished(r *record, o *observation) Outcome {
	f := r.Finding
	explains := func(other *record) bool {
		cause := other.Finding
		_, isNamed := other.Namespaces[f.Service]
		includes := slices.Contains(cause.Suffering, f.Service) || isNamed && cause.Kind == findings.Silent && missesCalls(f)
		return other != r && other.isOpen() && other.Quiet == 0 && isIn(cause, f.Environment) && includes
	}
	switch {
	case r.Retracted:
		return Withdrawn
	case r.Reduced == Deleted:
		return Withdrawn
	case o.partial || o.cut || r.Lasted-r.Since >= normalAfter.Milliseconds():
		return Expired
	case s.find(explains) != nil:
		return Merged
	case f.Kind == findings.Silent: // its calls have not returned, but may have been taken for moved
		return Expired
	}
	return ""
}

// abandon ends the incidents of a tenant whose findings are no longer computed.
func (s *state) abandon(l limits.Findings) {
	for _, r := range s.Incidents {
		switch {
		case !r.isOpen():
		case r.Finding.Until != 0:
			r.resolve("")
		case l.Notify || l.Retention > 0: // it has had no spans for days
			r.resolve(Expired)
		default:
			r.resolve(Withdrawn)
		}
	}
	s.Examined = coverage{}
	s.Finished = 0
	s.Judged = 0
	s.Retried = 0
}

// linkWorsenings links the incidents that have just been found with those that they are a worse form of.
func (s *state) linkWorsenings(found map[*record]*findings.Finding) {
	for _, r := range s.Incidents {
		if found[r] == nil || r.PartOf != "" || r.Previous != "" {
			continue
		}
		mild := s.find(func(o *record) bool { return o.PartOf == "" && o.Next == "" && o.worsensTo(r) })
		if mild != nil {
			mild.Next, r.Previous = r.ID, mild.ID
		}
	}
}

// worsensTo reports whether an incident has ended as a worse one began in its place.
func (r *record) worsensTo(next *record) bool {
	old, f := r.Finding, next.Finding
	pause := time.UnixMilli(f.Since).Sub(time.UnixMilli(r.end()))
	if r.Key != next.Key || old.Environment != f.Environment || r.end() == 0 || f.Since <= old.Since || pause.Abs() >= settlesAfter {
		return false
	}
	switch {
	case affectOtherCalls(old, f), pause > 0 && likenessOf(old, f) == different:
		return false
	case f.Severity != old.Severity:
		return rankOf(f.Severity) > rankOf(old.Severity)
	}
	return f.Kind == old.Kind && !missesCalls(f) && f.Now > minWorsening*old.Now
}

// resolve ends an incident. outcome is empty after a recovery.
func (r *record) resolve(outcome Outcome) {
	r.Outcome = cmp.Or(outcome, r.Outcome)
	r.Until = max(r.Lasted, r.Since+1)
	r.endConditions()
	if r.Finding.Until == 0 { // it has vanished rather than ended
		r.Finding.Until, r.Finding.Standing = r.Until, r.Finding.Standing.Ended()
		r.Standing = &r.Finding.Standing
	}
}

// find returns the newest incident that matches, or nil.
func (s *state) find(matches func(*record) bool) *record {
	for _, r := range slices.Backward(s.Incidents) {
		if matches(r) {
			return r
		}
	}
	return nil
}

// missesCalls reports whether a finding is about calls that did not happen. It may also come from missing spans.
func missesCalls(f *findings.Finding) bool {
	return f.Kind == findings.Silent || f.Kind == findings.Lag || f.Kind == findings.Traffic
}

// retract marks the incidents about missing calls that were not found again, after spans of their time had arrived.
func (s *state) retract(late []findings.Period, found map[*record]*findings.Finding) {
	for _, r := range s.Incidents {
		began := func(p findings.Period) bool {
			return r.Finding.Since >= p.Start.UnixMilli() && r.Finding.Since < p.End.UnixMilli()
		}
		if found[r] == nil && missesCalls(r.Finding) && !r.Hourly && !r.hasOpenCondition() && slices.ContainsFunc(late, began) {
			r.Retracted = true
		}
	}
}

// add opens an incident.
func (s *state) add(f *findings.Finding, o *observation) *record {
	r := &record{ID: s.newID(f), Since: f.Since, Opened: o.at.UnixMilli(), AlertSince: f.Since}
	r.replace(f, o)
	s.Incidents = append(s.Incidents, r)
	return r
}

// replace sets the finding of an incident.
func (r *record) replace(f *findings.Finding, o *observation) {
	earlier := r.Namespaces
	r.Namespaces = map[string][]string{}
	for _, name := range servicesOf(f) {
		r.Namespaces[name] = o.namespacesOf(name, f, earlier[name])
	}
	affectedIn := map[string][]string{}
	for _, name := range f.Affected.Named() {
		affectedIn[name] = o.namespacesOf(name, f, r.AffectedIn[name])
	}
	r.AffectedIn = affectedIn
	r.Finding, r.Key = f.Copy(), f.Incident
	r.Sidecars = maps.Clone(f.Sidecars)
	r.Finding.IncidentID = cmp.Or(r.PartOf, r.ID)
	r.Standing = &r.Finding.Standing
	r.Hourly = f.Hourly
	r.OngoingTitle = ""
	r.Provisional = f.Provisional
	r.addConditions(f.Conditions)
	r.addEntries(o, earlier)
	r.Seen, r.Lasted = o.at.UnixMilli(), cmp.Or(f.Until, o.at.UnixMilli())
	r.Reduced, r.Recompute = "", false
	r.Counts = nil
	if !r.isOpen() && f.Until != 0 {
		r.Until = f.Until
		if r.isDisplaced() { // its end is known after all
			r.Outcome = ""
		}
	}
}

// namespacesOf returns those of a service of a finding and of its sidecars. A sidecar's spans may lack a namespace if
// its name has one of the service. Any other may be another team's, and adds "", which no restricted user sees.
func (o *observation) namespacesOf(service string, f *findings.Finding, earlier []string) []string {
	own := o.namespaces[service]
	if own == nil { // it may have been silent for hours
		own = earlier
	}
	all := own
	for _, name := range sidecarsOf(f.Sidecars, service) {
		in := slices.Clone(o.namespaces[name])
		switch claimed := meshNamespace(name); {
		case slices.Contains(own, claimed):
			in = slices.DeleteFunc(in, func(namespace string) bool { return namespace == "" })
		case (own != nil || o.namespaces != nil) && !slices.Contains(in, claimed):
			in = append(in, "")
		}
		all = union(all, in)
	}
	return all
}

// shortened returns a series with no more values and digits than a chart needs. It keeps the peaks.
func shortened(s findings.Series) findings.Series {
	stride := max((len(s.Values)+maxValues-1)/maxValues, 1)
	out := findings.Series{Start: s.Start, Step: s.Step * int64(stride), Values: []*float64{}}
	for values := range slices.Chunk(s.Values, stride) {
		var peak *float64
		for _, v := range values {
			if v != nil && (peak == nil || *v > *peak) {
				short, _ := strconv.ParseFloat(strconv.FormatFloat(*v, 'g', 3, 64), 64)
				peak = &short
			}
		}
		out.Values = append(out.Values, peak)
	}
	return out
}

func rankOf(s findings.Severity) int {
	return slices.Index([]findings.Severity{findings.Minor, findings.Major, findings.Critical}, s)
}

// services returns the services that some findings name, and their sidecars, in order.
func services(found []*findings.Finding) []string {
	all := map[string]bool{}
	for _, f := range found {
		for _, name := range slices.AppendSeq(slices.Concat(servicesOf(f), f.Affected.Named()), maps.Keys(f.Sidecars)) {
			all[name] = true
		}
	}
	return slices.Sorted(maps.Keys(all))
}
