// Package days encodes the summary of a day: the sum of the rollups of the day's blocks, for one subject.
//
// A summary has the same counts several times, in pieces that suit different requests. A query reads the head,
// chooses the smallest pieces that answer it, and reads only those. storage/FORMAT.md describes the bytes.
package days

import (
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/clewtrace/clew/storage/rollups"
)

const (
	hour = 60
	// Minutes is the length of a day.
	Minutes = 24 * hour
)

// Piece is the number of a piece of a summary. The numbers are part of the format.
type Piece int

// The pieces. Their points are hours, except in cells. Only some have the Details.
const (
	counts         Piece = 0 // without histograms
	coarse         Piece = 1 // with coarse histograms
	coarseDetails  Piece = 2
	outsideOfCells Piece = 3 // with fine histograms, as all that follow; see cellsAndRest
	firstCell      Piece = 4 // each has one point
	// firstShard is followed by the other shards. Each has the operations of some services, with their Details.
	firstShard = firstCell + 1 + 4 + 12 + 24
	shards     = 64
	pieces     = firstShard + shards
)

// Details is the fields that multiply the series of a service.
const Details = rollups.ByName | rollups.ByOperation

// cellLengths has the minutes of the cells into which a day is divided. Each is a multiple of the next. Adding up
// fine histograms is what a long range costs, and a step of any whole hours consists of a few cells.
var cellLengths = [...]uint32{Minutes, 6 * hour, 2 * hour, hour}

// cellOf returns the cell with one of the cellLengths that has a minute of the day.
func cellOf(level int, minute uint32) Piece {
	first := firstCell
	for _, length := range cellLengths[:level] {
		first += Piece(Minutes / length)
	}
	return first + Piece(minute/cellLengths[level])
}

func shardOf(service string) Piece { return firstShard + Piece(xxhash.Sum64String(service)%shards) }

// Steps is the steps of a query: from From to To, each of Length. All are nanoseconds since the Unix epoch.
type Steps struct{ From, To, Length uint64 }

const nanosPerMinute, nanosPerHour = 60e9, 3600e9

// Allow reports whether counts by the hour can be divided into the steps, if their spans start in [first, last].
func (s Steps) Allow(first, last uint64) bool {
	if s.From%nanosPerHour == 0 && s.Length%nanosPerHour == 0 {
		return true
	}
	// A span that starts exactly at the edge of a step belongs to the earlier one in TraceQL. It could not be told
	// from the others of its hour, so the first hour must begin after the edge.
	from := first - first%nanosPerHour
	return from > s.From && s.haveInOne(from-1, last+1)
}

// haveInOne reports whether one step has all of [from, to).
func (s Steps) haveInOne(from, to uint64) bool {
	return from >= s.From && to <= s.To && (from-s.From)/s.Length == (to-1-s.From)/s.Length
}

// Has reports whether the summary has the fields of a view.
func (h *Head) Has(v *rollups.View) bool { return h.By != 0 && v.Needs()&^h.By == 0 }

// Choose returns the sorted pieces from whose sum a view can be derived in some steps, which Allow has accepted.
// They may have counts outside the steps too.
func (h *Head) Choose(subject rollups.Subject, v *rollups.View, steps Steps) (list []Piece) {
	detailed := subject == rollups.Operations && v.By&Details != 0
	switch {
	case subject == rollups.Operations && len(v.Services) > 0 && (len(v.Services) <= shards/8 || detailed && v.Percentiles):
		for _, service := range v.Services {
			list = append(list, shardOf(service))
		}
	case !v.Percentiles && detailed:
		list = []Piece{coarseDetails}
	case !v.Durations:
		list = []Piece{counts}
	case !v.Percentiles:
		list = []Piece{coarse}
	case detailed:
		for p := firstShard; p < pieces; p++ {
			list = append(list, p)
		}
	default:
		list = h.appendCells([]Piece{outsideOfCells}, steps, 0, 0)
	}
	slices.Sort(list)
	return slices.DeleteFunc(slices.Compact(list), func(p Piece) bool { return h.places[p].stored == 0 })
}

// appendCells appends the fewest cells that have the counts of one cell within the steps, and that no step divides.
func (h *Head) appendCells(list []Piece, steps Steps, level int, minute uint32) []Piece {
	from := (uint64(h.Day) + uint64(minute)) * nanosPerMinute
	to := from + uint64(cellLengths[level])*nanosPerMinute
	if to <= steps.From || from >= steps.To {
		return list
	}
	if level == len(cellLengths)-1 || steps.haveInOne(from, to) {
		return append(list, cellOf(level, minute))
	}
	for m := minute; m < minute+cellLengths[level]; m += cellLengths[level+1] {
		list = h.appendCells(list, steps, level+1, m)
	}
	return list
}
