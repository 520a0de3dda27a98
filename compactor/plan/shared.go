package plan

import (
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/manifest"
)

// The merges of a large tenant run on many compactors at once, and each plans from another version of the
// manifest. So a merge must stay the same while blocks arrive and other merges finish. The blocks are therefore
// taken from the oldest on, and where a merge ends depends only on its own inputs.

// commitGrace is how long a block may take to appear in the manifest. One that took longer can change the
// inputs of merges that are running.
const commitGrace = 30 * time.Second

// sharedHour is planner.hour for a large tenant.
func (p *planner) sharedHour(in []*manifest.Entry, over bool) {
	if len(in) == 0 {
		return
	}
	// The merges of level 1 that are running when the hour ends finish first.
	if jobs := len(p.jobs); p.Now.Sub(time.Unix(0, in[0].Committed).Truncate(hour.length)) < 2*hour.length {
		young := slices.DeleteFunc(Below(in, 1), func(e *manifest.Entry) bool { return p.Now.Sub(time.Unix(0, e.Committed)) < commitGrace })
		for _, part := range p.byHourOfSpans(young, false) {
			for ; len(part) >= youngInputs; part = part[youngInputs:] {
				p.jobs = append(p.jobs, JobOf(part[:youngInputs], 1, p.BlockBytes))
			}
		}
		if len(p.jobs) > jobs || !over {
			return
		}
	}
	for _, part := range p.byHourOfSpans(in, true) {
		first, size := 0, uint64(0)
		for i, e := range part {
			if size += e.Bytes(); size < (maxOutputs-1)*p.BlockBytes && i+1-first < MaxInputs && i+1 < len(part) {
				continue
			}
			if i > first {
				p.jobs = append(p.jobs, JobOf(part[first:i+1], manifest.HourLevel, p.BlockBytes))
			}
			first, size = i+1, 0
		}
	}
}
