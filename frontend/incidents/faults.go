package incidents

import (
	"slices"

	"github.com/clewtrace/clew/frontend/incidents/conditions"
	"github.com/clewtrace/clew/frontend/incidents/findings"
)

// This file says whether two findings in one place are one fault, whatever their times. A finding with few calls may
// not tell: then neither areTwoFaults nor areOneFault holds.

// areTwoFaults reports whether two findings contradict each other.
func areTwoFaults(a, b *findings.Finding) bool {
	switch {
	case a.Place != nil && a.Incident == b.Incident: // their other fields are those of one service each
		return false
	case !haveSameKind(a, b) || differ(a.StatusCode, b.StatusCode) || affectOtherCalls(a, b):
		return true
	}
	return !shareCause(a, b) && haveOtherErrors(a, b)
}

// areOneFault reports whether neither of two findings names an operation, an origin or a cause that the other lacks.
func areOneFault(a, b *findings.Finding) bool {
	switch {
	case areTwoFaults(a, b):
		return false
	case a.Place != nil || shareCause(a, b):
		return true
	}
	hasOwnCause := len(causesOf(a)) > 0 && b.AttributesCompared || len(causesOf(b)) > 0 && a.AttributesCompared
	return !hasOwnCause && !differ(a.Origin, b.Origin) && (a.Operation == b.Operation || hasError(a) && hasError(b))
}

// mayHaveFaultOf reports whether a finding has the place, kind and cause of an incident, as far as it shows them by now.
func (r *incident) mayHaveFaultOf(f *findings.Finding, now int64) bool {
	if !r.hasPlaceOf(f) || f.Environment != r.Finding.Environment || areTwoFaults(r.Finding, f) {
		return false
	}
	isWorse := rankOf(f.Severity) > max(rankOf(r.Finding.Severity), rankOf(r.alertSeverity())) // its alert could not be undone
	return areOneFault(r.Finding, f) || !isSettled(f, now) && !isWorse
}

// isSettled reports whether more calls are unlikely to change what a finding says.
func isSettled(f *findings.Finding, now int64) bool {
	return f.Until != 0 || elapsed(f.Since, now) > settlesAfter
}

// differ reports whether two values are both known, and not the same.
func differ[T ~string](a, b T) bool { return a != "" && b != "" && a != b }

// missesCalls reports whether a finding is about calls that did not happen. It may also come from missing spans.
func missesCalls(f *findings.Finding) bool {
	return f.Kind == findings.Silent || f.Kind == findings.Lag || f.Kind == findings.Traffic
}

func isSurge(f *findings.Finding) bool { return f.Kind == findings.Traffic && f.Now > f.Before }

// haveSameKind also holds for kinds that one fault passes through as it lasts.
func haveSameKind(a, b *findings.Finding) bool {
	isSlow := func(f *findings.Finding) bool { return f.Kind == findings.Slow || f.Kind == findings.Creep }
	stops := func(f *findings.Finding) bool { return f.Down || missesCalls(f) }
	return isSurge(a) == isSurge(b) && (a.Kind == b.Kind || isSlow(a) && isSlow(b) || stops(a) && stops(b))
}

// affectOtherCalls reports whether two findings in one place have no call in common.
func affectOtherCalls(a, b *findings.Finding) bool {
	origins := func(f *findings.Finding) []conditions.Minor {
		return slices.DeleteFunc(f.MinorConditions(), func(c conditions.Minor) bool { return c.IsSymptom })
	}
	// Whether a service that is gone shows in its own calls or in those of its callers depends on the minute.
	isInOnePlace := a.Incident == b.Incident && a.Dependency == b.Dependency && !a.EndsEnvironment && !b.EndsEnvironment
	haveOtherOrigins := isInOnePlace && (a.Minor == nil) == (b.Minor == nil) && !shareSubject(origins(a), origins(b))
	return haveOtherOrigins || differ(a.Operation, b.Operation) || differ(a.Statement, b.Statement) || anyCauses(a, b, findings.Cause.Excludes)
}

// shareSubject reports whether two lists have conditions of the same calls.
func shareSubject(a, b []conditions.Minor) bool {
	return slices.ContainsFunc(a, func(own conditions.Minor) bool {
		return slices.ContainsFunc(b, func(other conditions.Minor) bool { return own.Overlaps(other.Subject) })
	})
}

// hasError reports whether the message of a finding says what is wrong. That of slow calls only says who gave up.
func hasError(f *findings.Finding) bool { return f.Message != "" && f.Kind != findings.Slow }

// haveOtherErrors reports whether the messages of two findings differ. Equal texts never do, although the
// origin may have moved.
func haveOtherErrors(a, b *findings.Finding) bool {
	if !hasError(a) || !hasError(b) {
		return false
	}
	hasOtherText := findings.Wording(findings.Own, "", a.Message) != findings.Wording(findings.Own, "", b.Message)
	return hasOtherText && findings.Wording(a.Origin, "", a.Message) != findings.Wording(b.Origin, "", b.Message)
}

// causesOf leaves out what changed in all calls as a finding began, because a return of the fault cannot show that.
func causesOf(f *findings.Finding) []findings.Cause {
	return slices.DeleteFunc(slices.Clone(f.Causes), func(c findings.Cause) bool { return c.Changed })
}

func shareCause(a, b *findings.Finding) bool {
	return anyCauses(a, b, func(own, other findings.Cause) bool { return !own.Excludes(other) })
}

// anyCauses reports whether a test holds for an attribute that is a cause of both findings.
func anyCauses(a, b *findings.Finding, test func(own, other findings.Cause) bool) bool {
	return slices.ContainsFunc(causesOf(a), func(own findings.Cause) bool {
		return slices.ContainsFunc(causesOf(b), func(other findings.Cause) bool { return own.Attribute == other.Attribute && test(own, other) })
	})
}
