package engine

import (
	"math"
	"slices"

	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/internal/validtext"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/valuefilter"
)

// NewSearch compiles a Jaeger search for evaluation on columns. A source's own Search method is cheaper (see
// storage/block/search), but sees spans only as they are stored.
//
// If a span has several attributes with the same key, the first one counts, as it does everywhere in columns.
func NewSearch(q *storage.Query) *Program {
	var all condition = constant(true)
	var reads []storage.Field
	add := func(c condition) { all = joined[conjunction](all, c) }
	one := func(c *byValue) *byValue {
		reads = append(reads, c.Fields...)
		return c
	}
	if q.Service != "" {
		add(one(textIs(storage.OfService, q.Service)))
	}
	if q.Operation != "" {
		add(one(textIs(storage.OfName, q.Operation)))
	}
	if q.MinDuration > 0 || q.MaxDuration > 0 {
		c := fieldFits(storage.Field{Of: storage.OfDuration}, datum.FromNumber(traceql.Duration), nil)
		c.ranged, c.lo, c.hi = true, math.MinInt64, math.MaxInt64
		if q.MinDuration > 0 {
			c.lo = int64(q.MinDuration)
		}
		if q.MaxDuration > 0 {
			c.hi = int64(q.MaxDuration)
		}
		c.fits = func(v *traceql.Value) bool { return v.N >= c.lo && v.N <= c.hi }
		add(one(c))
	}
	for _, t := range q.Tags {
		var way condition
		for _, c := range tagConditions(t) {
			if one(c); way == nil {
				way = c
			} else {
				way = joined[disjunction](way, c)
			}
		}
		add(way)
	}
	match := pipeline{selecting{filter{all}}}
	return &Program{stages: match, match: match, mayMatch: all, wanted: wantedBy(all), perSpan: true, within: storage.TimeRange{Start: q.Start, End: q.End}, reads: reads}
}

// tagConditions returns the alternative conditions under which a span matches a tag; see storage.Tag.
func tagConditions(t storage.Tag) []*byValue {
	m := columns.CompileTag(t)
	fits := func(v *storage.Value) traceql.Value { return *verdictValue(m.Fits(v)) }
	var ways []*byValue
	for _, place := range []storage.FieldOf{storage.OfResource, storage.OfScope, storage.OfSpan} {
		c := fieldFits(storage.Field{Of: place, Key: t.Key}, fits, truth)
		c.wantText(t.Value)
		ways = append(ways, c)
	}
	ways = append(ways, fieldFits(storage.Field{Of: storage.OfEvent, Key: t.Key}, func(v *storage.Value) traceql.Value {
		return *verdictValue(slices.ContainsFunc(v.List, func(e storage.Value) bool { return m.Fits(&e) }))
	}, truth))
	if m.Kind >= 0 {
		ways = append(ways, fieldFits(storage.Field{Of: storage.OfKind}, datum.FromNumber(traceql.Int), func(v *traceql.Value) bool { return v.N == int64(m.Kind) }))
	}
	if m.Status >= 0 {
		ways = append(ways, fieldFits(storage.Field{Of: storage.OfStatus}, datum.FromNumber(traceql.Int), func(v *traceql.Value) bool { return (v.N == int64(m.Status)) != m.StatusNot }))
	}
	if m.StatusText && t.Value != "" {
		ways = append(ways, textIs(storage.OfStatusMessage, t.Value))
	}
	for of, asked := range map[storage.FieldOf]bool{storage.OfScopeName: m.ScopeName, storage.OfScopeVersion: m.ScopeVer} {
		if asked {
			c := textIs(of, t.Value)
			c.null = t.Value == "" // a missing value counts as empty
			ways = append(ways, c)
		}
	}
	wanted := valuefilter.Tag(t)
	for _, c := range ways {
		c.wanted = wanted
		if wanted != nil {
			c.selectivity = rareValue / float64(len(ways))
		}
	}
	return ways
}

// textIs returns the condition that a field equals a string.
func textIs(of storage.FieldOf, want string) *byValue {
	c := fieldFits(storage.Field{Of: of}, datum.FromAttribute, func(v *traceql.Value) bool { return v.Type == traceql.String && validtext.Matches(want, v.S) })
	c.wantText(want)
	return c
}

// wantText sets the fast paths of a condition that holds for one string, unless that may stand for others.
func (c *byValue) wantText(want string) {
	if !validtext.MayBeRepaired(want) {
		c.text, c.equal = func(s string) bool { return s == want }, &want
	}
}

// fieldFits returns the condition that a field's converted value satisfies fits.
func fieldFits(f storage.Field, convert func(*storage.Value) traceql.Value, fits func(*traceql.Value) bool) *byValue {
	return &byValue{Columns: &scan.Columns{Fields: []storage.Field{f}, Convert: convert}, fits: fits, unitCost: 10, selectivity: 0.1}
}
