package read

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/format3"
)

// hasFormat3Section reports whether a rollup section of format 3 is usable for the part. These rollups
// cover the whole block, so they are unusable if it has both normal and out-of-window traces.
func (p *Part) hasFormat3Section(ctx context.Context, section index.Section) (bool, error) {
	if m := p.b.Meta(); m.Normal.Traces > 0 && m.Normal.Traces < m.Traces {
		return false, nil
	}
	return p.b.hasSection(ctx, section)
}

type format3Rollup struct {
	series   rollups.Packed
	complete bool
}

// format3Rollup returns the rollup of operations of a block of format 3.
func (p *Part) format3Rollup(ctx context.Context) (series rollups.Packed, ok bool, err error) {
	if ok, err := p.hasFormat3Section(ctx, index.SectionStates); !ok {
		return nil, false, err
	}
	known, err := cache.Load(ctx, p.b.Cache, p.b.Key(cache.Minutes, 0, 0), func() (*format3Rollup, int64, error) {
		x, _, err := p.b.DecodeSections(ctx, index.Sections(index.SectionStates))
		if err != nil {
			return nil, 0, err
		}
		out := new(format3Rollup)
		err = load.WithSlot(ctx, func() error {
			var s spanRollups
			err := s.fill(x)
			if out.complete = s.complete; s.complete {
				out.series = format3.FromMinutes(s.list)
			}
			return err
		})
		return out, 64 + int64(cap(out.series)), err
	})
	if err != nil {
		return nil, false, p.b.IndexError(err)
	}
	return known.series, known.complete, nil
}

// spanRollups is the rollup of a block's operations by span state.
type spanRollups struct {
	list     []storage.SpanMinutes
	complete bool
}

// fill splits the rollup of each operation by span state.
func (s *spanRollups) fill(x *index.Index) error {
	states := x.States
	for i := range x.Operations {
		o := &x.Operations[i]
		if !sumsFit(o.Minutes) {
			return nil
		}
		rest := copyRollup(o.Minutes)
		for ; len(states) > 0 && int(states[0].Operation) == i; states = states[1:] {
			state := states[0].State
			if state&index.OtherServiceName != 0 || state&index.StatusOther == index.StatusOther {
				return nil // the rollup does not record the actual service name or status
			}
			own := copyRollup(states[0].Minutes)
			if !subtract(rest, own) {
				return object.Corruptf("operation %d: more spans in a state than there are", i)
			}
			s.add(o, state, own)
		}
		s.add(o, 0, rest)
	}
	s.complete = true
	return nil
}

func (s *spanRollups) add(o *index.OperationStats, state index.SpanState, minutes []storage.MinuteCount) {
	minutes = slices.DeleteFunc(minutes, func(m storage.MinuteCount) bool { return m.Spans == 0 })
	if len(minutes) == 0 {
		return
	}
	s.list = append(s.list, storage.SpanMinutes{
		Service: o.Service, Name: o.Name, HasService: state&index.NoServiceName == 0,
		Kind: o.Kind, Status: int32(state & index.StatusOther),
		OnMinute: state&index.OnMinute != 0, NoDuration: state&index.NoDuration != 0,
		Minutes: minutes,
	})
}

// sumsFit reports whether it is certain that no sum of durations overflowed. Spans without a start time
// can cause an overflow.
func sumsFit(list []index.MinuteStats) bool {
	for i := range list {
		most := 0.0
		for _, d := range list[i].Durations {
			most += float64(d.Count) * float64(uint64(1)<<d.Exp)
		}
		if most >= 1<<63 {
			return false
		}
	}
	return true
}

// copyRollup converts a rollup to a new slice of storage.MinuteCount.
func copyRollup(list []index.MinuteStats) []storage.MinuteCount {
	out := make([]storage.MinuteCount, len(list))
	for i := range list {
		m := &list[i]
		out[i] = storage.MinuteCount{Minute: m.Minute, Spans: m.Spans, Errors: m.Errors, Sum: m.DurationSum, Durations: make([]storage.DurationCount, len(m.Durations))}
		for k, d := range m.Durations {
			out[i].Durations[k] = storage.DurationCount{Exp: d.Exp, Spans: d.Count}
		}
	}
	return out
}

// subtract subtracts the rollup some from the rollup from. It returns false if from does not contain all
// the spans.
func subtract(from, some []storage.MinuteCount) bool {
	at := 0
	for i := range some {
		for at < len(from) && from[at].Minute < some[i].Minute {
			at++
		}
		if at == len(from) || from[at].Minute != some[i].Minute || from[at].Spans < some[i].Spans {
			return false
		}
		from[at].Spans -= some[i].Spans
		from[at].Errors -= some[i].Errors
		from[at].Sum -= some[i].Sum
		all, bucket := from[at].Durations, 0
		for _, d := range some[i].Durations {
			for bucket < len(all) && all[bucket].Exp < d.Exp {
				bucket++
			}
			if bucket == len(all) || all[bucket].Exp != d.Exp || all[bucket].Spans < d.Spans {
				return false
			}
			all[bucket].Spans -= d.Spans
		}
	}
	return true
}
