package compare

import (
	"context"
	"math/bits"
	"strings"
	"sync"

	"github.com/clewtrace/clew/internal/engine/exemplars"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// Root has the fields of a trace's root span that compare() counts.
type Root struct {
	Name, Service string
	Exists        bool // false if every span has a parent ID
}

// rootFields are the TraceQL fields for Root.Name and Root.Service.
var rootFields = [2]traceql.Field{{Intrinsic: traceql.TraceRootName}, {Intrinsic: traceql.TraceRootService}}

// SplitRoots holds the roots of traces that are split across sources. The root is the only trace-level
// information that compare() needs, so once it is known, each span can be counted in its own source.
// SplitRoots is safe for concurrent use.
type SplitRoots struct {
	mu      sync.RWMutex
	byTrace map[trace.ID]*Root
	roots   map[Root]*Root // interns equal roots
	bytes   int64
	// filter has a bit set for the hash of each trace. It saves map lookups, because every trace is looked
	// up and few are split.
	filter storage.Bitmap
}

const rootFilterBits = 1 << 19

// SplitRoots makes the query take the roots of split traces from the set that it returns. It returns nil
// if the query needs whole traces anyway: for exemplars, or for its selection.
func (q *Query) SplitRoots() *SplitRoots {
	if q.roots == nil && !q.wantExemplars && q.selection.PerSpan() {
		q.roots = &SplitRoots{byTrace: map[trace.ID]*Root{}, roots: map[Root]*Root{}}
	}
	return q.roots
}

// Has reports whether the root of a trace was set.
func (s *SplitRoots) Has(id trace.ID) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.byTrace[id] != nil
}

// Set records the root of a trace.
func (s *SplitRoots) Set(id trace.ID, root Root) {
	s.mu.Lock()
	defer s.mu.Unlock()
	own := s.roots[root]
	if own == nil {
		own = &Root{strings.Clone(root.Name), strings.Clone(root.Service), root.Exists}
		s.roots[*own] = own
		s.bytes += int64(len(root.Name) + len(root.Service) + 150)
	}
	if s.byTrace[id] == nil {
		s.bytes += 56
	}
	s.byTrace[id] = own
	if s.filter == nil {
		s.filter = storage.NewBitmap(rootFilterBits)
		s.bytes += rootFilterBits / 8
	}
	s.filter.Set(int(exemplars.TraceHash(&id) % rootFilterBits))
}

// SetAll records the roots of all traces in a batch, which must be whole traces.
func (s *SplitRoots) SetAll(ctx context.Context, b storage.Batch) error {
	r, err := scan.Begin(ctx, b)
	if err != nil {
		return err
	}
	defer r.End()
	rootOf, err := rootsByColumn(r)
	if err != nil {
		return err
	}
	for t, id := range r.Traces.IDs {
		if err := r.Check.Step(1); err != nil {
			return err
		}
		s.Set(id, rootOf(t))
	}
	return nil
}

// MemoryUsed estimates the size of the set.
func (s *SplitRoots) MemoryUsed() int64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.bytes
}

// Lookup returns the recorded root of each trace, with nil entries for the other traces. It returns nil if
// no trace has one. s may be nil.
func (s *SplitRoots) Lookup(ids []trace.ID) (roots []*Root) {
	if s == nil {
		return nil
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	for t := range ids {
		if s.filter == nil || !s.filter.Has(int(exemplars.TraceHash(&ids[t])%rootFilterBits)) {
			continue
		}
		if root := s.byTrace[ids[t]]; root != nil {
			if roots == nil {
				roots = make([]*Root, len(ids))
			}
			roots[t] = root
		}
	}
	return roots
}

// rootsByColumn returns a function that reads the root of the trace at an index.
func rootsByColumn(r *scan.Scan) (func(t int) Root, error) {
	name, err := r.TraceField(traceql.TraceRootName)
	if err != nil {
		return nil, err
	}
	service, err := r.TraceField(traceql.TraceRootService)
	if err != nil {
		return nil, err
	}
	return func(t int) Root {
		n := name(t)
		return Root{n.S, service(t).S, n.Type != traceql.Nil}
	}, nil
}

// countRoots counts the root fields. Every span of a trace counts under that trace's root.
func (c *Counter) countRoots(r *scan.Scan, b *comparedBatch) (err error) {
	if err := r.FindTraces(); err != nil {
		return err
	}
	listed, err := r.ListedRoots()
	if err != nil {
		return err
	}
	var byColumn func(t int) Root
	split := c.roots.Lookup(r.Traces.IDs)
	var fields [2]*comparedField
	var places [2][]int32  // for each string of listed.Texts, 1 + its value index
	listedRows := b.others // rows of cell 0 are counted in bulk, unless they may become exemplars or have weights
	if b.hashes != nil || c.weighted {
		listedRows = b.rows
	}
	return r.EachTrace(b.rows, func(t, from, to int) (err error) {
		var root Root
		texts := [2]int32{-1, -1}
		switch {
		case split != nil && split[t] != nil:
			root = *split[t]
		case listed == nil:
			if byColumn == nil {
				if byColumn, err = rootsByColumn(r); err != nil {
					return err
				}
			}
			root = byColumn(t)
		case listed.Name[t] >= 0:
			texts = [2]int32{listed.Name[t], listed.Service[t]}
			root = Root{listed.Texts[texts[0]], listed.Texts[texts[1]], true}
		}
		if !root.Exists {
			return nil
		}
		rows := c.rowsIn(listedRows, from, to)
		first := b.rows.CountRange(from, to) - len(rows)
		for i, text := range [2]string{root.Name, root.Service} {
			if fields[i] == nil {
				if fields[i], err = c.fieldNamed(rootFields[i]); err != nil {
					return err
				}
				if listed != nil {
					places[i] = make([]int32, len(listed.Texts))
				}
			}
			var place int32
			if at := texts[i]; at < 0 {
				place = c.index(fields[i], plainValue{typ: traceql.String, text: text})
			} else if place = places[i][at] - 1; place < 0 {
				place = c.index(fields[i], plainValue{typ: traceql.String, text: text})
				places[i][at] = place + 1
			}
			c.countRows(r, b, fields[i], place, first, rows)
		}
		return nil
	})
}

// countRows counts rows that have the value at an index: first rows in cell 0, and the listed rows in
// their own cells.
func (c *Counter) countRows(r *scan.Scan, b *comparedBatch, of *comparedField, place int32, first int, rows []int32) {
	of.totals[0] += uint64(first)
	for _, row := range rows {
		b.countRow(of.totals, int(row))
	}
	if !of.overflowSeen {
		counts := of.counts[int(place)*2*c.points:]
		counts[0] += uint64(first)
		for _, row := range rows {
			b.countRow(counts, int(row))
		}
	}
	if b.hashes != nil {
		for _, row := range rows {
			c.offerExemplar(r, b, of, int(row))
		}
	}
}

// rowsIn lists the rows of a set in [from, to). The result is valid until the next call.
func (c *Counter) rowsIn(set storage.Bitmap, from, to int) []int32 {
	rows := c.numbers[:0]
	for w := from >> 6; w<<6 < to; w++ {
		for word := set[w] & storage.WordMask(w, from, to); word != 0; word &= word - 1 {
			rows = append(rows, int32(w<<6|bits.TrailingZeros64(word)))
		}
	}
	c.numbers = rows
	return rows
}
