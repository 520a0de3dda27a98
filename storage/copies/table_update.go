package copies

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// maxTableBytes bounds a table in memory; in the store it takes about half. The last quarter is kept for
	// blocks and for pairs that are left open.
	maxTableBytes = 8 << 20
	// maxTabledSpans is how many spans a trace may have in two blocks together.
	maxTabledSpans = 2 * chunkSpans
)

// Update brings the table of a tenant up to date. Only one process at a time should; of two, the last one counts.
type Update struct {
	Store  backend.Store
	Tenant tenant.ID
	List   []*manifest.Entry
	Open   func(*manifest.Entry) (*block.Block, error)
	// Time is after how long no further block is begun. The next Update goes on from there.
	Time time.Duration

	maxBytes int // 0: maxTableBytes
}

// Updated is what an Update has done.
type Updated struct {
	Table    *Table
	Blocks   int  // that were added
	LeftOpen int  // pairs of these with others: too large, or damaged
	Full     bool // the table has no room for further blocks
}

// Run compares the blocks that the table lacks with those that it has, and writes it. What was done before an
// error is written too. A table that cannot be decoded is made anew.
func (u *Update) Run(ctx context.Context) (done Updated, err error) {
	if u.maxBytes == 0 {
		u.maxBytes = maxTableBytes
	}
	stored, _, err := u.Store.Read(ctx, TableKey(u.Tenant), "")
	if err != nil && !errors.Is(err, backend.ErrNotFound) {
		return done, err
	}
	if done.Table, err = decodeTable(stored); err != nil {
		done.Table = newTable()
	}
	done.Table.keepOnly(u.List)
	if err = u.addLacking(ctx, &done); done.Blocks > 0 {
		err = errors.Join(err, u.Store.Put(ctx, TableKey(u.Tenant), done.Table.encode()))
	}
	return done, err
}

func (u *Update) addLacking(ctx context.Context, done *Updated) error {
	t, began, room := done.Table, time.Now(), u.maxBytes-done.Table.bytes()
	for _, e := range u.List {
		if t.Has(e.ID) {
			continue
		}
		if done.Full = room <= 0; done.Full || done.Blocks > 0 && time.Since(began) >= u.Time {
			break
		}
		pairs, err := u.pairsOf(ctx, e, t, room-u.maxBytes/4)
		if err != nil {
			return err
		}
		for _, c := range pairs {
			if room -= pairBytes + c.bytes(); c == nil {
				done.LeftOpen++
			}
		}
		maps.Copy(t.pairs, pairs)
		t.blocks[e.ID] = true
		room -= blockBytes
		done.Blocks++
	}
	return nil
}

// pairsOf returns the pairs that a block makes with those of a table. Their copies take so many bytes at most.
func (u *Update) pairsOf(ctx context.Context, e *manifest.Entry, t *Table, room int) (map[blockPair]*Copies, error) {
	pairs := map[blockPair]*Copies{}
	for _, o := range u.List {
		if a, b := &e.Normal, &o.Normal; a.Traces == 0 || b.Traces == 0 || a.MaxStart < b.MinStart || b.MaxStart < a.MinStart || !t.Has(o.ID) {
			continue
		}
		earlier, later := o, e
		if e.ID.Compare(o.ID) < 0 {
			earlier, later = e, o
		}
		c, err := u.compare(ctx, earlier, later)
		switch p := (blockPair{earlier.ID, later.ID}); {
		case err != nil && !lasts(err):
			return nil, fmt.Errorf("compare blocks %s and %s: %w", earlier.ID, later.ID, err)
		case err != nil || len(c.TooLarge()) > 0 || c.bytes() > max(room, 0):
			pairs[p] = nil
		case c != nil:
			pairs[p], room = c, room-c.bytes()
		}
	}
	return pairs, nil
}

// lasts reports whether an error would come again the next time.
func lasts(err error) bool {
	var full *memory.FullError
	return errors.Is(err, block.ErrCorrupt) || errors.Is(err, block.ErrNewer) || errors.Is(err, backend.ErrNotFound) || errors.As(err, &full)
}

func (u *Update) compare(ctx context.Context, earlier, later *manifest.Entry) (*Copies, error) {
	ctx, done := memory.Step(ctx)
	defer done()
	var parts [2]*block.Part
	var ids [2][]trace.ID
	for i, e := range []*manifest.Entry{earlier, later} {
		b, err := u.Open(e)
		if err != nil {
			return nil, err
		}
		parts[i], _ = b.Part(false)
		defer parts[i].Forget(ctx)
		if ids[i], _, err = parts[i].TraceIDs(ctx); err != nil {
			return nil, err
		}
	}
	shared := inBoth(ids[0], ids[1])
	if len(shared) == 0 {
		return nil, nil
	}
	var sides [2]*Spans
	for i, p := range parts {
		batches, err := p.Batches(ctx)
		if err != nil {
			return nil, err
		}
		if sides[i], err = Open(ctx, Key{}, batches); err != nil {
			return nil, err
		}
	}
	c := Comparison{Earlier: sides[0], Later: sides[1], MaxSpans: memory.Fit(maxTabledSpans)}
	return c.Run(ctx, shared)
}

// inBoth returns the places of the IDs that two sorted lists have.
func inBoth(earlier, later []trace.ID) (out []Shared) {
	for a, b := 0, 0; a < len(earlier) && b < len(later); {
		switch bytes.Compare(earlier[a][:], later[b][:]) {
		case -1:
			a++
		case 1:
			b++
		default:
			out = append(out, Shared{uint32(a), uint32(b)})
			a, b = a+1, b+1
		}
	}
	return out
}
