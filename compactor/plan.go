package compactor

import (
	"cmp"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
)

// Job is one merge.
type Job struct {
	Inputs []*manifest.Entry // in the order in which they were stored
	Level  int               // of the outputs
	Spans  uint64            // in the inputs
	Bytes  uint64            // of the inputs
	// MaxSpans is how many spans make an output full.
	MaxSpans uint64
}

// Limits are what a plan depends on beside the list. Blocks are neighbours if they were
// stored one after the other, whatever the clocks of clients say. Times of spans only
// keep apart what would be large enough without the other.
type Limits struct {
	Now        time.Time          // by the clock of the store, or earlier
	Retention  time.Duration      // 0: for ever
	BlockBytes uint64             // of a full output
	Exclude    map[ulid.ULID]bool // blocks that are left out
	// MedianStart returns when half of the spans of a block have started, if that is known. It may be nil.
	MedianStart func(*manifest.Entry) (time.Time, bool)
}

// window is a stage in the life of blocks: when the time in which they were stored
// is over, those of lower levels are merged into some of this one.
type window struct {
	level  uint8
	length time.Duration
}

var hour, longer = window{2, time.Hour}, [...]window{{3, 24 * time.Hour}, {4, 30 * 24 * time.Hour}}

const (
	// youngInputs is how many new blocks are merged before their hour is over. More
	// would leave queries more blocks to ask, fewer rewrite spans more often.
	youngInputs = 16
	// maxInputs bounds the inputs of a merge, maxOutputs their bytes in full outputs.
	maxInputs, maxOutputs = 64, 16
	// arrivalGrace is how long after the end of a window blocks may still come into the list
	// that were stored in it.
	arrivalGrace = 5 * time.Minute
)

// Plan returns the merges that a tenant needs now, the one with the most inputs
// first. No block is in two of them.
//
//	level 0  as cut by an ingester
//	level 1  16 or more of level 0, merged while their hour lasts
//	level 2  all of an hour, in blocks that have no trace in common
//	level 3  small ones of a day; level 4 of 30 days
//
// Spans are rewritten twice where traffic is heavy, and four times at most. From
// level 2 on a block is left alone once it has a quarter of BlockBytes: in a larger
// one of a longer time, queries for a short one would have more to read. For the same
// reason a backlog is merged by the hours of its spans (backlog.go).
func Plan(s *manifest.State, l Limits) []Job {
	p := planner{Limits: l}
	var blocks []*manifest.Entry
	for _, e := range s.Blocks {
		if (e.Level < hour.level || p.small(e)) && int(e.MinReader) <= block.FormatVersion() && !l.Exclude[e.ID] {
			blocks = append(blocks, e)
		}
	}
	slices.SortFunc(blocks, func(a, b *manifest.Entry) int {
		return cmp.Or(cmp.Compare(a.Committed, b.Committed), a.ID.Compare(b.ID))
	})
	blocks = p.each(blocks, hour, p.hour)
	for _, w := range longer {
		// A block is kept until the last of its spans expires.
		if l.Retention > 0 && w.length > l.Retention/10 {
			break
		}
		blocks = p.each(blocks, w, p.fill)
	}
	slices.SortStableFunc(p.jobs, func(a, b Job) int {
		return cmp.Or(cmp.Compare(len(b.Inputs), len(a.Inputs)), cmp.Compare(b.Inputs[0].Committed, a.Inputs[0].Committed))
	})
	return p.jobs
}

type planner struct {
	Limits
	jobs []Job
}

// smallBytes is the size from which on a block is not merged with those of another time.
func (p *planner) smallBytes() uint64 { return p.BlockBytes / 4 }

func (p *planner) small(e *manifest.Entry) bool { return e.Bytes() < p.smallBytes() }

// allSmall reports whether some blocks together are small.
func (p *planner) allSmall(in []*manifest.Entry) bool {
	return jobOf(in, 0, p.BlockBytes).Bytes < p.smallBytes()
}

// each calls plan with the blocks of each window, and whether it is over. It
// returns the small blocks that are left for longer windows.
func (p *planner) each(blocks []*manifest.Entry, w window, plan func([]*manifest.Entry, uint8, bool)) (left []*manifest.Entry) {
	for len(blocks) > 0 {
		at := blocks[0].Committed / int64(w.length)
		n := 1
		for n < len(blocks) && blocks[n].Committed/int64(w.length) == at {
			n++
		}
		in := blocks[:n]
		blocks = blocks[n:]
		if p.waits(at, w) {
			continue
		}
		over, jobs := p.Now.Add(-arrivalGrace).UnixNano() >= (at+1)*int64(w.length), len(p.jobs)
		plan(below(in, w.level), w.level, over)
		if !over || len(p.jobs) > jobs {
			continue
		}
		for _, e := range in {
			if p.small(e) {
				left = append(left, e)
			}
		}
	}
	return left
}

// waits reports whether merges that are planned will add to a window.
func (p *planner) waits(at int64, w window) bool {
	return slices.ContainsFunc(p.jobs, func(j Job) bool {
		return j.Level >= int(hour.level) && j.Inputs[0].Committed/int64(w.length) == at
	})
}

func below(in []*manifest.Entry, level uint8) (out []*manifest.Entry) {
	for _, e := range in {
		if e.Level < level {
			out = append(out, e)
		}
	}
	return out
}

// hour merges all blocks of an hour that is over, and many young ones of another.
func (p *planner) hour(in []*manifest.Entry, level uint8, over bool) {
	if !over {
		if in, level = below(in, 1), 1; len(in) < youngInputs {
			return
		}
	}
	for _, part := range p.byHourOfSpans(in, over) {
		if over || len(part) >= youngInputs || !p.allSmall(part) {
			p.merge(part, level)
		}
	}
}

// fill merges small blocks as soon as there is enough of them, and what is left
// when the window is over.
func (p *planner) fill(in []*manifest.Entry, level uint8, over bool) {
	first, size := 0, uint64(0)
	for i, e := range in {
		if size += e.Bytes(); size >= p.smallBytes() || i+1-first == maxInputs {
			p.merge(in[first:i+1], level)
			first, size = i+1, 0
		}
	}
	if over {
		p.merge(in[first:], level)
	}
}

// merge plans as few merges of about equal size as the limits allow.
func (p *planner) merge(in []*manifest.Entry, level uint8) {
	all := jobOf(in, level, p.BlockBytes)
	n := max((len(in)+maxInputs-1)/maxInputs, int(all.Bytes/(maxOutputs*p.BlockBytes))+1)
	for k := range n {
		if part := in[k*len(in)/n : (k+1)*len(in)/n]; len(part) > 1 {
			p.jobs = append(p.jobs, jobOf(part, level, p.BlockBytes))
		}
	}
}

func jobOf(in []*manifest.Entry, level uint8, blockBytes uint64) Job {
	j := Job{Inputs: in, Level: int(level)}
	for _, e := range in {
		j.Spans += e.Rows()
		j.Bytes += e.Bytes()
	}
	outputs := max(1, (j.Bytes+blockBytes/2)/blockBytes)
	j.MaxSpans = (j.Spans + outputs - 1) / outputs
	return j
}
