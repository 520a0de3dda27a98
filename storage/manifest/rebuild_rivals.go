package manifest

import (
	"cmp"
	"maps"
	"slices"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/cmpbool"
	"github.com/clewtrace/clew/storage/block"
)

// Jobs with a common input are rivals, and at most one of them was committed. A missing input does not tell which, and
// neither does age: two compactors may run their jobs at the same time. The backups of times do, because they name only
// blocks that were in the manifest. They may lack the winner too, after a crash or in a partial restore. The choice
// then rests on weaker evidence, and undecided reports it.

// evidence says how strongly the store suggests that a job's outputs can replace its inputs.
type evidence int

const (
	// noEvidence: the job may have written only a part of its outputs, has lost, or is not needed.
	noEvidence evidence = iota
	// rollupsRepeated: the job has its block without rows, but later rollups seem to come from a rival.
	rollupsRepeated
	// rollupsMoved: the job lacks its block without rows, but later rollups descend from all its inputs.
	rollupsMoved
	// rollupsWritten: the job has its block without rows, which is written last.
	rollupsWritten
	// outputListed: an output was in the manifest. The job is complete, or another job has read that output.
	outputListed
)

// scannedJob is what is left in the store of a thinning, or of a merge of blocks without rows.
type scannedJob struct {
	id      ulid.ULID
	inputs  []ulid.ULID
	outputs []*block.Meta
	rollups *block.Meta // the output without rows, or nil
	rows    uint64      // of all outputs
	// used is set if another job has read an output. committed is also set if one was only listed.
	used, committed bool

	evidence evidence
	gone     []ulid.ULID // the inputs that cannot return to the manifest
	onlyHeir int         // how many of those no rival can replace
}

// rankedJobs returns the jobs that have whole outputs. Each precedes the rivals to which it is preferred.
func rankedJobs(blocks map[ulid.ULID]*scannedBlock) []*scannedJob {
	jobs, isInput := scanJobs(blocks)
	replaced := replacedByMissingBlocks(blocks, isInput)
	later := laterRollups(jobs)
	for _, j := range jobs {
		for _, id := range j.inputs {
			if blocks[id] == nil || !replaced[id].IsZero() {
				j.gone = append(j.gone, id)
			}
		}
	}
	addUnnamedRollups(later, jobs)
	heirs := mergeOutputsByInput(blocks)
	atRisk := onlyCopies(blocks)
	for _, j := range jobs {
		j.evidence = j.weigh(blocks, later)
		if j.evidence < outputListed && j.mayLackRows() && slices.ContainsFunc(j.inputs, func(id ulid.ULID) bool { return atRisk[id] }) {
			j.evidence = noEvidence
		}
		if j.evidence != noEvidence {
			for _, id := range j.gone {
				heirs[id]++
			}
		}
	}
	for _, j := range jobs {
		for _, id := range j.gone {
			if heirs[id] == 1 {
				j.onlyHeir++
			}
		}
	}
	slices.SortFunc(jobs, func(a, b *scannedJob) int {
		return cmp.Or(
			cmp.Compare(b.evidence, a.evidence),
			cmp.Compare(b.onlyHeir, a.onlyHeir),
			cmpbool.FalseFirst(b.committed, a.committed),
			cmp.Compare(len(a.inputs)-len(a.gone), len(b.inputs)-len(b.gone)), // a loser's other inputs stay
			cmp.Compare(b.rows, a.rows),                                       // a sweep may have deleted a part of the loser
			b.id.Compare(a.id),
		)
	})
	return jobs
}

// mergeOutputsByInput counts the whole outputs of ordinary merges, which also explain a missing input.
func mergeOutputsByInput(blocks map[ulid.ULID]*scannedBlock) map[ulid.ULID]int {
	out := map[ulid.ULID]int{}
	for _, f := range blocks {
		if f.whole() && !f.ofThinning() {
			for _, id := range f.meta.Lineage {
				out[id]++
			}
		}
	}
	return out
}

// scanJobs groups whole blocks by job. isInput has the blocks that are in the lineage of any whole block.
func scanJobs(blocks map[ulid.ULID]*scannedBlock) (jobs []*scannedJob, isInput map[ulid.ULID]bool) {
	byID, isInput := map[ulid.ULID]*scannedJob{}, map[ulid.ULID]bool{}
	for _, f := range blocks {
		if !f.whole() {
			continue
		}
		for _, id := range f.meta.Lineage {
			isInput[id] = true
		}
		if !f.ofThinning() || len(f.meta.Lineage) == 0 {
			continue
		}
		j := byID[f.meta.Origin.Job]
		if j == nil {
			j = &scannedJob{id: f.meta.Origin.Job, inputs: f.meta.Lineage}
			byID[j.id] = j
		}
		j.outputs = append(j.outputs, f.meta)
		j.rows += f.meta.Rows
		j.committed = j.committed || f.listed
		if f.meta.Rows == 0 {
			j.rollups = f.meta
		}
	}
	for _, j := range byID {
		j.used = slices.ContainsFunc(j.outputs, func(m *block.Meta) bool { return isInput[m.Block] })
		j.committed = j.committed || j.used
	}
	return slices.Collect(maps.Values(byID)), isInput
}

// laterRollups returns, for each input of some jobs, the blocks without rows that name it as an ancestor.
func laterRollups(jobs []*scannedJob) map[ulid.ULID][]*block.Meta {
	inputs := map[block.Fingerprint]ulid.ULID{}
	for _, j := range jobs {
		for _, id := range j.inputs {
			inputs[block.FingerprintOf(id)] = id
		}
	}
	out := map[ulid.ULID][]*block.Meta{}
	for _, j := range jobs {
		if j.rollups == nil {
			continue
		}
		for ancestor := range j.rollups.Origin.Ancestors.All() {
			if id, ok := inputs[ancestor]; ok {
				out[id] = append(out[id], j.rollups)
			}
		}
	}
	return out
}

// addUnnamedRollups extends later with blocks of releases that named no ancestors. If a complete job was repeated,
// and the retry lacks only its rollups, it looks for a block into which those may have been merged. The inputs of
// the retry must be gone, so a wrong guess costs no rows.
func addUnnamedRollups(later map[ulid.ULID][]*block.Meta, jobs []*scannedJob) {
	complete := map[ulid.ULID][]*scannedJob{} // by first input
	var unnamed []*block.Meta
	for _, j := range jobs {
		if j.rollups != nil {
			complete[j.inputs[0]] = append(complete[j.inputs[0]], j)
			if j.rollups.Origin.Ancestors == "" && len(j.gone) > 0 {
				unnamed = append(unnamed, j.rollups)
			}
		}
	}
	for _, retry := range jobs {
		var found []*block.Meta
		for _, id := range retry.inputs {
			for _, first := range complete[id] {
				found = append(found, retry.mergedRollups(first, unnamed)...)
			}
		}
		for _, id := range retry.inputs {
			later[id] = append(later[id], found...)
		}
	}
}

// mergedRollups returns the candidates that may have the missing rollups of j, if j has repeated another job.
func (j *scannedJob) mergedRollups(first *scannedJob, candidates []*block.Meta) []*block.Meta {
	isNewer := func(id ulid.ULID) bool { return id.Compare(j.id) > 0 }
	if j.rollups != nil || len(j.gone) < len(j.inputs) || isNewer(first.id) || j.rows < first.rows {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(candidates), func(m *block.Meta) bool {
		return m == first.rollups || !first.rollupsFitIn(m) || !slices.ContainsFunc(m.Lineage, isNewer)
	})
}

// weigh returns the evidence for a job. j.gone must be set.
func (j *scannedJob) weigh(blocks map[ulid.ULID]*scannedBlock, later map[ulid.ULID][]*block.Meta) evidence {
	isDamaged := func(id ulid.ULID) bool { return !blocks[id].whole() }
	complete := j.rollups != nil && !j.mayLackRows()
	// What descends from the job descends from all its inputs. This is no proof: lists of ancestors may be incomplete.
	descendants := later[j.inputs[0]]
	diverged := slices.ContainsFunc(j.inputs, func(id ulid.ULID) bool { return !slices.Equal(later[id], descendants) })
	switch {
	case j.used && (j.rollups != nil || len(j.gone) == 0): // otherwise an earlier rebuild may have kept a loser's rows
		return outputListed
	case j.committed && complete:
		return outputListed
	case !j.committed && len(j.gone) == 0 && !slices.ContainsFunc(j.inputs, isDamaged):
		return noEvidence // the inputs are right whether it has won or not
	case complete && (diverged || len(descendants) > 0):
		return noEvidence // no job has read its outputs, so the later rollups come from a rival
	case j.rollups != nil && (diverged || slices.ContainsFunc(descendants, j.rollupsFitIn)):
		return rollupsRepeated
	case j.rollups != nil:
		return rollupsWritten
	case len(j.gone) > 0 && len(descendants) > 0 && !diverged:
		return rollupsMoved
	}
	return noEvidence
}

// mayLackRows reports whether some outputs of a job may be gone although its last one is there. A purge deletes the
// outputs of a running job, which may then write the rest.
func (j *scannedJob) mayLackRows() bool {
	if j.rollups == nil {
		return false
	}
	written := j.rollups.Origin.JobRows
	return written == nil || j.rows < *written
}

// rollupsFitIn reports whether a block may have been merged from rollups equal to the job's. Ancestors alone do
// not show that, because a later thinning of the job's outputs has the same ones.
func (j *scannedJob) rollupsFitIn(m *block.Meta) bool {
	own := j.rollups
	sameRule := own.Thinning != nil && m.Thinning != nil && own.Thinning.At == m.Thinning.At
	within := m.Normal.MinStart <= own.Normal.MinStart && own.Normal.MaxStart <= m.Normal.MaxStart
	return sameRule && within && own.Removed <= m.Removed
}

// mayHaveOnlyCopy reports whether a job that was not chosen may have traces that no other block has. takenWith
// has the evidence for the chosen job of each input.
func (j *scannedJob) mayHaveOnlyCopy(takenWith map[ulid.ULID]evidence) bool {
	return slices.ContainsFunc(j.gone, func(id ulid.ULID) bool {
		return takenWith[id] < rollupsWritten || takenWith[id] <= j.evidence
	})
}
