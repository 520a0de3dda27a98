package incidents

import (
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/findings"
)

// likeness says whether two findings in one place look like one fault, whatever their times.
type likeness int

const (
	alike likeness = iota
	// unconfirmed means that only one of them names an operation or a cause. The other may have too few calls for it.
	unconfirmed
	// different means that they contradict each other.
	different
)

func likenessOf(a, b *findings.Finding) likeness {
	if a.Place != nil && a.Incident == b.Incident { // their other fields are those of one service each
		return alike
	}
	if !haveSameKind(a, b) || differ(a.StatusCode, b.StatusCode) || affectOtherCalls(a, b) {
		return different
	}
	if slices.Contains(compareCauses(a, b), alike) {
		return alike
	}
	if haveOtherErrors(a, b) {
		return different
	}
	hasOwnCause := len(causesOf(a)) > 0 && b.AttributesCompared || len(causesOf(b)) > 0 && a.AttributesCompared
	sharesMessage := hasError(a) && hasError(b)
	if hasOwnCause || a.Operation != b.Operation && !sharesMessage || differ(a.Origin, b.Origin) {
		return unconfirmed
	}
	return alike
}

// differ reports whether two values are both known, and not the same.
func differ[T ~string](a, b T) bool { return a != "" && b != "" && a != b }

// haveSameKind also holds for kinds that one fault passes through as it lasts.
func haveSameKind(a, b *findings.Finding) bool {
	isSlow := func(f *findings.Finding) bool { return f.Kind == findings.Slow || f.Kind == findings.Creep }
	isSurge := func(f *findings.Finding) bool { return f.Kind == findings.Traffic && f.Now > f.Before }
	stops := func(f *findings.Finding) bool { return f.Down || missesCalls(f) }
	return isSurge(a) == isSurge(b) && (a.Kind == b.Kind || isSlow(a) && isSlow(b) || stops(a) && stops(b))
}

// affectOtherCalls reports whether two findings in one place have no call in common.
func affectOtherCalls(a, b *findings.Finding) bool {
	haveOtherCallers := a.Dependency != "" && b.Dependency != "" && !nameEachOther(a, b)
	return haveOtherCallers || differ(a.Operation, b.Operation) || differ(a.Statement, b.Statement) || differ(a.Peer, b.Peer) ||
		slices.Contains(compareCauses(a, b), different)
}

// areOfNamesakes reports whether the services of two findings have one name, but are in different namespaces.
func areOfNamesakes(a, b *findings.Finding) bool {
	if a.ServiceNamespace == nil || b.ServiceNamespace == nil {
		return false
	}
	return a.Service == b.Service && *a.ServiceNamespace != *b.ServiceNamespace
}

// nameEachOther reports whether one of two findings names the service of the other.
func nameEachOther(a, b *findings.Finding) bool {
	return slices.Contains(a.Services(), b.Service) || slices.Contains(b.Services(), a.Service)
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

// compareCauses has a result for each attribute that is a cause of both findings.
func compareCauses(a, b *findings.Finding) (results []likeness) {
	for _, own := range causesOf(a) {
		for _, other := range causesOf(b) {
			switch {
			case own.Attribute != other.Attribute:
			case own.Excludes(other):
				results = append(results, different)
			default:
				results = append(results, alike)
			}
		}
	}
	return results
}
