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
	// Info says how Series was counted. It is nil for a block before format 4.
	Info *Info
	// Hidden has the negative counts of the spans in Series that do not count, such as duplicates.
	Hidden Packed
	// Folded reports whether the rollup has OtherOperations, other environments or no revision in place of some that the
	// view asks for. The counts of single spans cannot be subtracted from it then.
	Folded bool
	// Guessed reports whether the facts in Series are those of Info.GuessFacts.
	Guessed bool
	// Outdated reports whether Series has facts or errors by another version of the dialects than the rules have. The
	// counts of single spans cannot be subtracted from it then either.
	Outdated bool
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
	// Graph is the version of the rules for edges and stages, or 0 if that is not one version. See GraphUnder.
	Graph int
	// LacksNoParent reports whether some spans were counted in format 4, which does not have that State.
	LacksNoParent bool
	// FoldedEnvironments reports whether some spans are in derived.OtherEnvironments. Environments then has the
	// sorted names of those to which none of these spans belong.
	FoldedEnvironments bool
	Environments       []string

	// Facts is the version of the functions that give spans and edges their facts. See FactsUnder.
	Facts int
	// FoldedRevisions has the sorted services that had more than MaxRevisions.
	FoldedRevisions []string

	// Dialects is that of the derived.Rules, or 0 before format 7.
	Dialects int
}

// The versions of the facts. They are stored.
const (
	FirstFacts   = 1
	OutcomeFacts = 2 // they also depend on the version of the dialects
)

// FactsUnder returns the version of the facts that goes with some derived.Rules, or 0 if they have none.
func FactsUnder(rules *derived.Rules) int {
	switch {
	case rules.HasOutcomes():
		return OutcomeFacts
	case rules.HasFacts():
		return FirstFacts
	}
	return 0
}

// The versions of the rules by which the edges of the service graph are found. They are stored.
const (
	FirstGraph   = 1 // of 0.2.0
	EarlierGraph = 2 // of the earlier generation of derived.Rules
	StagedGraph  = 3 // a span with a stage is no call
	OutcomeGraph = 4 // a call has an outcome, and counts once; it also depends on the version of the dialects
)

// GraphUnder returns the version of the service graph's rules that goes with some derived.Rules.
func GraphUnder(rules *derived.Rules) int {
	switch {
	case rules.Earlier():
		return EarlierGraph
	case rules.HasOutcomes():
		return OutcomeGraph
	}
	return StagedGraph
}

func infoOf(rules *derived.Rules) Info {
	i := Info{OperationsID: rules.OperationsID(), WeightsID: rules.WeightsID(), EnvironmentsID: rules.EnvironmentsID()}
	if !rules.Earlier() {
		i.Graph = GraphUnder(rules)
	}
	i.Facts = FactsUnder(rules)
	i.Dialects = rules.Dialects()
	return i
}

// IsFormat4 reports whether the keys lack the fields of ByFormat5.
func (i *Info) IsFormat4() bool { return i.EnvironmentsID == "" }

func (i *Info) graph() int {
	if i.IsFormat4() {
		return EarlierGraph
	}
	return i.Graph
}

// DiffersInStages reports whether a view depends on stages, and the rollups or some rules know none, but not
// both. The rollups then serve the view only if none of their spans can have a stage.
func (i *Info) DiffersInStages(rules *derived.Rules, subject Subject, v *View) bool {
	differs := i.graph() == 0 || (i.graph() == EarlierGraph) != rules.Earlier()
	return differs && (subject == Edges || v.By&ByStage != 0)
}

// MayHaveStages reports whether any span in the rollups can have a stage. operations are those of all parts.
func (i *Info) MayHaveStages(operations [Parts]Packed) bool {
	for _, p := range operations {
		for e := range p.Entries {
			if derived.MayHaveStage(e.Key().Name) {
				return true
			}
		}
	}
	return len(i.WithoutNames) > 0
}

// Serves reports whether a view can be derived from some series of the rollups, and returns them as a Stored. It
// does not look at stages, environments and facts: see DiffersInStages, View.Accepts, Stored.WithEnvironments and Stored.WithFacts.
func (i *Info) Serves(rules *derived.Rules, subject Subject, v *View, series Packed) (r Stored, ok bool) {
	r.Info, r.Series = i, series
	if v.Weighted && !i.hasWeightsOf(rules, series) {
		return r, false
	}
	if subject == Edges {
		r.Uncounted = i.Uncounted
		return r, true
	}
	if v.By&ByNoParent != 0 && (i.IsFormat4() || i.LacksNoParent) {
		return r, false
	}
	if v.By&ByOperation != 0 {
		r.Folded = v.hasAny(i.Folded)
		if !i.hasOperationsOf(rules, v, series) {
			return r, false
		}
	}
	return r, v.By&ByName == 0 || !v.hasAny(i.WithoutNames)
}

// hasOperationsOf reports whether the series of a view's services have the operations that some rules give. Those of
// older generations often do, which spares a store the scans while the compactor rewrites it.
func (i *Info) hasOperationsOf(rules *derived.Rules, v *View, series Packed) bool {
	if i.OperationsID == rules.OperationsID() {
		return true
	}
	keeps := keptOperations(i.OperationsID, rules)
	if keeps == nil {
		return false
	}
	wanted := serviceSet(v.Services)
	for e := range series.Entries {
		if k := e.Key(); (wanted == nil || wanted[k.Service]) && !keeps(k.Name, k.Operation) {
			return false
		}
	}
	return true
}

// hasWeightsOf reports whether some series of the rollups have the weights that some rules would give their spans.
func (i *Info) hasWeightsOf(rules *derived.Rules, series Packed) bool {
	if i.WeightsID == rules.WeightsID() {
		return true
	}
	keeps := rules.KeepsWeights(i.WeightsID)
	if keeps == nil {
		return false
	}
	for e := range series.Entries {
		k := e.Key()
		for _, n := range []Node{{Name: k.Service}, k.Client, k.Server} {
			if n.Kind == Service && !keeps(n.Name) {
				return false
			}
		}
	}
	return true
}

// keptOperations returns the test whether spans keep an operation that they got from the function of an ID. It returns
// nil unless that function has the same patterns as some rules, and an earlier format or another version of the dialects.
func keptOperations(id string, rules *derived.Rules) func(name, operation string) bool {
	ofFormat5 := rules.ForFormat(firstFormatWithEnvironments)
	dialects := derived.DialectsIn(id)
	fromFormat6 := func(name, operation string) bool {
		return !rules.HasOutcomes() || rules.KeepsOperationOf(dialects, name, operation)
	}
	fromFormat5 := func(name, operation string) bool {
		return !rules.HasFacts() || rules.KeepsOperationOfFormat5(name, operation) && fromFormat6(name, operation)
	}
	switch {
	case id == rules.ForFormat(firstFormatWithEnvironments-1).OperationsID():
		return func(name, operation string) bool {
			return ofFormat5.KeepsOperation(name, operation) && fromFormat5(name, operation)
		}
	case rules.HasFacts() && id == ofFormat5.OperationsID():
		return fromFormat5
	case !rules.HasOutcomes():
		return nil
	case id == rules.ForFormat(derived.FirstFormatWithFacts).OperationsID(), id == rules.WithDialects(dialects).OperationsID():
		return fromFormat6
	}
	return nil
}
