package rollups

import (
	"context"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/trace"
)

// Block is a source that may have stored rollups.
type Block interface {
	// Rollup returns stored counts from which a view can be derived, under the rules of the context. ok is
	// false if the spans must be scanned.
	Rollup(ctx context.Context, subject Subject, v View) (r Stored, ok bool, err error)
	// EachResource calls yield with the service of each resource and its values for the given attributes.
	// A missing attribute has type None. Some resources may have no spans. The values slice is reused
	// between calls.
	EachResource(ctx context.Context, attributes []storage.Field, yield func(service string, values []storage.Value)) error
}

// Stored is a rollup of a block. It is shared, and must not be modified.
type Stored struct {
	Series Packed
	// Info says how Series was counted.
	Info *Info
	// Hidden has the negative counts of the spans in Series that do not count, such as duplicates.
	Hidden Packed
	// Folded reports whether the rollup has OtherOperations, other environments or no revision in place of some that the
	// view asks for. The counts of single spans cannot be subtracted from it then.
	Folded bool
	// Uncounted lists the traces whose edges are missing, because they are larger than a row group.
	Uncounted []trace.ID
}

// In returns the counts of the spans that count, in a view that the rollup serves.
func (s *Stored) In(v View) Packed { return Reduce(v, s.Series, s.Hidden) }

// Tier is one of the resolutions in which a block stores its rollups. The numbers are part of the format.
type Tier uint8

// The tiers.
const (
	CoarseMinutes Tier = 0
	FineMinutes   Tier = 1
	FineHours     Tier = 2

	Tiers = 3
)

func (t Tier) view() View {
	v := Finest
	if v.Percentiles = t != CoarseMinutes; t == FineHours {
		v.Step = 60
	}
	return v
}

// Tier returns the smallest tier from which the view can be derived.
func (v *View) Tier() Tier {
	switch {
	case v.Step%60 == 0 && v.Phase%60 == 0:
		return FineHours
	case v.Percentiles:
		return FineMinutes
	}
	return CoarseMinutes
}

// Info says how the rollups of a block were counted, and what they lack.
type Info struct {
	// OperationsID and WeightsID are those of the derived.Rules.
	OperationsID, WeightsID string
	// The sorted services whose span names were dropped, and those whose operations were folded.
	WithoutNames, Folded []string
	Uncounted            []trace.ID // see Stored

	// EnvironmentsID is that of the derived.Rules too. It and the following fields are empty in format 4.
	EnvironmentsID string
	// Graph is OutcomeGraph, or 0 if some removed spans were counted without stages.
	Graph int
	// LacksNoParent reports whether some removed spans were counted in format 4, which does not have that State.
	LacksNoParent bool
	// FoldedEnvironments reports whether some spans are in derived.OtherEnvironments. Environments then has the
	// sorted names of those to which none of these spans belong.
	FoldedEnvironments bool
	Environments       []string

	// Facts is the version of the functions that give spans and edges their facts, or 0 before format 6.
	Facts int
	// FoldedRevisions has the sorted services that had more than MaxRevisions.
	FoldedRevisions []string

	// Dialects identifies the table of the derived.Rules. It is 0 before format 7.
	Dialects int
}

// OutcomeFacts is the version of the facts. It is stored. The facts also depend on the table of dialects.
const OutcomeFacts = 2

// The versions of the rules by which the edges of the service graph are found. They are stored.
const (
	FirstGraph   = 1
	EarlierGraph = 2
	StagedGraph  = 3 // a span with a stage is no call
	OutcomeGraph = 4 // a call has an outcome, and counts once; it also depends on the table of dialects
)

func infoOf(rules *derived.Rules) Info {
	return Info{OperationsID: rules.OperationsID(), WeightsID: rules.WeightsID(), EnvironmentsID: rules.EnvironmentsID(),
		Graph: OutcomeGraph, Facts: OutcomeFacts, Dialects: rules.Dialects()}
}

// IsCurrent reports whether the rollups were counted in the present format, by the table of dialects of some rules.
// Other rollups of rows are never used, and those of removed spans only as Built.Converted returns them.
func (i *Info) IsCurrent(rules *derived.Rules) bool { return i.Dialects == rules.Dialects() }

// Serves returns some series of current rollups as a Stored. ok reports whether they have the weights, operations and
// names that a view needs under a tenant's rules. For environments, see Stored.WithEnvironments.
func (i *Info) Serves(rules *derived.Rules, subject Subject, v *View, series Packed) (r Stored, ok bool) {
	r.Info, r.Series = i, series
	if v.Weighted && i.WeightsID != rules.WeightsID() {
		return r, false
	}
	if subject == Edges {
		r.Uncounted = i.Uncounted
		return r, true
	}
	if v.By&ByFacts != 0 && v.hasAny(i.FoldedRevisions) {
		r.Folded = true
		if v.ExactFacts {
			return r, false
		}
	}
	if v.By&ByOperation != 0 {
		r.Folded = r.Folded || v.hasAny(i.Folded)
		if i.OperationsID != rules.OperationsID() {
			return r, false
		}
	}
	return r, v.By&ByName == 0 || !v.hasAny(i.WithoutNames)
}
