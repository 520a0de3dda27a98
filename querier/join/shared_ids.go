package join

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// sharedIDs is a stub preorder.TreeSpans that records whether building a tree needed more than span IDs.
type sharedIDs struct{ any bool }

func (s *sharedIDs) Kind(uint32) int32 { s.any = true; return 0 }

func (s *sharedIDs) Identity(i uint32) [32]byte {
	s.any = true
	return [32]byte{byte(i), byte(i >> 8), byte(i >> 16), byte(i >> 24)}
}

func (s *sharedIDs) Alike(_, _ uint32) bool { return false }

// identifiedRows limits the rows whose identities are in memory at once. A single trace may exceed it.
const identifiedRows = 64 << 10

// addShared adds the traces in which spans share an ID or form a parent cycle. places holds their indexes
// in list.
func (j *joined) addShared(ctx context.Context, list [][]Fragment, places []int) error {
	for len(places) > 0 {
		n, rows := 0, 0
		for ; n < len(places) && (n == 0 || rows < identifiedRows); n++ {
			for i := range list[places[n]] {
				rows += list[places[n]][i].Spans()
			}
		}
		if err := j.addIdentified(ctx, list, places[:n]); err != nil {
			return err
		}
		places = places[n:]
	}
	return nil
}

func (j *joined) addIdentified(ctx context.Context, list [][]Fragment, places []int) error {
	spans := &identified{joined: j, parts: make([]identifiedPart, len(j.parts))}
	err := computing(ctx, func() error {
		for _, k := range places {
			spans.want(list[k])
		}
		return ctx.Err()
	})
	if err != nil {
		return err
	}
	if err := spans.read(ctx); err != nil {
		return err
	}
	return computing(ctx, func() error {
		for _, k := range places {
			mayHaveCopies := false
			err := j.add(ctx, list[k], spans, func() bool {
				mayHaveCopies = slices.ContainsFunc(j.builder.Rivals, spans.mayBeCopies)
				return !mayHaveCopies
			})
			if err != nil {
				return err
			}
			if mayHaveCopies {
				j.withCopies = append(j.withCopies, k)
			}
		}
		return nil
	})
}

// identified implements preorder.TreeSpans for the trace that is being added.
type identified struct {
	*joined
	parts []identifiedPart
}

// identifiedPart holds the data of one part's rows that share their span ID with another row of their
// trace.
type identifiedPart struct {
	wanted bool // the part has spans of such a trace
	rows   []uint32
	ids    [][32]byte
	kinds  storage.Column
}

// want records the rows of a trace whose identities are needed.
func (s *identified) want(fragments []Fragment) {
	s.gather(fragments)
	rows := slices.Clone(s.gathered)
	id := func(r ref) string {
		c := s.joined.parts[r.part].ids
		if n := c.Number(int(r.row)); n >= 0 {
			return c.Value(n).Text
		}
		return ""
	}
	slices.SortFunc(rows, func(a, b ref) int { return strings.Compare(id(a), id(b)) })
	for i, r := range rows {
		p := &s.parts[r.part]
		p.wanted = true
		if i > 0 && id(rows[i-1]) == id(r) || i+1 < len(rows) && id(rows[i+1]) == id(r) {
			p.rows = append(p.rows, r.row)
		}
	}
}

// identifiedAtOnce limits how many parts are read concurrently. A part in object storage needs memory for
// a whole row group and its decoded pages. One of a small block counts as a fraction.
const identifiedAtOnce, identifyingBytes = 8, 16 << 20

func (s *identified) read(ctx context.Context) error {
	var g errgroup.Group
	room := semaphore.NewWeighted(int64(memory.Of(ctx).AtOnce(identifiedAtOnce, identifyingBytes)) * identifyingBytes)
	for i, part := range s.joined.parts {
		if !s.parts[i].wanted {
			continue
		}
		bytes := min(cmp.Or(part.ReadingBytes, identifyingBytes), identifyingBytes)
		if err := room.Acquire(ctx, bytes); err != nil {
			return cmp.Or(g.Wait(), err)
		}
		g.Go(func() error {
			defer room.Release(bytes)
			return s.parts[i].read(ctx, part.all)
		})
	}
	return g.Wait()
}

func (p *identifiedPart) read(ctx context.Context, all storage.Batch) (err error) {
	b, ok := all.(storage.Identifier)
	if !ok {
		return fmt.Errorf("a batch of type %T cannot identify duplicate spans", all)
	}
	slices.Sort(p.rows)
	if p.ids, err = b.Identities(ctx, trace.SameMeaning, p.rows); err != nil {
		return err
	}
	p.kinds, err = b.Column(ctx, storage.Field{Of: storage.OfKind})
	return err
}

// mayBeCopies reports whether different fragments have spans of one kind among some rivals.
func (s *identified) mayBeCopies(rivals []uint32) bool {
	parts := map[int32]int32{} // by kind
	for _, i := range rivals {
		kind, own := s.Kind(i), s.gathered[i].part
		if other, ok := parts[kind]; ok && other != own {
			return true
		}
		parts[kind] = own
	}
	return false
}

// Kind implements preorder.TreeSpans.
func (s *identified) Kind(i uint32) int32 {
	r := s.gathered[i]
	c := s.parts[r.part].kinds
	if n := c.Number(int(r.row)); n >= 0 {
		return int32(c.Value(n).Num)
	}
	return 0
}

// Identity implements preorder.TreeSpans. It is called only for spans that share an ID.
func (s *identified) Identity(i uint32) [32]byte {
	r := s.gathered[i]
	p := &s.parts[r.part]
	at, _ := slices.BinarySearch(p.rows, r.row)
	return p.ids[at]
}

// Alike implements preorder.TreeSpans. The identities are read already.
func (s *identified) Alike(_, _ uint32) bool { return false }
