package deletion

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// MaxInline is the largest number of IDs that a record or a tombstone holds itself. More are stored in runs.
const MaxInline = 1024

// IDs is a stored set of trace IDs, in the form that a tombstone has. No ID is in it twice.
type IDs struct {
	Inline []trace.ID // ascending
	Runs   []manifest.Run
}

// Count returns the number of IDs.
func (s IDs) Count() int {
	t := manifest.Tombstone{Traces: s.Inline, Runs: s.Runs}
	return t.Count()
}

// ReadAll returns the IDs of a set that is small enough to be held in memory, in ascending order.
func (s IDs) ReadAll(ctx context.Context, store backend.Store, id tenant.ID, deletion ulid.ULID) (all []trace.ID, err error) {
	all = slices.Clone(s.Inline)
	for _, r := range s.Runs {
		if all, err = (run{r, id, deletion}).appendAll(ctx, store, all); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(all, compareIDs)
	return all, nil
}

type idsJSON struct {
	Inline []string       `json:"inline,omitempty"`
	Runs   []manifest.Run `json:"runs,omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (s IDs) MarshalJSON() ([]byte, error) {
	j := idsJSON{Runs: s.Runs}
	for _, id := range s.Inline {
		j.Inline = append(j.Inline, id.String())
	}
	return json.Marshal(j)
}

// UnmarshalJSON implements json.Unmarshaler.
func (s *IDs) UnmarshalJSON(b []byte) error {
	var j idsJSON
	if err := json.Unmarshal(b, &j); err != nil {
		return err
	}
	*s = IDs{Runs: j.Runs}
	for _, text := range j.Inline {
		id, err := trace.ParseID(text)
		if err != nil {
			return err
		}
		s.Inline = append(s.Inline, id)
	}
	return nil
}

// Builder collects a set of any size in about 25 MiB of memory. It stores the IDs in the order of their
// arrival, a run at a time, so the traces of one block end up in few runs. It is not safe for concurrent use.
type Builder struct {
	store    backend.Store
	tenant   tenant.ID
	deletion ulid.ULID
	runIDs   int

	full    []manifest.Run
	pending []trace.ID // the IDs that are in no full run
	settled int        // pending is sorted and has no duplicates if it is this long
	saved   IDs
}

// NewBuilder returns a Builder that continues a set which Save has returned, or an empty one.
func NewBuilder(ctx context.Context, store backend.Store, id tenant.ID, deletion ulid.ULID, from IDs) (*Builder, error) {
	return newBuilder(ctx, store, id, deletion, from, maxRunIDs)
}

func newBuilder(ctx context.Context, store backend.Store, id tenant.ID, deletion ulid.ULID, from IDs, runIDs int) (b *Builder, err error) {
	b = &Builder{store: store, tenant: id, deletion: deletion, runIDs: runIDs, full: slices.Clone(from.Runs), pending: slices.Clone(from.Inline), saved: from}
	if last := len(b.full) - 1; last >= 0 && len(b.pending) == 0 && !b.fillsRun(b.full[last].Count) {
		b.pending, err = run{b.full[last], id, deletion}.appendAll(ctx, store, nil)
		b.full = b.full[:last]
	}
	b.settled = len(b.pending)
	return b, err
}

// fillsRun leaves some slack, so that a nearly full buffer is not sorted again for every few duplicates.
func (b *Builder) fillsRun(ids int) bool { return ids >= b.runIDs-b.runIDs/8 }

// Add adds IDs, which the set may have already. After an error the Builder must not be used again.
func (b *Builder) Add(ctx context.Context, ids []trace.ID) error {
	for len(ids) > 0 {
		n := min(len(ids), b.runIDs-len(b.pending))
		b.pending, ids = append(b.pending, ids[:n]...), ids[n:]
		if len(b.pending) == b.runIDs {
			if err := b.settle(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// Stored returns the number of IDs in full runs. The set has at least so many.
func (b *Builder) Stored() int { return IDs{Runs: b.full}.Count() }

// settle removes the duplicates from pending, and stores it if it fills a run.
func (b *Builder) settle(ctx context.Context) error {
	if len(b.pending) == b.settled {
		return nil
	}
	slices.SortFunc(b.pending, compareIDs)
	b.pending = slices.Compact(b.pending)
	known, err := Of(b.store, nil, b.tenant, &manifest.Tombstone{Seq: 1, ID: b.deletion, Runs: b.full}).Has(ctx, b.pending)
	if err != nil {
		return err
	}
	kept := b.pending[:0]
	for i, id := range b.pending {
		if known == nil || !known.Has(i) {
			kept = append(kept, id)
		}
	}
	if b.pending = kept; b.fillsRun(len(kept)) {
		r, err := b.writePending(ctx)
		if err != nil {
			return err
		}
		b.full, b.pending = append(b.full, r), b.pending[:0]
	}
	b.settled = len(b.pending)
	return nil
}

func (b *Builder) writePending(ctx context.Context) (manifest.Run, error) {
	r := manifest.Run{Name: ulid.Make(), Count: len(b.pending)}
	return r, run{r, b.tenant, b.deletion}.write(ctx, b.store, b.pending)
}

// Save stores all IDs that were added, and returns the set. Its last run may replace that of the previous
// result, which the caller should then delete with DeleteRuns.
func (b *Builder) Save(ctx context.Context) (IDs, error) {
	if err := b.settle(ctx); err != nil {
		return IDs{}, err
	}
	if b.saved.Count() == b.Stored()+len(b.pending) && len(b.saved.Runs) >= len(b.full) && slices.Equal(b.saved.Runs[:len(b.full)], b.full) {
		return b.saved, nil
	}
	s := IDs{Runs: slices.Clone(b.full)}
	if len(b.pending) <= MaxInline {
		s.Inline = slices.Clone(b.pending)
	} else {
		r, err := b.writePending(ctx)
		if err != nil {
			return IDs{}, err
		}
		s.Runs = append(s.Runs, r)
	}
	b.saved = s
	return s, nil
}
