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
	// Hidden has the negative counts of the spans in Series that do not count, such as duplicates.
	Hidden Packed
	// Folded reports whether the rollup has OtherOperations in place of some that the view asks for. The
	// counts of single spans cannot be subtracted from it then.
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
}

// Serves reports whether a view can be derived from the rollups, and returns a Stored without its series.
func (i *Info) Serves(rules *derived.Rules, subject Subject, v *View) (r Stored, ok bool) {
	if v.Weighted && i.WeightsID != rules.WeightsID() {
		return r, false
	}
	if subject == Edges {
		return Stored{Uncounted: i.Uncounted}, true
	}
	if v.By&ByOperation != 0 {
		if r.Folded = v.hasAny(i.Folded); i.OperationsID != rules.OperationsID() {
			return r, false
		}
	}
	return r, v.By&ByName == 0 || !v.hasAny(i.WithoutNames)
}
