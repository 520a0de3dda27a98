package scan

import (
	"slices"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
)

// Reads returns the columns that hold the values of a field. Fields that depend on other spans have none.
func Reads(f *traceql.Field) []storage.Field {
	if f.Intrinsic.Info().Origin == traceql.Derived {
		return slices.Clip(derivations[f.Intrinsic].reads())
	}
	if f.Scope == traceql.ScopeTrace {
		return []storage.Field{{Of: storage.OfSpan, Key: f.Name}}
	}
	if from := ColumnsOf(f); from != nil {
		return from.Fields
	}
	return nil
}

// Hints returns what must be prefetched beside Reads, as for a field that depends on other spans. b may be nil.
func Hints(f *traceql.Field, b storage.Batch) []storage.Field {
	switch _, listed := b.(storage.Counted); {
	case f.Intrinsic == traceql.SpanCallOutcome:
		return slices.Concat(rollups.CallFields(usualRules), Hints(&traceql.Field{Intrinsic: traceql.SpanClass, Parent: true}, b))
	case f.Intrinsic == traceql.SpanClass:
		return append(Hints(&traceql.Field{Parent: f.Parent}, b), storage.Field{Of: storage.OfParentless})
	case !DependsOnTrace(*f), f.Intrinsic == traceql.TraceDuration, IsTraceField(f.Intrinsic) && listed:
		return nil
	case IsTraceField(f.Intrinsic):
		return []storage.Field{{Of: storage.OfParentless}, {Of: storage.OfStart}, {Of: storage.OfSpanID}, {Of: storage.OfName}, {Of: storage.OfService}}
	case f.Intrinsic == traceql.NestedSetParent:
		return []storage.Field{{Of: storage.OfParentless}, {Of: storage.OfTree}}
	}
	return columnOf(storage.OfTree)
}

// AllAttributes stands for all attributes except those of links.
var AllAttributes = []storage.Field{{Of: storage.OfAttributes}, {Of: storage.OfResource}, {Of: storage.OfScope}, {Of: storage.OfEvent}}

// Bytes estimates the bytes that reading the fields takes from storage. Repeated fields count once.
func Bytes(b storage.Batch, fields []storage.Field) (n int64) {
	for i, f := range fields {
		if !slices.Contains(fields[:i], f) {
			n += b.Bytes(f)
		}
	}
	return n
}
