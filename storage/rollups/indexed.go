package rollups

import "github.com/clewtrace/clew/storage"

// Blocks of format 3 have rollups of operations in another form. They have only coarse histograms, and
// nothing that depends on attributes.

// FitsFormat3 reports whether a view of operations can be derived from the result of FromMinutes.
func (v *View) FitsFormat3() bool { return !v.UsesAttributes() && !v.Percentiles }

// FromMinutes converts the rollup of a block of format 3.
func FromMinutes(list []storage.SpanMinutes) Packed {
	var out packer
	t := &Table{view: CoarseMinutes.view()}
	var p Point
	for i := range list {
		s := &list[i]
		k := Key{Service: s.Service, Name: s.Name, Kind: s.Kind, Status: s.Status}
		if s.OnMinute {
			k.State |= OnMinute
		}
		if !s.HasService {
			k.State |= NoServiceName
		}
		r, onHour := &row{table: t, key: weightedKey{k, 1}}, &row{table: t, key: weightedKey{k, 1}}
		onHour.key.State |= OnHour
		for _, m := range s.Minutes {
			p = Point{Minute: Minute(m.Minute), Calls: float64(m.Spans), Errors: float64(m.Errors), Durations: Histogram{Counts: p.Durations.Counts[:0], SumLow: m.Sum}}
			for _, d := range m.Durations {
				c := BucketCount{OfExponent(d.Exp), float64(d.Spans)}
				if s.NoDuration {
					c.Bucket = 0
				}
				p.Durations.Counts = append(p.Durations.Counts, c)
			}
			if s.OnMinute && m.Minute%60 == 0 {
				onHour.add(&p)
			} else {
				r.add(&p)
			}
		}
		out.row(r)
		out.row(onHour)
	}
	return out.out
}

// ToMinutes is the reverse of FromMinutes. ok is false if that form cannot express the counts.
func ToMinutes(p Packed) (list []storage.SpanMinutes, ok bool) {
	ok = true
	EachSeries(View{By: ByService | ByName | ByKind | ByStatus | ByState, Step: 1, Durations: true}, []Packed{p}, func(k Key, points []*Point) {
		ok = ok && k.State&Unusual == 0
		var timed, instant []storage.MinuteCount
		for _, p := range points {
			ok = ok && p.Durations.SumHigh == 0
			counts := p.Durations.Counts
			if len(counts) > 0 && counts[0].Bucket == 0 {
				instant, counts = append(instant, minuteCount(&k, p.Minute, counts[:1], 0)), counts[1:]
			}
			if len(counts) > 0 {
				timed = append(timed, minuteCount(&k, p.Minute, counts, p.Durations.SumLow))
			}
		}
		for i, minutes := range [][]storage.MinuteCount{instant, timed} {
			if len(minutes) > 0 {
				list = append(list, storage.SpanMinutes{Service: k.Service, Name: k.Name, HasService: k.State&NoServiceName == 0,
					Kind: k.Kind, Status: k.Status, OnMinute: k.State&OnMinute != 0, NoDuration: i == 0, Minutes: minutes})
			}
		}
	})
	return list, ok
}

func minuteCount(k *Key, at Minute, counts []BucketCount, sum uint64) storage.MinuteCount {
	m := storage.MinuteCount{Minute: uint32(at), Spans: uint32(sumOf(counts)), Sum: sum}
	if k.Status == storage.StatusError {
		m.Errors = m.Spans
	}
	for _, c := range counts {
		m.Durations = append(m.Durations, storage.DurationCount{Exp: c.Bucket.Exponent(), Spans: uint32(c.Count)})
	}
	return m
}
