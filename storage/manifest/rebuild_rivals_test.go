package manifest

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// modelBlock is a block whose traces are numbers, and have one span each.
type modelBlock struct {
	id, job            ulid.ULID
	lineage, ancestors []ulid.ULID
	rows, removed      []int
	at                 time.Duration
	jobRows            *uint64
	listed             bool // the backups of times have it
}

// rivalry is a store in which jobs compete for blocks. It checks a rebuild after each change.
type rivalry struct {
	t      *testing.T
	logs   bool // thinnings write no rollups
	legacy bool // blocks name no ancestors, as in release 1f598f6c
	ids    byte
	traces int
	stored map[ulid.ULID]*modelBlock
	steps  []string
	// decided requires that a rebuild has no doubt.
	decided bool
}

// Of every three traces, the rules remove the first and give the others a weight each.
const fates = 3

func newRivalry(t *testing.T) *rivalry {
	return &rivalry{t: t, stored: map[ulid.ULID]*modelBlock{}}
}

func (h *rivalry) newID() ulid.ULID {
	h.ids++
	return ulid.ULID{15: h.ids}
}

func (h *rivalry) ingest(n int) (out []*modelBlock) {
	for range n {
		b := &modelBlock{id: h.newID(), rows: []int{h.traces, h.traces + 1, h.traces + 2}}
		h.traces += fates
		h.write(b)
		out = append(out, b)
	}
	return out
}

// merged returns the output of a merge, or of a deletion's rewrite. It does not write it.
func (h *rivalry) merged(inputs ...*modelBlock) *modelBlock {
	b := &modelBlock{id: h.newID()}
	for _, in := range inputs {
		b.lineage = append(b.lineage, in.id)
		b.ancestors = slices.Concat(b.ancestors, in.lineage, in.ancestors)
		b.rows = append(b.rows, in.rows...)
		b.removed = append(b.removed, in.removed...)
	}
	if len(b.rows) == 0 {
		b.job = h.newID()
	}
	return b
}

// thinned returns the outputs of a thinning, in the order in which they must be written.
func (h *rivalry) thinned(inputs ...*modelBlock) (out []*modelBlock) {
	job := h.newID()
	for _, fate := range []int{1, 2, 0} {
		b := h.merged(inputs...)
		b.job = job
		b.rows = slices.DeleteFunc(b.rows, func(n int) bool { return n%fates != fate })
		if fate == 0 {
			b.rows, b.removed = nil, b.rows
			b.jobRows = new(uint64(len(out[0].rows) + len(out[1].rows)))
		}
		if fate != 0 || !h.logs {
			out = append(out, b)
		}
	}
	return out
}

func (h *rivalry) write(blocks ...*modelBlock) {
	for _, b := range blocks {
		h.stored[b.id] = b
		h.check(fmt.Sprintf("write %d of job %d: rows %v, removed %v", b.id[15], b.job[15], b.rows, b.removed))
	}
}

func (h *rivalry) sweep(blocks ...*modelBlock) {
	for _, b := range blocks {
		delete(h.stored, b.id)
		h.check(fmt.Sprint("delete ", b.id[15]))
	}
}

func startOf(trace int) uint64 { return uint64(trace) + 1 }

func (h *rivalry) scanned() map[ulid.ULID]*scannedBlock {
	blocks := map[ulid.ULID]*scannedBlock{}
	for id, b := range h.stored {
		var ancestors []block.Fingerprint
		for _, a := range b.ancestors {
			ancestors = append(ancestors, block.FingerprintOf(a))
		}
		if h.legacy {
			ancestors = nil
		}
		all := slices.Concat(b.rows, b.removed)
		blocks[id] = &scannedBlock{listed: b.listed, meta: &block.Meta{
			Block: id, Lineage: b.lineage, Rows: uint64(len(b.rows)), Removed: uint64(len(b.removed)),
			Normal:   block.PartMeta{Traces: uint64(len(b.rows)), MinStart: startOf(slices.Min(all)), MaxStart: startOf(slices.Max(all))},
			Thinning: &block.Thinning{At: b.at},
			Origin:   &block.Origin{Job: b.job, JobRows: b.jobRows, Ancestors: block.AncestorsOf(ancestors)},
		}}
	}
	stored := byFingerprint(blocks)
	for _, f := range blocks {
		f.findAncestors(stored)
	}
	return blocks
}

// rebuilt returns the live blocks of a rebuilt manifest.
func (h *rivalry) rebuilt() map[ulid.ULID]*modelBlock {
	live := maps.Clone(h.stored)
	for id := range superseded(h.scanned()) {
		delete(live, id)
	}
	return live
}

// check requires that each trace counts once, unless the rebuild names its time. Queries recognize copies among rows,
// but not in rollups.
func (h *rivalry) check(step string) {
	h.steps = append(h.steps, step)
	h.checkKeptWithoutAncestors()
	inRows, inRollups := map[int]int{}, map[int]int{}
	for _, b := range h.rebuilt() {
		for _, n := range b.rows {
			inRows[n] = 1
		}
		for _, n := range b.removed {
			inRollups[n]++
		}
	}
	blocks := h.scanned()
	doubts := undecided(blocks, superseded(blocks))
	if h.decided && !h.logs && len(doubts) > 0 {
		h.t.Fatalf("%v after:\n%s", doubts, strings.Join(h.steps, "\n"))
	}
	for n := range h.traces {
		count, start := inRows[n]+inRollups[n], time.Unix(0, int64(startOf(n)))
		isNamed := slices.ContainsFunc(doubts, func(u Undecided) bool { return !start.Before(u.First) && !start.After(u.Last) })
		lost := count == 0 && (!h.logs || n%fates != 0)
		if lost || count > 1 && !isNamed {
			h.t.Fatalf("trace %d counts %d times after:\n%s", n, count, strings.Join(h.steps, "\n"))
		}
	}
}

// checkKeptWithoutAncestors requires that no kept trace is lost if the blocks name no ancestors, and no rows of their job.
func (h *rivalry) checkKeptWithoutAncestors() {
	old := *h
	old.legacy = true
	old.stored = map[ulid.ULID]*modelBlock{}
	for id, b := range h.stored {
		old.stored[id] = new(*b)
		old.stored[id].jobRows, old.stored[id].listed = nil, false
	}
	var found []int
	for _, b := range old.rebuilt() {
		found = slices.Concat(found, b.rows, b.removed)
	}
	for n := range h.traces {
		if n%fates != 0 && !slices.Contains(found, n) {
			h.t.Fatalf("without ancestors, trace %d is lost after:\n%s", n, strings.Join(h.steps, "\n"))
		}
	}
}

// TestRivalThinningsOracle has two jobs thin some common blocks. Either may be the newer one, and the loser dies
// at any step. The remaining blocks are then thinned, outputs are merged or rewritten, and sweeps delete the inputs.
// The commits are recorded, or else the records are lost.
func TestRivalThinningsOracle(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.New(t), 0))
	for range effort.Rounds(t, 200, 5000, 200_000) {
		h := newRivalry(t)
		h.logs = r.IntN(5) == 0
		inputs := h.ingest(3)
		some := func() []*modelBlock { return inputs[r.IntN(2) : 2+r.IntN(2)] }
		jobs := [][]*modelBlock{h.thinned(some()...), h.thinned(some()...)}
		w := r.IntN(2)
		winner, loser := jobs[w], jobs[1-w]
		loser = loser[:r.IntN(len(loser)+1)]
		recorded := r.IntN(2) == 0
		h.decided = recorded && len(loser) == 0
		early := r.IntN(len(loser) + 1)
		h.write(slices.Concat(loser[:early], winner, loser[early:])...)

		live := slices.Clone(inputs)
		var replaced []*modelBlock
		commit := func(outputs ...*modelBlock) {
			for _, i := range r.Perm(len(outputs[0].lineage)) {
				replaced = append(replaced, h.stored[outputs[0].lineage[i]])
			}
			live = slices.DeleteFunc(live, func(b *modelBlock) bool { return slices.Contains(replaced, b) })
			live = append(live, outputs...)
			for _, b := range outputs {
				b.listed = recorded && !b.job.IsZero()
			}
		}
		commit(winner...)
		for range 20 {
			a, b := live[r.IntN(len(live))], live[r.IntN(len(live))]
			var outputs []*modelBlock
			switch {
			case len(replaced) > 0 && r.IntN(3) > 0:
				h.sweep(replaced[0])
				replaced = replaced[1:]
				continue
			case a.lineage == nil:
				outputs = h.thinned(a)
			case a != b && b.lineage != nil && (a.rows == nil) == (b.rows == nil):
				outputs = []*modelBlock{h.merged(a, b)}
			default:
				outputs = []*modelBlock{h.merged(a)}
			}
			h.write(outputs...)
			commit(outputs...)
		}
	}
}

// The loser wrote all its outputs, and the winner's have been merged and deleted.
func TestRebuildAfterWinnerIsGone(t *testing.T) {
	h := newRivalry(t)
	inputs := h.ingest(2)
	loser, winner := h.thinned(inputs...), h.thinned(inputs...)
	h.write(slices.Concat(loser, winner)...)
	h.sweep(inputs...)
	h.write(h.merged(winner[:2]...), h.merged(winner[2]))
	h.sweep(winner...)
	if h.rebuilt()[loser[2].id] != nil {
		t.Error("the loser's rollups count beside the winner's")
	}
}

// The record of a commit settles what the blocks cannot show.
func TestRebuildFollowsRecordedCommit(t *testing.T) {
	for _, rival := range []string{"thinning", "merge"} {
		h := newRivalry(t)
		inputs := h.ingest(2)
		winner, loser := h.thinned(inputs[0]), []*modelBlock{h.merged(inputs...)}
		if rival == "thinning" {
			loser = h.thinned(inputs[0])
		}
		h.decided = true
		h.write(slices.Concat(loser, winner)...)
		for _, b := range winner {
			b.listed = true
		}
		h.write(h.merged(inputs[1]))
		h.sweep(inputs...)
	}
}

func TestRebuildAmongRivals(t *testing.T) {
	for name, history := range map[string]func(h *rivalry, inputs, winner, loser []*modelBlock){
		"the loser is unfinished": func(h *rivalry, inputs, winner, loser []*modelBlock) {
			h.write(loser[0])
			h.write(winner...)
			h.sweep(inputs...)
			if h.rebuilt()[loser[0].id] != nil {
				h.t.Error("the loser's block is live")
			}
		},
		"the winner's rollups were merged": func(h *rivalry, inputs, winner, loser []*modelBlock) {
			h.write(slices.Concat(loser, winner)...)
			h.sweep(inputs...)
			h.write(h.merged(winner[2]))
			h.sweep(winner[2])
		},
		"an output was thinned again": func(h *rivalry, inputs, winner, loser []*modelBlock) {
			h.write(loser[:2]...)
			h.write(winner...)
			h.sweep(inputs...)
			again := h.merged(winner[1])
			again.job, again.at = h.newID(), time.Hour
			again.rows, again.removed = nil, again.rows
			h.write(again)
			h.sweep(winner[1])
		},
		"the loser is swept in part": func(h *rivalry, inputs, winner, loser []*modelBlock) {
			h.write(slices.Concat(loser, winner)...)
			h.sweep(loser[0])
			h.sweep(inputs...)
			h.write(h.merged(winner[1]))
			h.sweep(winner[1], loser[1])
		},
		"a deletion has rewritten an input": func(h *rivalry, inputs, _, loser []*modelBlock) {
			h.write(loser[0], h.merged(inputs[0]))
			h.sweep(inputs[0])
			h.write(h.merged(loser[0])) // a rebuild has kept it
		},
	} {
		for w, age := range []string{"older", "newer"} {
			t.Run(name+", "+age+" winner", func(t *testing.T) {
				h := newRivalry(t)
				inputs := h.ingest(2)
				jobs := [][]*modelBlock{h.thinned(inputs...), h.thinned(inputs...)}
				history(h, inputs, jobs[w], jobs[1-w])
			})
		}
	}
}

func TestRebuildAfterRetryWithoutAncestors(t *testing.T) {
	h := newRivalry(t)
	h.legacy = true
	inputs := h.ingest(2)
	loser, winner := h.thinned(inputs...), h.thinned(inputs...)
	h.write(slices.Concat(loser, winner)...)
	h.sweep(inputs...)
	rollups := winner[2]
	for range 2 {
		next := h.merged(rollups)
		h.write(next)
		h.sweep(rollups)
		rollups = next
	}
}

func TestRebuildOfThinningAgainstMerge(t *testing.T) {
	for _, winner := range []string{"thinning", "merge"} {
		t.Run(winner, func(t *testing.T) {
			h := newRivalry(t)
			inputs := h.ingest(2)
			thinned := h.thinned(inputs[0])
			h.write(thinned...)
			h.write(h.merged(inputs...))
			h.sweep(inputs[0])
			if winner == "thinning" {
				h.write(h.merged(thinned[0]), h.merged(inputs[1]))
			}
			h.sweep(inputs[1])
		})
	}
}

// The unfinished thinning names the merge's inputs as its ancestors, so those cannot return.
func TestRebuildKeepsMergeThatIsBeingThinned(t *testing.T) {
	h := newRivalry(t)
	inputs := h.ingest(2)
	loser, merged := h.thinned(inputs[0]), h.merged(inputs...)
	h.write(loser...)
	h.write(merged)
	h.write(h.thinned(merged)...)
}

func TestRebuildAfterInputOfLoserWasMerged(t *testing.T) {
	h := newRivalry(t)
	h.legacy = true
	inputs := h.ingest(3)
	h.write(h.thinned(inputs[:2]...)...)
	merged := h.merged(inputs[0])
	h.write(merged)
	h.sweep(inputs[0])
	h.write(h.thinned(inputs[1], inputs[2], merged)...)
	h.sweep(inputs[2], inputs[1], merged)
}

// A purge deletes the first outputs of a running job, which then writes its last one and dies. The purge may have
// rewritten and deleted some inputs too.
func TestRebuildAfterPurgeOfRunningJob(t *testing.T) {
	for _, saysRows := range []bool{true, false} { // 0.6.0 does not
		for purged := 1; purged <= 2; purged++ {
			for rewritten := range 3 {
				h := newRivalry(t)
				inputs := h.ingest(2)
				job := h.thinned(inputs...)
				if !saysRows {
					job[2].jobRows = nil
				}
				h.write(job[:2]...)
				for _, input := range inputs[:rewritten] {
					h.write(h.merged(input))
				}
				h.sweep(slices.Concat(job[:purged], inputs[:rewritten])...)
				h.write(job[2])
			}
		}
	}
}

func TestRebuildTrustsOldJobWhoseInputsAreGone(t *testing.T) {
	h := newRivalry(t)
	inputs := h.ingest(2)
	job := h.thinned(inputs...)
	job[2].jobRows = nil
	h.write(job...)
	delete(h.stored, inputs[0].id)
	h.sweep(inputs[1])
	h.write(h.merged(job[2]))
	h.sweep(job[2])
}
