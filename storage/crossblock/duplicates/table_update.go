package duplicates

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// maxTableBytes limits the size of a table in memory. The stored form is about half as large. The last
	// quarter is reserved for blocks and unresolved pairs.
	maxTableBytes = 8 << 20
	// maxTabledSpans limits the spans of a trace in two blocks together.
	maxTabledSpans = 2 * chunkSpans
)

// Update brings a tenant's duplicate index up to date. Only one process should run it at a time. If two
// do, the last write wins.
type Update struct {
	Store  backend.Store
	Tenant tenant.ID
	Key    string // of the table; empty for TableKey
	List   []*manifest.Entry
	Open   func(*manifest.Entry) (*block.Block, error)
	// Time is the time limit after which no further block is started. The next Update continues from
	// there.
	Time time.Duration
	// Model, if not nil, stands in for the comparison of two blocks, in a simulation. They have no duplicates.
	Model func(ctx context.Context, earlier, later *manifest.Entry) error

	maxBytes int // 0: maxTableBytes
}

// Updated is the result of an Update.
type Updated struct {
	Table    *Table
	Blocks   int  // blocks added
	LeftOpen int  // their pairs that stay unresolved because they are too large or damaged, or have differing copies
	Full     bool // the table has reached its size limit
}

// Run compares the blocks that the table lacks with the blocks that it has, and stores the table. It also
// stores the progress made before an error. A table that cannot be decoded is rebuilt.
func (u *Update) Run(ctx context.Context) (done Updated, err error) {
	if u.maxBytes == 0 {
		u.maxBytes = maxTableBytes
	}
	key := cmp.Or(u.Key, TableKey(u.Tenant))
	stored, _, err := u.Store.Read(ctx, key, "")
	if err != nil && !errors.Is(err, backend.ErrNotFound) {
		return done, err
	}
	if done.Table, err = decodeTable(stored); err != nil {
		done.Table = newTable()
	}
	had := len(done.Table.blocks)
	done.Table.keepOnly(u.List)
	shrunk := len(done.Table.blocks) < had // deleted traces must leave the stored table
	if err = u.addLacking(ctx, &done); done.Blocks > 0 || shrunk {
		err = errors.Join(err, u.Store.Put(ctx, key, done.Table.encode()))
	}
	return done, err
}

func (u *Update) addLacking(ctx context.Context, done *Updated) error {
	t, began, budget := done.Table, time.Now(), u.maxBytes-done.Table.bytes()
	for _, e := range u.List {
		if t.Has(e.ID) {
			continue
		}
		if done.Full = budget <= 0; done.Full || done.Blocks > 0 && time.Since(began) >= u.Time {
			break
		}
		pairs, err := u.pairsOf(ctx, e, t, budget-u.maxBytes/4)
		if err != nil {
			return err
		}
		for _, c := range pairs {
			if budget -= pairBytes + c.bytes(); c == nil {
				done.LeftOpen++
			}
		}
		maps.Copy(t.pairs, pairs)
		t.blocks[e.ID] = true
		budget -= blockBytes
		done.Blocks++
	}
	return nil
}

// pairsOf compares a block with the blocks of a table. The duplicates that it returns take at most budget
// bytes.
func (u *Update) pairsOf(ctx context.Context, e *manifest.Entry, t *Table, budget int) (map[blockPair]*Copies, error) {
	pairs := map[blockPair]*Copies{}
	for _, o := range u.List {
		if a, b := &e.Normal, &o.Normal; a.Traces == 0 || b.Traces == 0 || a.MaxStart < b.MinStart || b.MaxStart < a.MinStart || !shareIDRange(e, o) || !t.Has(o.ID) {
			continue
		}
		earlier, later := o, e
		if e.ID.Compare(o.ID) < 0 {
			earlier, later = e, o
		}
		c, err := u.compare(ctx, earlier, later)
		switch p := (blockPair{earlier.ID, later.ID}); {
		case err != nil && !isPermanent(err):
			return nil, fmt.Errorf("compare blocks %s and %s: %w", earlier.ID, later.ID, err)
		case err != nil || len(c.TooLarge()) > 0 || len(c.Differing()) > 0 || c.bytes() > max(budget, 0):
			pairs[p] = nil
		case c != nil:
			pairs[p], budget = c, budget-c.bytes()
		}
	}
	return pairs, nil
}

// shareIDRange reports whether two blocks may have a trace in common. The outputs of a merge have none.
func shareIDRange(a, b *manifest.Entry) bool {
	sorted := func(e *manifest.Entry) bool { return e.MinReader > 1 && len(e.Blooms) > 0 }
	return !sorted(a) || !sorted(b) || a.Blooms[0].First <= b.Blooms[len(b.Blooms)-1].Last && b.Blooms[0].First <= a.Blooms[len(a.Blooms)-1].Last
}

// isPermanent reports whether a retry would fail with the same error.
func isPermanent(err error) bool {
	var full *memory.FullError
	return errors.Is(err, block.ErrCorrupt) || errors.Is(err, block.ErrNewer) || errors.Is(err, backend.ErrNotFound) || errors.As(err, &full)
}

func (u *Update) compare(ctx context.Context, earlier, later *manifest.Entry) (*Copies, error) {
	if u.Model != nil {
		return nil, u.Model(ctx, earlier, later)
	}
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

// inBoth returns the indexes of the IDs that are in both sorted lists.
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
