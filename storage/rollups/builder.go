package rollups

import (
	"cmp"
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/trace"
)

// Builder counts the rollups of a block while it is written. It uses the code that queries use for spans,
// so the two cannot disagree.
type Builder struct {
	rules     *derived.Rules
	censuses  map[string]*census
	counts    [Parts][Subjects]spilling
	uncounted []trace.ID
}

// Parts is the number of parts of a block: its normal traces, and those that are out of window.
const Parts = 2

// spilling is a table that is packed whenever it grows large, which takes a tenth of the memory.
type spilling struct {
	table  *Table
	packed []Packed
	spare  recentCalls // the memory of the last table
}

// spillBytes is the size from which a table is packed. The following tables log their calls, and may be
// twice as large, because packing is most of their cost.
const spillBytes = 16 << 20

func (s *spilling) isFull() bool {
	return s.table != nil && s.table.Bytes() > spillBytes*int64(1+min(len(s.packed), 1))
}

// NewBuilder returns a Builder without spans.
func NewBuilder(rules *derived.Rules) *Builder {
	return &Builder{rules: rules, censuses: map[string]*census{}}
}

func (b *Builder) table(part int, subject Subject) *Table {
	s := &b.counts[part][subject]
	if s.isFull() {
		s.spill()
	}
	if s.table == nil {
		s.table = NewTable(Finest)
		s.table.folding = folding{dropsNames: true, censuses: b.censuses}
		s.table.logs, s.table.recent = len(s.packed) > 0, s.spare
	}
	return s.table
}

func (s *spilling) spill() {
	if s.table != nil {
		s.packed = append(s.packed, s.table.Pack())
		s.table, s.spare = nil, s.table.recent
	}
}

// Add counts a batch. whole reports whether the batch has all of the block's spans of the trace at an
// index. The edges of other traces are left out.
func (b *Builder) Add(ctx context.Context, part int, batch storage.Batch, whole func(trace int) bool) error {
	ctx = derived.NewContext(ctx, b.rules)
	traces, err := storage.TraceIDsOf(ctx, batch)
	if err != nil {
		return err
	}
	batch = &sharedBatch{Batch: batch}
	rows := storage.FullBitmap(batch.Rows())
	if err := CountOperations(ctx, batch, rows, nil, b.table(part, Operations)); err != nil {
		return err
	}
	for at, id := range traces.IDs {
		if !whole(at) && !slices.Contains(b.uncounted, id) {
			b.uncounted = append(b.uncounted, id)
		}
	}
	edges := b.table(part, Edges)
	return CountEdges(ctx, batch, func(at int) *Table {
		if whole(at) {
			return edges
		}
		return nil
	})
}

// AddOperations counts the operations of some rows of a batch, and no edges.
func (b *Builder) AddOperations(ctx context.Context, part int, batch storage.Batch, rows storage.Bitmap) error {
	return CountOperations(derived.NewContext(ctx, b.rules), batch, rows, nil, b.table(part, Operations))
}

// Built is the result of a Builder. It depends only on the batches and the rules.
type Built struct {
	Info
	Series [Subjects][Tiers][Parts]Packed
}

// Finish returns the rollups. The Builder must not be used again.
func (b *Builder) Finish() *Built {
	out := &Built{Info: infoOf(b.rules)}
	out.Uncounted = b.uncounted
	for service, c := range b.censuses {
		if c.namesAreFolded {
			out.WithoutNames = append(out.WithoutNames, service)
		}
		if c.folded {
			out.Folded = append(out.Folded, service)
		}
	}
	slices.Sort(out.WithoutNames)
	slices.Sort(out.Folded)
	for part := range b.counts {
		for subject := range b.counts[part] {
			b.counts[part][subject].spill()
		}
	}
	out.Environments = busiestEnvironments(&b.counts)
	out.FoldedEnvironments = out.Environments != nil
	for part := range b.counts {
		for subject := range b.counts[part] {
			s := &b.counts[part][subject]
			entries := keyedEntries(s.packed...)
			if out.FoldedEnvironments {
				foldEnvironments(entries, out.Environments)
			}
			if Subject(subject) == Operations && len(out.WithoutNames) > 0 {
				b.fold(entries)
			}
			out.FoldedRevisions = append(out.FoldedRevisions, foldRevisions(entries)...)
			for tier, p := range packTiers(entries) {
				out.Series[subject][tier][part] = p
			}
			*s = spilling{}
		}
	}
	out.FoldedRevisions = sortedSet(out.FoldedRevisions)
	return out
}

func sortedSet(list []string) []string {
	slices.Sort(list)
	return slices.Compact(list)
}

// keyedEntry is an Entry that is to be counted under another key.
type keyedEntry struct {
	Entry
	as weightedKey
}

func keyedEntries(list ...Packed) (out []keyedEntry) {
	n := 0
	for _, p := range list {
		for range p.Entries {
			n++
		}
	}
	out = make([]keyedEntry, 0, n)
	for _, p := range list {
		for e := range p.Entries {
			out = append(out, keyedEntry{e, weightedKey{e.Key(), e.Weight()}})
		}
	}
	return out
}

// fold gives the entries that were counted before their service had too many operations or names the keys
// of the later ones.
func (b *Builder) fold(entries []keyedEntry) {
	busiest := callsByOperation{}
	var r Reader
	for i := range entries {
		if e := &entries[i]; b.censuses[e.as.Service].folded {
			for p := range r.Points(e.Entry) {
				busiest.add(&e.as.Key, p.Calls)
			}
		}
	}
	busiest.keepBusiest(func(string) bool { return true })
	for i := range entries {
		k := &entries[i].as
		if busiest.isFolded(&k.Key) {
			k.Operation = OtherOperations
		}
		if b.censuses[k.Service].namesAreFolded {
			k.Name = ""
		}
	}
}

// eachGroup yields the entries of each key together, in the order of the keys.
func eachGroup(entries []keyedEntry, yield func([]*keyedEntry)) {
	sorted := make([]*keyedEntry, len(entries)) // an entry is too large to be moved around
	for i := range entries {
		sorted[i] = &entries[i]
	}
	slices.SortFunc(sorted, func(a, b *keyedEntry) int {
		return cmp.Or(a.as.Compare(&b.as.Key), cmp.Compare(a.as.weight, b.as.weight))
	})
	for len(sorted) > 0 {
		n := 1
		for n < len(sorted) && sorted[n].as == sorted[0].as {
			n++
		}
		yield(sorted[:n])
		sorted = sorted[n:]
	}
}

// merger adds up groups of entries.
type merger struct {
	table  Table // has only a view
	points scratchPoints
	one    pointReader
	sorted []*Point
}

// merged returns the sum of a group of entries, and its points in time order. Both are valid until the next
// call.
func (m *merger) merged(group []*keyedEntry) (*row, []*Point) {
	r := m.table.scratchRow(group[0].as, &m.points)
	for i := range group {
		r.addEntry(group[i].Entry, &m.one, 1, nil)
	}
	m.sorted = r.sorted(m.sorted[:0])
	return r, m.sorted
}

// packTiers merges the entries of each key, one key at a time, and packs them in each resolution.
func packTiers(entries []keyedEntry) (out [Tiers]Packed) {
	if len(entries) == 0 {
		return out
	}
	var packers [Tiers]packer
	m, hours, hourPoints := &merger{table: Table{view: FineMinutes.view()}}, &Table{view: FineHours.view()}, new(scratchPoints)
	eachGroup(entries, func(group []*keyedEntry) {
		r, points := m.merged(group)
		packers[FineMinutes].series(&r.key, points)
		byHour := hours.scratchRow(r.key, hourPoints)
		for _, p := range points {
			byHour.add(p)
			p.Durations.Coarsen()
			p.ClientDurations.Coarsen()
		}
		packers[FineHours].row(byHour)
		packers[CoarseMinutes].series(&r.key, slices.DeleteFunc(points, func(p *Point) bool { return !p.trim(r.zero()) }))
	})
	for tier := range out {
		out[tier] = packers[tier].out
	}
	return out
}

// EachSeries yields the sum of some Packed in a view, in the order of the keys. Unlike a Table, it holds
// only one series at a time, and reuses the memory of its points. The view must be neither weighted nor
// restricted to services or to an environment.
func EachSeries(v View, list []Packed, yield func(Key, []*Point)) {
	entries := keyedEntries(list...)
	for i := range entries {
		entries[i].as = weightedKey{entries[i].as.Only(v.By), 1}
	}
	m := &merger{table: Table{view: v}}
	eachGroup(entries, func(group []*keyedEntry) {
		r, points := m.merged(group)
		yield(r.key.Key, points)
	})
}
