package replay

import (
	"slices"

	"github.com/clewtrace/clew/internal/loadgen/harmless"
)

// With returns the recording with harmless changes, which follow from the seed. Its faults move with the traffic, and
// keep their blame, also where only sidecars send spans. Give all changes in one call, because they build on each other.
func (r *Recording) With(seed uint64, changes ...harmless.Change) (*Recording, error) {
	if len(changes) == 0 {
		return r, nil
	}
	o := harmless.Options{Changes: changes, Seed: seed}
	if len(r.Faults) > 0 {
		o.CalmUntil = slices.MinFunc(r.Faults, func(a, b Fault) int { return a.Start.Compare(b.Start) }).Start
	}
	result, err := harmless.Apply(r.Pushes, o)
	if err != nil {
		return nil, err
	}
	changed := &Recording{Pushes: result.Pushes}
	for _, f := range r.Faults {
		f.Environment = f.environmentAfter(result.Renaming)
		f.Start = f.Start.Add(result.Shift)
		f.End = f.End.Add(result.Shift)
		if !f.Due.IsZero() {
			f.Due = f.Due.Add(result.Shift)
		}
		changed.Faults = append(changed.Faults, f)
	}
	return changed, nil
}

// environmentAfter is empty for a fault that lasts into the renaming, because either name is right for it.
func (f *Fault) environmentAfter(r *harmless.Renaming) string {
	switch {
	case r == nil || f.Environment != r.Old || f.End.Before(r.Start):
		return f.Environment
	case f.Start.After(r.End):
		return r.New
	default:
		return ""
	}
}
