package read

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/columns"
)

var _ storage.MinuteCounter = (*Part)(nil)

// hasRollup reports whether a rollup section of the index is usable for the part. Rollups cover the whole
// block, so they are unusable if the block has both normal and out-of-window traces. Blocks before format
// 3 lack the section, and the manifest does not record which blocks these are.
func (p *Part) hasRollup(ctx context.Context, section index.Section) (bool, error) {
	if m := p.b.meta; m.Normal.Traces > 0 && m.Normal.Traces < m.Traces {
		return false, nil
	}
	h, err := p.b.Header(ctx)
	if err != nil {
		return false, p.b.IndexError(err)
	}
	return slices.ContainsFunc(h.Sections, func(s index.SectionPlace) bool { return s.ID == section }), nil
}

// Minutes implements storage.MinuteCounter.
func (p *Part) Minutes(ctx context.Context) (list []storage.SpanMinutes, ok bool, err error) {
	if ok, err := p.hasRollup(ctx, index.SectionStates); !ok {
		return nil, false, err
	}
	known, err := load(ctx, p.b.cache, p.b.key(partMinutes, 0, 0), func() (*spanRollups, int64, error) {
		const want = 1<<index.SectionOperations | 1<<index.SectionStates
		raw, err := p.b.Sections(ctx, want)
		if err != nil {
			return nil, 0, err
		}
		out := new(spanRollups)
		err = withSlot(ctx, func() error {
			x, err := raw.Decode(want)
			if err == nil {
				err = out.fill(x)
			}
			return err
		})
		return out, out.cost(), err
	})
	if err != nil {
		return nil, false, p.b.IndexError(err)
	}
	return known.list, known.complete, nil
}

// EachResource implements storage.MinuteCounter.
func (p *Part) EachResource(ctx context.Context, attributes []storage.Field, yield func(service string, values []storage.Value)) error {
	x, err := p.b.Index(ctx)
	if err != nil {
		return err
	}
	values, check := make([]storage.Value, len(attributes)), storage.NewCancelCheck(ctx)
	for _, r := range x.Tables.Resources {
		if err := check.Step(len(attributes)); err != nil {
			return err
		}
		for i, f := range attributes {
			values[i], _ = columns.ResourceValue(r.Raw, f.Key)
		}
		yield(r.Service, values)
	}
	return nil
}

// spanRollups is the cached result of Minutes.
type spanRollups struct {
	list     []storage.SpanMinutes
	complete bool
}

func (s *spanRollups) cost() int64 {
	n := int64(64)
	for i := range s.list {
		n += 128
		for k := range s.list[i].Minutes {
			n += 48 + 8*int64(cap(s.list[i].Minutes[k].Durations))
		}
	}
	return n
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
