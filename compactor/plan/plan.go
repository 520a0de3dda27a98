// Package plan decides which blocks of a manifest should be merged. It is pure: it reads and changes nothing.
package plan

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
	// MaxSpans is the number of spans in a full output block.
	MaxSpans uint64

	Upgrade bool // the job rewrites an outdated block
}

// Limits are the inputs of a plan besides the manifest. Blocks are neighbours if they were stored
// consecutively, regardless of the clients' clocks. Span times are used only to keep apart groups of
// blocks that are large enough on their own.
type Limits struct {
	Now        time.Time          // by the clock that stamps the blocks
	Retention  time.Duration      // 0 means forever
	BlockBytes uint64             // size of a full output block
	Exclude    map[ulid.ULID]bool // blocks that must not be merged
	Shared     bool               // several compactors run the merges (shared.go)
	// MedianStart returns the median start time of a block's spans, if it is known. It may be nil.
	MedianStart func(*manifest.Entry) (time.Time, bool)
}

// window is a compaction time window. When a window ends, the lower-level blocks that were stored during
// it are merged into blocks of the window's level.
type window struct {
	level  uint8
	length time.Duration
}

var hour, longer = window{manifest.HourLevel, time.Hour}, [...]window{{3, 24 * time.Hour}, {4, 30 * 24 * time.Hour}}

const (
	// youngInputs is how many new blocks trigger a merge before their hour is over. A higher value would
	// make queries read more blocks, and a lower value would rewrite spans more often.
	youngInputs = 16
	// MaxInputs limits the number of inputs of a merge. maxOutputs limits their total size, in full output
	// blocks.
	MaxInputs, maxOutputs = 64, 16
	// ArrivalGrace is how long after a window ends the blocks stored during it may still be added to the
	// manifest.
	ArrivalGrace = 5 * time.Minute
)

// Merges returns the merges that a tenant needs now, ordered by descending number of inputs. No block is in
// two merges.
//
//	level 0  written by an ingester
//	level 1  16 or more level-0 blocks, merged before their hour is over
//	level 2  all blocks of an hour, merged into blocks that share no trace
//	level 3  the small blocks of a day
//	level 4  the small blocks of 30 days
//
// Spans are rewritten twice under heavy traffic, and at most four times. From level 2 on, a block is no
// longer merged once it reaches a quarter of BlockBytes, because a larger block that covers more time
// would make queries over a short range read more. For the same reason, a backlog is merged by the hours
// of its spans (backlog.go). Blocks that retention rules have judged are left to package thin.
func Merges(s *manifest.State, l Limits) []Job {
	return Blocks(slices.DeleteFunc(slices.Clone(s.Blocks), func(e *manifest.Entry) bool { return !l.MayMerge(e) }), l)
}

// MayMerge is an inventory.Filter for the blocks that Merges looks at.
func (l *Limits) MayMerge(e *manifest.Entry) bool {
	return e.Thinning == nil && !e.RollupsOnly() && (e.Level < manifest.HourLevel || e.DataBytes < l.BlockBytes/4)
}

// ByAge orders blocks by when they were stored.
func ByAge(a, b *manifest.Entry) int {
	return cmp.Or(cmp.Compare(a.Committed, b.Committed), a.ID.Compare(b.ID))
}

// Blocks is Merges for blocks that the caller has selected.
func Blocks(all []*manifest.Entry, l Limits) []Job {
	p := planner{Limits: l}
	var blocks []*manifest.Entry
	for _, e := range all {
		if (e.Level < manifest.HourLevel || p.small(e)) && int(e.MinReader) <= block.FormatVersion() && !l.Exclude[e.ID] {
			blocks = append(blocks, e)
		}
	}
	slices.SortFunc(blocks, ByAge)
	blocks = p.each(blocks, hour, p.hour)
	for _, w := range longer {
		// A block is kept until its last span expires, so a long window would overrun the retention.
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

// smallBytes is the size from which a block is no longer merged with blocks of other periods.
func (p *planner) smallBytes() uint64 { return p.BlockBytes / 4 }

func (p *planner) small(e *manifest.Entry) bool {
	return e.DataBytes < p.smallBytes() && e.Bytes() < p.smallBytes()
}

// allSmall reports whether the total size of the blocks is small.
func (p *planner) allSmall(in []*manifest.Entry) bool {
	return JobOf(in, 0, p.BlockBytes).Bytes < p.smallBytes()
}

// each calls plan for each window with the window's blocks and whether the window is over. It returns the
// small blocks that remain for longer windows.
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
		over, jobs := p.Now.Add(-ArrivalGrace).UnixNano() >= (at+1)*int64(w.length), len(p.jobs)
		plan(Below(in, w.level), w.level, over)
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

// waits reports whether an already planned merge will add blocks to a window.
func (p *planner) waits(at int64, w window) bool {
	return slices.ContainsFunc(p.jobs, func(j Job) bool {
		return j.Level >= int(manifest.HourLevel) && j.Inputs[0].Committed/int64(w.length) == at
	})
}

// Below returns the blocks of a lower level.
func Below(in []*manifest.Entry, level uint8) (out []*manifest.Entry) {
	for _, e := range in {
		if e.Level < level {
			out = append(out, e)
		}
	}
	return out
}

// hour plans the merges of one hour: of all its blocks if the hour is over, and otherwise of its level-0
// blocks if there are enough.
func (p *planner) hour(in []*manifest.Entry, level uint8, over bool) {
	if p.Shared {
		p.sharedHour(in, over)
		return
	}
	if !over {
		if in, level = Below(in, 1), 1; len(in) < youngInputs {
			return
		}
	}
	for _, part := range p.byHourOfSpans(in, over) {
		if over || len(part) >= youngInputs || !p.allSmall(part) {
			p.merge(part, level)
		}
	}
}

// fill merges small blocks as soon as they add up to enough, and merges the rest when the window is over.
func (p *planner) fill(in []*manifest.Entry, level uint8, over bool) {
	first, size := 0, uint64(0)
	for i, e := range in {
		if size += e.Bytes(); size >= p.smallBytes() || i+1-first == MaxInputs {
			p.merge(in[first:i+1], level)
			first, size = i+1, 0
		}
	}
	if over {
		p.merge(in[first:], level)
	}
}

// merge splits the blocks into as few jobs of about equal size as the limits allow.
func (p *planner) merge(in []*manifest.Entry, level uint8) {
	all := JobOf(in, level, p.BlockBytes)
	n := max((len(in)+MaxInputs-1)/MaxInputs, int(all.Bytes/(maxOutputs*p.BlockBytes))+1)
	for k := range n {
		if part := in[k*len(in)/n : (k+1)*len(in)/n]; len(part) > 1 {
			p.jobs = append(p.jobs, JobOf(part, level, p.BlockBytes))
		}
	}
}

// JobOf returns the merge of some blocks into outputs of about blockBytes.
func JobOf(in []*manifest.Entry, level uint8, blockBytes uint64) Job {
	j := Job{Inputs: in, Level: int(level)}
	for _, e := range in {
		j.Spans += e.Rows()
		j.Bytes += e.Bytes()
	}
	outputs := max(1, (j.Bytes+blockBytes/2)/blockBytes)
	j.MaxSpans = (j.Spans + outputs - 1) / outputs
	return j
}
