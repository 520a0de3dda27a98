package storage

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/trace"
)

// The interfaces in this file are optional. They make searches cheaper, and never change results.

// Outliner is a Source that can supply what is needed to summarize a split trace, without decoding its
// spans.
type Outliner interface {
	Source
	// Outlines returns the outlines of the fragments with the given ordinals, in the same order. RootStart
	// may be missing unless starts is set. The caller may retain the result.
	Outlines(ctx context.Context, ordinals []uint32, starts bool) ([]Outline, error)
}

// Estimator is a file-backed Source that can predict how many bytes an operation will read. Data that is
// already in memory counts as 0, and so do sizes that cannot be known in advance.
type Estimator interface {
	Source
	// TableBytes estimates Scanner.Batches, and the additional cost of calling Traces on every batch.
	TableBytes(ctx context.Context) (batches, traces int64)
	// OutlineBytes estimates Outlines for the given ordinals.
	OutlineBytes(ctx context.Context, ordinals []uint32) int64
	// FragmentBytes estimates one call of Fragment that finds its trace.
	FragmentBytes(ctx context.Context) int64
}

// Outline holds what SummarizeOutlines needs to know about one fragment of a trace.
type Outline struct {
	Summary                  // of the fragment alone
	IDs       []trace.SpanID // of its distinct spans
	Parents   []trace.SpanID // the parent IDs of its orphans, and possibly of other spans
	RootStart uint64         // if it has a root
}

// SummarizeOutlines summarizes a split trace from the outlines of its fragments. If several fragments have
// a root, their RootStart must be set.
//
// ok is false if the outlines are not enough: two fragments share a span ID, which may be a duplicate, or
// two spans tie for the root. The caller must then assemble the trace and call Summarize.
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

// joinServices sorts counts by service name and merges those of the same service.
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

// Gatherer is a remote Source that can return many traces in one request.
type Gatherer interface {
	Source
	// Fragments returns the result of Fragment for each of the traces that the source has, in the order of
	// ids.
	Fragments(ctx context.Context, ids []trace.ID) ([][]byte, error)
}

// Evaluator is a remote Batch that supports pushdown. Evaluating a query where the data is transfers less
// than fetching its columns.
type Evaluator interface {
	Batch
	// Evaluate runs a request in the remote process. The request and the response are opaque outside
	// package engine. with lists further batches of the same source that the request covers. Evaluate
	// returns ErrNotEvaluated if the remote process does not support the request.
	Evaluate(ctx context.Context, request []byte, with ...Batch) ([]byte, error)
}

// ErrNotEvaluated means that the caller must evaluate the request itself.
var ErrNotEvaluated = errors.New("the other process cannot evaluate this request")

// NamesOf returns the attributes of a source's spans. The result may repeat attributes.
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

// ErrNoColumns means that a source does not implement Scanner.
var ErrNoColumns = errors.New("cannot be read by column")
