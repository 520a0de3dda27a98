package outline

import (
	"cmp"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/breakdown"
)

// Part is the time that some spans themselves, without their children, are on the critical path.
type Part struct {
	Time  time.Duration
	Share float64 // of the path
	Spans int
	// Longest is the span with the most of that time.
	Longest *Node
}

// CriticalPath says where the time of the trace went, by service and by the name of a span in its service. The largest
// parts come first.
func (t *Tree) CriticalPath() (services, operations []Part) {
	begin, length := t.Bounds()
	// As on the trace page, the roots are the children of one span that covers the trace.
	intervals := make([]breakdown.Interval, len(t.All)+1)
	intervals[len(t.All)] = breakdown.Interval{Duration: length, Children: indexesOf(t.Roots)}
	for _, n := range t.All {
		intervals[n.Index] = breakdown.Interval{Begin: n.Begin().Sub(begin), Duration: n.Duration(), Children: indexesOf(n.Children)}
	}
	times := breakdown.CriticalTimes(intervals, int32(len(t.All)))
	services = t.parts(times, func(*Node) string { return "" })
	return services, t.parts(times, func(n *Node) string { return withoutIDs(n.Name()) })
}

func indexesOf(nodes []*Node) (indexes []int32) {
	for _, n := range nodes {
		indexes = append(indexes, n.Index)
	}
	return indexes
}

// parts adds up the times of the spans that have the same service and label.
func (t *Tree) parts(times []time.Duration, label func(*Node) string) []Part {
	var parts []Part
	var total time.Duration
	places := map[[2]string]int{}
	for _, n := range t.All {
		own := times[n.Index]
		if own <= 0 {
			continue
		}
		key := [2]string{n.Service, label(n)}
		if _, ok := places[key]; !ok {
			places[key] = len(parts)
			parts = append(parts, Part{Longest: n})
		}
		p := &parts[places[key]]
		p.Time += own
		p.Spans++
		if own > times[p.Longest.Index] {
			p.Longest = n
		}
		total += own
	}
	for i := range parts {
		parts[i].Share = float64(parts[i].Time) / float64(total)
	}
	slices.SortStableFunc(parts, func(a, b Part) int { return cmp.Compare(b.Time, a.Time) })
	return parts
}
