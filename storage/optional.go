package storage

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/trace"
)

// What follows is optional: a Source that has it is searched at less cost, and
// answers do not depend on it.

// Outliner is a Source that can say what a trace that lies in several sources is
// summed up from, without making its spans.
type Outliner interface {
	Source
	// Outlines returns the outlines of the fragments named by ordinals, in that
	// order. Their RootStart may be missing unless starts is set. The caller may
	// keep them.
	Outlines(ctx context.Context, ordinals []uint32, starts bool) ([]Outline, error)
}

// Estimator is a Source that lies in files, and can say before what it will read of them.
// What is in memory counts nothing. What cannot be known counts nothing either.
type Estimator interface {
	Source
	// TableBytes is for Scanner.Batches, and for the Traces of all batches behind that.
	TableBytes(ctx context.Context) (batches, traces int64)
	// OutlineBytes is for Outlines of the fragments named by ordinals.
	OutlineBytes(ctx context.Context, ordinals []uint32) int64
	// FragmentBytes is for one Fragment that is found.
	FragmentBytes(ctx context.Context) int64
}

// Outline is a fragment of a trace as SummarizeOutlines needs it.
type Outline struct {
	Summary                  // of the fragment alone
	IDs       []trace.SpanID // of its distinct spans
	Parents   []trace.SpanID // what its orphans name as their parents, and maybe other spans
	RootStart uint64         // if it has a root
}

// SummarizeOutlines sums up a trace that lies in several fragments. ok is false if
// outlines do not tell: two fragments have a span with the same ID, which may be the
// same span, or two spans could as well be the root. Then Summarize must judge the
// assembled trace. Where several fragments have a root, RootStart must be there.
func SummarizeOutlines(id trace.ID, fragments []Outline) (s Summary, ok bool) {
	type place struct {
		id       trace.SpanID
		fragment int
	}
	var ids []place
	for k := range fragments {
		for _, id := range fragments[k].IDs {
			ids = append(ids, place{id, k})
		}
	}
	slices.SortFunc(ids, func(a, b place) int { return bytes.Compare(a.id[:], b.id[:]) })
	for i := range ids {
		if i > 0 && ids[i].id == ids[i-1].id && ids[i].fragment != ids[i-1].fragment {
			return s, false
		}
	}
	s = Summary{ID: id, Start: ^uint64(0)}
	var root *Outline
	tie := false
	for k := range fragments {
		f := &fragments[k]
		s.Start, s.End = min(s.Start, f.Start), max(s.End, f.End)
		s.Spans, s.Errors = s.Spans+f.Spans, s.Errors+f.Errors
		s.Services = append(s.Services, f.Services...)
		for _, parent := range f.Parents {
			if _, found := slices.BinarySearchFunc(ids, parent, func(p place, id trace.SpanID) int { return bytes.Compare(p.id[:], id[:]) }); !found {
				s.Orphans++
			}
		}
		switch {
		case !f.HasRoot:
		case root == nil || f.RootStart < root.RootStart:
			root, tie = f, false
		case f.RootStart == root.RootStart:
			tie = true
		}
	}
	if root != nil {
		s.HasRoot, s.RootService, s.RootName = true, root.RootService, root.RootName
	}
	s.Services = joinServices(s.Services)
	return s, !tie && len(ids) > 0
}

// joinServices sorts counts by name and adds those of the same service.
func joinServices(list []ServiceCount) []ServiceCount {
	slices.SortFunc(list, func(a, b ServiceCount) int { return strings.Compare(a.Name, b.Name) })
	out := list[:0]
	for _, c := range list {
		if n := len(out); n > 0 && out[n-1].Name == c.Name {
			out[n-1].Spans, out[n-1].Errors = out[n-1].Spans+c.Spans, out[n-1].Errors+c.Errors
		} else {
			out = append(out, c)
		}
	}
	return out
}

// Gatherer is a Source in another process, of which many traces are had with one request.
type Gatherer interface {
	Source
	// Fragments returns what Fragment does for each trace that the source has, in the
	// order of ids.
	Fragments(ctx context.Context, ids []trace.ID) ([][]byte, error)
}

// Evaluator is a Batch in another process, where a query can be evaluated: that moves less
// than the columns that it reads.
type Evaluator interface {
	Batch
	// Evaluate returns the answer to a request, both of which engine alone
	// understands. with are more batches of the same source that it is about.
	// ErrNotEvaluated: the other process does not know such requests.
	Evaluate(ctx context.Context, ask []byte, with ...Batch) ([]byte, error)
}

// ErrNotEvaluated reports a request that must be evaluated by the one who has it.
var ErrNotEvaluated = errors.New("the other process cannot evaluate this request")

// NamesOf returns the attributes that the spans of a source have, each once or more.
func NamesOf(ctx context.Context, s Source) (out []Field, err error) {
	if n, ok := s.(Namer); ok {
		return n.Names(ctx)
	}
	by, ok := s.(Scanner)
	if !ok {
		return nil, ErrNoColumns
	}
	batches, err := by.Batches(ctx)
	for _, b := range batches {
		for _, of := range []FieldOf{OfSpan, OfResource, OfScope, OfEvent, OfLink} {
			keys, err := b.Keys(ctx, of)
			if err != nil {
				return nil, err
			}
			for _, key := range keys {
				out = append(out, Field{Of: of, Key: key})
			}
		}
	}
	return out, err
}

// ErrNoColumns reports a source that is no Scanner.
var ErrNoColumns = errors.New("cannot be read by column")
