package main

import (
	"fmt"
	"strings"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/storage/backend"
)

// searches lists the kinds of search. Searches by duration have a separate target when warm.
var searches = []struct {
	name       string
	byDuration bool
	question   func(*dataset) query
}{
	{"operation", false, (*dataset).newestOfOperation},
	{"user", false, (*dataset).newestOfUser},
	{"duration", true, (*dataset).newestLongerThan},
	{"error", false, (*dataset).newestWithError},
	{"status 500", false, (*dataset).newestWith500},
	{"no such user", false, (*dataset).noneOfUser},
	{"no such duration", true, (*dataset).noneLongerThan},
	{"all of an operation", false, (*dataset).allOfOperation},
	{"all with status 500", false, (*dataset).allWith500},
}

// coldStarts is the number of server starts per cold search or lookup.
const coldStarts = 3

// newArchive puts 8 million compacted spans into the bucket.
func (l *lab) newArchive() (*remote, error) {
	s, err := l.compacted()
	if err != nil {
		return nil, err
	}
	return l.newRemote(s)
}

// compacted returns the inputs after a day's worth of compaction.
func (l *lab) compacted() (*cachedStore, error) {
	in, err := l.inputs()
	if err != nil {
		return nil, err
	}
	return l.fromCache(fmt.Sprintf("compacted-%d", in.Spans), true, func(store backend.Store) (storeInfo, error) {
		_, err := l.compact(in, 0, false, store)
		return storeInfo{Spans: in.Spans, Truth: in.Truth}, err
	})
}

// slowest combines several kinds of query into one figure: the median of the slowest kind.
type slowest struct {
	ms    float64
	notes []string
}

func (s *slowest) add(name string, ms float64, cost string) {
	s.ms = max(s.ms, ms)
	s.notes = append(s.notes, fmt.Sprintf("%s %.0f ms%s", name, ms, cost))
}

func (s *slowest) measured(note string) measured {
	return measured{values: []float64{s.ms}, format: "%.0f ms", note: join(note, strings.Join(s.notes, ", "))}
}

// searchCold runs each search on newly started servers.
func searchCold(l *lab) (measured, error) {
	r, err := l.archive.get(l.newArchive)
	if err != nil {
		return measured{}, err
	}
	var all slowest
	for _, k := range searches {
		times, cost, err := r.cold(l, coldStarts, 1, k.question(&r.dataset))
		if err != nil {
			return measured{}, fmt.Errorf("%s: %w", k.name, err)
		}
		all.add(k.name, harness.Median(times), fmt.Sprintf(" (%s)", cost))
	}
	return all.measured(fmt.Sprintf("%d blocks; %d starts for each", r.blocks, coldStarts)), nil
}

// searchWarm repeats either the searches by duration or all the other searches.
func searchWarm(byDuration bool) func(*lab) (measured, error) {
	return func(l *lab) (measured, error) {
		r, err := l.archive.get(l.newArchive)
		if err != nil {
			return measured{}, err
		}
		if err := r.restart(l); err != nil {
			return measured{}, err
		}
		var all slowest
		for _, k := range searches {
			if k.byDuration != byDuration {
				continue
			}
			before, err := spentOf(r.server)
			if err != nil {
				return measured{}, err
			}
			m, err := l.ask(&r.dataset, k.question(&r.dataset))
			if err != nil {
				return m, fmt.Errorf("%s: %w", k.name, err)
			}
			after, err := spentOf(r.server)
			if err != nil {
				return m, err
			}
			var each cost
			each.add(before, after, len(m.values))
			all.add(k.name, m.median(), fmt.Sprintf(" (%s)", each))
		}
		return all.measured(""), nil
	}
}
