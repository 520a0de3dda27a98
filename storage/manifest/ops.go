package manifest

import (
	"errors"
	"fmt"
	"slices"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block"
)

var (
	// ErrRefused reports an operation that the current manifest does not allow. The operation has no
	// effect, now or later. The wrapping error gives the reason.
	ErrRefused = errors.New("refused")
	// ErrAborted is ErrRefused for a block that can never be added, because it was, or may have been,
	// aborted as an orphan. Build the block again under a new ID.
	ErrAborted = fmt.Errorf("%w: the block was aborted as an orphan", ErrRefused)
	// ErrCovered is ErrRefused for a block whose portions are all in other blocks. The caller has nothing
	// left to do.
	ErrCovered = fmt.Errorf("%w: other blocks cover it", ErrRefused)
)

// Op is a change to the manifest. Apply is a pure function: it returns the new state, s itself if the
// change is already applied, or ErrRefused. It does not set Version; Commit does.
type Op interface {
	Apply(s *State) (*State, error)
}

// Add adds a fully stored block and its coverage to the manifest. It is a no-op if the block is, or once
// was, in the manifest.
type Add struct {
	Block    *Entry
	Coverage []block.Coverage
	// BegunAt is the version that was read before the first object was written.
	BegunAt uint64
}

// Apply implements Op.
func (a Add) Apply(s *State) (*State, error) { return a.apply(s, false) }

// apply is Apply. With inPlace it may overwrite s.Blocks, unless it fails or changes nothing.
func (a Add) apply(s *State, inPlace bool) (*State, error) {
	if s.Block(a.Block.ID) != nil || s.WasRemoved(a.Block.ID) {
		return s, nil
	}
	if hasPortions(a.Coverage) && s.CoversAll(a.Coverage) {
		return nil, fmt.Errorf("add block %s: %w", a.Block.ID, ErrCovered)
	}
	if err := s.canAdd(a.Block.ID, a.BegunAt); err != nil {
		return nil, fmt.Errorf("add block %s: %w", a.Block.ID, err)
	}
	n := *s
	n.Blocks = s.withBlock(a.Block, inPlace)
	n.Coverage = cover(s.Coverage, a.Coverage, s.Version+1)
	n.expireIdleStreams(a.Block.Committed)
	return &n, nil
}

// Cover records portions as covered without a block, because none of their spans could be decoded or
// because they are quarantined.
type Cover struct{ Coverage []block.Coverage }

// Apply implements Op.
func (c Cover) Apply(s *State) (*State, error) {
	if s.CoversAll(c.Coverage) {
		return s, nil
	}
	n := *s
	n.Coverage = cover(s.Coverage, c.Coverage, s.Version+1)
	return &n, nil
}

func hasPortions(cs []block.Coverage) bool {
	return slices.ContainsFunc(cs, func(c block.Coverage) bool { return len(c.Intervals) > 0 })
}

// canAdd returns ErrAborted if the block was, or may have been, aborted. Objects of an aborted block may
// already be deleted.
func (s *State) canAdd(id ulid.ULID, begunAt uint64) error {
	if s.IsAborted(id) {
		return ErrAborted
	}
	if begunAt < s.ForgottenUpTo {
		return fmt.Errorf("%w: it was started at version %d, and the manifest no longer records blocks aborted before version %d", ErrAborted, begunAt, s.ForgottenUpTo)
	}
	return nil
}

// cover returns a copy of old that also covers the portions in add.
func cover(old []Stream, add []block.Coverage, version uint64) []Stream {
	out := slices.Clone(old)
	for _, c := range block.MergeCoverage(add) {
		if len(c.Intervals) == 0 {
			continue
		}
		i, found := (&State{Coverage: out}).stream(&c)
		if found {
			out[i].Intervals, out[i].Version = out[i].Intervals.Union(c.Intervals), version
		} else {
			out = slices.Insert(out, i, Stream{c, version})
		}
	}
	return out
}

// Replace replaces the inputs of a merge with its outputs, which may be empty. All inputs must be in the
// manifest.
type Replace struct {
	Job     ulid.ULID
	Inputs  []ulid.ULID
	Outputs []*Entry
	Why     Reason // Merged, or Dropped
	// BegunAt is the version that was read before the first object was written.
	BegunAt uint64
}

// Apply implements Op.
func (r Replace) Apply(s *State) (*State, error) {
	if r.done(s) {
		return s, nil
	}
	for _, e := range r.Outputs {
		if err := s.canAdd(e.ID, r.BegunAt); err != nil {
			return nil, fmt.Errorf("merge %s into block %s: %w", r.Job, e.ID, err)
		}
	}
	if len(r.Inputs) == 0 {
		return nil, fmt.Errorf("merge %s: %w: no inputs", r.Job, ErrRefused)
	}
	for _, id := range r.Inputs {
		if s.Block(id) == nil {
			return nil, fmt.Errorf("merge %s: %w: input %s is no longer in the manifest", r.Job, ErrRefused, id)
		}
	}
	n := s.removeBlocks(r.Inputs, r.Why, r.Job)
	n.Blocks = merge(n.Blocks, slices.SortedFunc(slices.Values(r.Outputs), compareEntries), compareEntries)
	return n, nil
}

// done reports whether the merge has already been committed.
func (r Replace) done(s *State) bool {
	for _, e := range r.Outputs {
		if s.Block(e.ID) != nil || s.WasRemoved(e.ID) {
			return true
		}
	}
	for _, id := range r.Inputs {
		if i, ok := find(s.Removed, id); ok && s.Removed[i].Job == r.Job {
			return true
		}
	}
	return false
}

// removeBlocks moves the given blocks to Removed. It ignores blocks that are not live.
func (s *State) removeBlocks(ids []ulid.ULID, why Reason, job ulid.ULID) *State {
	gone := make([]Removed, 0, len(ids))
	for _, id := range ids {
		if e := s.Block(id); e != nil {
			gone = append(gone, Removed{ID: id, Version: s.Version + 1, Blooms: uint32(len(e.Blooms)), Why: why, Job: job})
		}
	}
	if len(gone) == 0 {
		return s
	}
	gone = sorted(gone)
	n := *s
	n.Blocks = make([]*Entry, 0, len(s.Blocks)-len(gone))
	from := 0
	for _, r := range gone {
		i, _ := s.index(r.ID)
		n.Blocks = append(n.Blocks, s.Blocks[from:i]...)
		from = i + 1
	}
	n.Blocks = append(n.Blocks, s.Blocks[from:]...)
	n.Removed = edit(s.Removed, nil, gone, compareRemoved, equal)
	return &n
}

// sorted sorts blocks by ID and removes duplicates.
func sorted(list []Removed) []Removed {
	slices.SortFunc(list, compareRemoved)
	return slices.CompactFunc(list, func(a, b Removed) bool { return a.ID == b.ID })
}

// Expire removes blocks that are past their retention. It ignores blocks that are not in the manifest.
type Expire struct {
	Job    ulid.ULID
	Blocks []ulid.ULID
}

// Apply implements Op.
func (x Expire) Apply(s *State) (*State, error) {
	return s.removeBlocks(x.Blocks, Expired, x.Job), nil
}

// Abort prevents blocks from ever being added to the manifest, so that their objects can be deleted. It is
// refused if one of them is, or once was, in the manifest. It uses only the fields ID, Blooms and Job.
type Abort struct{ Blocks []Removed }

// Apply implements Op.
func (a Abort) Apply(s *State) (*State, error) {
	var add []Removed
	for _, r := range a.Blocks {
		if s.Block(r.ID) != nil || s.WasRemoved(r.ID) {
			return nil, fmt.Errorf("abort block %s: %w: it was added to the manifest", r.ID, ErrRefused)
		}
		if !s.IsAborted(r.ID) {
			add = append(add, Removed{ID: r.ID, Version: s.Version + 1, Blooms: r.Blooms, Why: Orphan, Job: r.Job})
		}
	}
	if len(add) == 0 {
		return s, nil
	}
	n := *s
	n.Aborted = sorted(slices.Concat(s.Aborted, add))
	return &n, nil
}

// Forget drops the records of removed and aborted blocks whose objects have been deleted. Afterwards the
// manifest refuses any block that was started before those removals, so wait a day before forgetting a
// block.
type Forget struct{ Blocks []ulid.ULID }

// Apply implements Op.
func (f Forget) Apply(s *State) (*State, error) {
	n := *s
	drop := func(list []Removed) []Removed {
		var gone []Removed
		for _, id := range f.Blocks {
			if i, found := find(list, id); found {
				gone, n.ForgottenUpTo = append(gone, list[i]), max(n.ForgottenUpTo, list[i].Version)
			}
		}
		return edit(list, gone, nil, compareRemoved, equal)
	}
	n.Removed, n.Aborted = drop(s.Removed), drop(s.Aborted)
	if len(n.Removed) == len(s.Removed) && len(n.Aborted) == len(s.Aborted) {
		return s, nil
	}
	return &n, nil
}
