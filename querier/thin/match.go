package thin

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/trace"
)

// fragment is the spans of a trace in one source.
type fragment struct {
	id    trace.ID
	spans uint32
	fate  int32 // index in matcher.fates, or one of the constants below
}

const deleted, removed = -1, -2

// part is a source with the fragments of each of its batches.
type part struct {
	source  int32
	batches [][]fragment
}

// matched is a block whose traces were matched against the rules.
type matched struct {
	*manifest.Entry
	parts []part
}

// fragments yields those that are neither deleted nor removed.
func (b *matched) fragments(yield func(*fragment) bool) {
	for _, p := range b.parts {
		for _, batch := range p.batches {
			for i := range batch {
				if batch[i].fate >= 0 && !yield(&batch[i]) {
					return
				}
			}
		}
	}
}

// splitTrace is a trace that must be joined.
type splitTrace struct {
	fate    int32
	sources []int32
	blocks  []*manifest.Entry
}

// matcher evaluates the queries of a policy on whole traces.
type matcher struct {
	set      *view.Set
	focus    *split.Focus
	policy   *retention.Policy
	queries  []string
	programs []*engine.Program
	observe  func(*storage.TraceRows) // if not nil, match calls it with the traces of each batch

	mu     sync.Mutex
	fates  []retention.Fate
	fateOf map[string]int32 // by the set of queries that match, with one bit each
	split  map[trace.ID]*splitTrace
}

func newMatcher(s *view.Set, policy *retention.Policy) (*matcher, error) {
	m := &matcher{set: s, focus: new(split.Focus), policy: policy, queries: policy.Queries(), fateOf: map[string]int32{}, split: map[trace.ID]*splitTrace{}}
	for _, text := range m.queries {
		var p *engine.Program
		q, err := traceql.Parse(text)
		if err == nil {
			p, err = engine.New(q.Pipeline, storage.TimeRange{})
		}
		if err != nil {
			return nil, fmt.Errorf("the query of a retention rule: %w", err)
		}
		m.programs = append(m.programs, p)
	}
	return m, nil
}

// prepare finds the other fragments of the traces of some blocks.
func (m *matcher) prepare(ctx context.Context, blocks []*manifest.Entry) error {
	err := m.set.Split.Focus(ctx, m.focus, blocks)
	if err == nil {
		_, err = m.set.AllParts(ctx)
	}
	return err
}

// match reads a prepared block, and the other fragments of its traces.
func (m *matcher) match(ctx context.Context, e *manifest.Entry) (*matched, error) {
	s, out := m.set, &matched{Entry: e}
	var candidates []split.Trace
	for _, i := range s.All() {
		if s.Sources[i].Entry != e {
			continue
		}
		s.WillScan([]int32{i})
		if err := s.FindOutdated(ctx, []int32{i}); err != nil {
			return nil, err
		}
		p := part{source: i}
		err := s.ReadOne(ctx, i, func(ctx context.Context, _ storage.Source) error {
			return s.View(i).Each(ctx, "match rules", m.columns(), func(ctx context.Context, _ int, b *view.Batch) error {
				t, fates, err := m.fatesIn(ctx, b.Spans)
				if err == nil && m.observe != nil {
					m.observe(t)
				}
				batch := make([]fragment, len(fates))
				for at, fate := range fates {
					batch[at] = fragment{t.IDs[at], t.First[at+1] - t.First[at], fate}
					if b.Traces != nil && !b.Traces.Has(at) {
						batch[at].fate = deleted
					} else if s.Split.Has(traceindex.Hash(&t.IDs[at])) && m.split[t.IDs[at]] == nil {
						candidates = append(candidates, split.TraceAt(t, uint32(at), i))
					}
				}
				p.batches = append(p.batches, batch)
				return err
			})
		})
		if err != nil {
			return nil, err
		}
		out.parts = append(out.parts, p)
	}
	if err := m.matchSplit(ctx, candidates); err != nil {
		return nil, err
	}
	for f := range out.fragments {
		if t := m.split[f.id]; t != nil {
			f.fate = t.fate
		}
	}
	s.FreeMemory(ctx)
	return out, nil
}

func (m *matcher) columns() (fields []storage.Field) {
	for _, p := range m.programs {
		fields = append(fields, p.Columns()...)
	}
	return fields
}

// matchSplit joins those of some traces that are split, and records their fates.
func (m *matcher) matchSplit(ctx context.Context, list []split.Trace) error {
	list, err := split.Distinct(ctx, list)
	if err == nil {
		err = m.set.Split.Locate(ctx, list)
	}
	if err != nil {
		return err
	}
	list = slices.DeleteFunc(list, func(t split.Trace) bool { return !t.IsSplit() })
	for _, t := range list {
		known := &splitTrace{fate: deleted}
		for _, f := range t.Fragments() {
			known.sources, known.blocks = append(known.sources, f.Source), append(known.blocks, m.set.Sources[f.Source].Entry)
		}
		m.split[t.ID] = known
	}
	err = m.set.Join(ctx, list, view.Joining{Fields: m.columns(), Whole: func(ctx context.Context, b storage.Batch) error {
		t, fates, err := m.fatesIn(ctx, b)
		for at, fate := range fates {
			m.split[t.IDs[at]].fate = fate
		}
		return err
	}})
	for i := 0; i < len(list) && err == nil; i++ {
		if m.split[list[i].ID].fate == deleted { // it would be dropped without being counted
			err = fmt.Errorf("cannot join the spans of trace %s", list[i].ID)
		}
	}
	return err
}

// fatesIn returns the traces of a batch, and the fate of each by its spans in the batch. It is safe for
// concurrent use.
func (m *matcher) fatesIn(ctx context.Context, b storage.Batch) (*storage.TraceRows, []int32, error) {
	t, err := b.Traces(ctx)
	if err != nil {
		return nil, nil, err
	}
	width := (len(m.programs) + 7) / 8
	bits := make([]byte, width*len(t.IDs))
	for n, p := range m.programs {
		found, err := p.Match(ctx, b, nil)
		if err != nil {
			return nil, nil, err
		}
		for _, at := range found {
			bits[int(at)*width+n/8] |= 1 << (n % 8)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	fates := make([]int32, len(t.IDs))
	for at := range fates {
		set := bits[at*width:][:width]
		fate, ok := m.fateOf[string(set)]
		if !ok {
			fate = int32(len(m.fates))
			m.fateOf[string(set)] = fate
			m.fates = append(m.fates, m.policy.Fate(func(query string) bool {
				n, _ := slices.BinarySearch(m.queries, query)
				return set[n/8]>>(n%8)&1 != 0
			}))
		}
		fates[at] = fate
	}
	return t, fates, nil
}

// holders returns the blocks that have spans of a trace of e.
func (m *matcher) holders(e *manifest.Entry, f *fragment) []*manifest.Entry {
	if t := m.split[f.id]; t != nil {
		return t.blocks
	}
	return []*manifest.Entry{e}
}
