// Package format3 converts the rollups of operations that blocks of format 3 have. Those have only coarse histograms, and
// nothing that depends on attributes.
package format3

import (
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
)

// Fits reports whether a view of operations can be derived from the result of FromMinutes.
func Fits(v *rollups.View) bool { return !v.UsesAttributes() && !v.Percentiles }

// FromMinutes converts the rollup of a block.
func FromMinutes(list []storage.SpanMinutes) (out rollups.Packed) {
	for i := range list {
		s := &list[i]
		k := rollups.Key{Service: s.Service, Name: s.Name, Kind: s.Kind, Status: s.Status}
		if s.OnMinute {
			k.State |= rollups.OnMinute
		}
		if !s.HasService {
			k.State |= rollups.NoServiceName
		}
		within := rollups.Series{Key: k}
		onHour := rollups.Series{Key: k}
		onHour.State |= rollups.OnHour
		for _, m := range s.Minutes {
			to := &within
			if s.OnMinute && m.Minute%60 == 0 {
				to = &onHour
			}
			to.Points = append(to.Points, pointOf(&m, s.NoDuration))
		}
		out = out.WithSeries(rollups.CoarseMinutes, within, onHour)
	}
	return out
}

func pointOf(m *storage.MinuteCount, noDuration bool) rollups.Point {
	p := rollups.Point{Minute: rollups.Minute(m.Minute), Calls: float64(m.Spans), Errors: float64(m.Errors)}
	p.Durations.SumLow = m.Sum
	for _, d := range m.Durations {
		c := rollups.BucketCount{Bucket: rollups.OfExponent(d.Exp), Count: float64(d.Spans)}
		if noDuration {
			c.Bucket = 0
		}
		p.Durations.Counts = append(p.Durations.Counts, c)
	}
	return p
}

// ToMinutes is the reverse of FromMinutes. ok is false if that form cannot express the counts.
func ToMinutes(p rollups.Packed) (list []storage.SpanMinutes, ok bool) {
	ok = true
	rollups.EachSeries(rollups.View{By: rollups.ByService | rollups.ByName | rollups.ByKind | rollups.ByStatus | rollups.ByState, Step: 1, Durations: true}, []rollups.Packed{p}, func(k rollups.Key, points []*rollups.Point) {
		ok = ok && k.State&rollups.Unusual == 0
		var timed, instant []storage.MinuteCount
		for _, p := range points {
			ok = ok && p.Durations.SumHigh == 0
			counts := p.Durations.Counts
			if len(counts) > 0 && counts[0].Bucket == 0 {
				instant = append(instant, minuteCount(&k, p.Minute, counts[:1], 0))
				counts = counts[1:]
			}
			if len(counts) > 0 {
				timed = append(timed, minuteCount(&k, p.Minute, counts, p.Durations.SumLow))
			}
		}
		for i, minutes := range [][]storage.MinuteCount{instant, timed} {
			if len(minutes) > 0 {
				list = append(list, storage.SpanMinutes{Service: k.Service, Name: k.Name, HasService: k.State&rollups.NoServiceName == 0,
					Kind: k.Kind, Status: k.Status, OnMinute: k.State&rollups.OnMinute != 0, NoDuration: i == 0, Minutes: minutes})
			}
		}
	})
	return list, ok
}

func minuteCount(k *rollups.Key, at rollups.Minute, counts []rollups.BucketCount, sum uint64) storage.MinuteCount {
	m := storage.MinuteCount{Minute: uint32(at), Sum: sum}
	for _, c := range counts {
		m.Durations = append(m.Durations, storage.DurationCount{Exp: c.Bucket.Exponent(), Spans: uint32(c.Count)})
		m.Spans += uint32(c.Count)
	}
	if k.Status == storage.StatusError {
		m.Errors = m.Spans
	}
	return m
}
