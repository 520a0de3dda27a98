package breakdown

import (
	"cmp"
	"slices"
	"time"
)

// The rules in this file are those of the trace page, in frontend/ui/src/model/critical-path.ts and
// self-time.ts. The tests of both read testdata/critical_paths.json.

// Interval is a span for CriticalTimes. Children are indexes, ordered by their start.
type Interval struct {
	Begin, Duration time.Duration
	Children        []int32
}

// CriticalTimes returns for each interval the time that it is itself on the critical path of root.
func CriticalTimes(intervals []Interval, root int32) []time.Duration {
	t := spanTree{list: make([]span, len(intervals))}
	for i, in := range intervals {
		begin := min(max(int64(in.Begin), -maxTime), maxTime)
		t.list[i] = span{begin: begin, end: begin + min(int64(in.Duration), maxTime), children: in.Children}
	}
	t.criticalPath(root)
	times := make([]time.Duration, len(intervals))
	for i := range times {
		times[i] = time.Duration(t.list[i].critical)
	}
	return times
}

// frame is a span whose critical path is being computed, backwards from its end.
type frame struct {
	span int32
	// begin is where the span begins, or its parent if that is later. The path after now is known.
	begin, now int64
	// byEnd[first:last] are the children, the latest end first. next is the next one to consider.
	first, next, last int
}

// criticalPath sets critical for a span and its descendants. The values add up to the span's duration.
//
// At any time, a span was waiting for the child that ended most recently. Between children, the span itself
// was busy. A child that outlives its parent counts only up to the parent's end.
func (t *spanTree) criticalPath(root int32) {
	t.enter(root, t.list[root].begin, t.list[root].end)
	for len(t.frames) > 0 {
		f := &t.frames[len(t.frames)-1]
		s := &t.list[f.span]
		child, ok := t.nextChild(f)
		if !ok {
			s.critical += f.now - f.begin
			t.frames, t.byEnd = t.frames[:len(t.frames)-1], t.byEnd[:f.first]
			continue
		}
		end := min(t.list[child].end, f.now)
		s.critical += f.now - end
		f.now = max(f.begin, t.list[child].begin)
		t.enter(child, f.now, end)
	}
}

func (t *spanTree) enter(span int32, begin, end int64) {
	first := len(t.byEnd)
	t.byEnd = append(t.byEnd, t.list[span].children...)
	slices.SortStableFunc(t.byEnd[first:], func(a, b int32) int { return cmp.Compare(t.list[b].end, t.list[a].end) })
	t.frames = append(t.frames, frame{span, begin, end, first, first, len(t.byEnd)})
}

// nextChild returns the child that the span of a frame waited for before f.now. The first one may run past
// the end. A later one that runs far past f.now was parallel to work that is already on the path.
func (t *spanTree) nextChild(f *frame) (int32, bool) {
	isFirst := f.next == f.first
	for f.next < f.last {
		i := t.byEnd[f.next]
		f.next++
		if c := &t.list[i]; (isFirst || c.endsBefore(f.now)) && c.begin < f.now && c.end > f.begin {
			return i, true
		}
	}
	return 0, false
}

// endsBefore reports whether a span has ended at a time, or has at most a quarter of its duration left.
// Clocks are coarse, and spans often end just after the next one has started.
func (s *span) endsBefore(at int64) bool { return s.end-at <= (s.end-s.begin)/4 }

// idle calls yield for each interval of a span in which none of its children runs. next is the child that
// starts at its end, or -1.
func (t *spanTree) idle(s *span, yield func(length int64, next int32)) {
	now := s.begin
	for _, i := range s.children {
		c := &t.list[i]
		begin, end := max(s.begin, c.begin), min(s.end, c.end)
		if end <= begin {
			continue
		}
		if begin > now {
			yield(begin-now, i)
		}
		now = max(now, end)
	}
	if s.end > now {
		yield(s.end-now, -1)
	}
}

// ownTime returns the time in which none of a span's children runs.
func (t *spanTree) ownTime(s *span) (own int64) {
	t.idle(s, func(length int64, _ int32) { own += length })
	return own
}
