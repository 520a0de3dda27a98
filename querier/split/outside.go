package split

import (
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage"
)

// AnyOutside reports whether the snapshot may have spans that start outside a time range. It does not need Find.
func (f *Finder) AnyOutside(within storage.TimeRange) bool {
	for _, e := range f.s.Entries() {
		for _, b := range [...]storage.Bounds{snapshot.BoundsOf(&e.Normal), snapshot.BoundsOf(&e.OutOfWindow)} {
			if b.Traces > 0 && snapshot.Crosses(&b, within) {
				return true
			}
		}
	}
	for _, i := range f.s.Live() {
		if f.hasOutside(i, within) {
			return true
		}
	}
	return false
}

func (f *Finder) hasOutside(source int32, within storage.TimeRange) bool {
	return snapshot.Crosses(&f.s.Sources[source].Bounds, within)
}

// SourcesOutside returns those other sources of a trace of one source that have spans outside a time range, possibly
// twice. It is safe for concurrent use.
func (f *Finder) SourcesOutside(hash uint64, source int32, within storage.TimeRange) (others []int32) {
	f.EachSource(hash, func(other int32) {
		if other != source && f.hasOutside(other, within) {
			others = append(others, other)
		}
	})
	return others
}

// AnyContinuesOutside reports whether some trace of a source has SourcesOutside.
func (f *Finder) AnyContinuesOutside(source int32, within storage.TimeRange) bool {
	if f.continuing == nil || f.continuingOutside != within {
		f.findContinuing(within)
	}
	return f.continuing[source]
}

func (f *Finder) findContinuing(within storage.TimeRange) {
	f.continuing, f.continuingOutside = map[int32]bool{}, within
	f.EachOverlap(func(sources []int32, _ []uint64) {
		outside := 0
		for _, i := range sources {
			if f.hasOutside(i, within) {
				outside++
			}
		}
		for _, i := range sources {
			if outside > 1 || outside == 1 && !f.hasOutside(i, within) {
				f.continuing[i] = true
			}
		}
	})
}
