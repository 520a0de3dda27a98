// Package tags collects the attribute names (Names), or the values of one field (Values), of the spans
// that a filter selects. Clients use both for autocompletion.
package tags

import (
	"context"
	"maps"
	"slices"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// Names collects the attribute names of spans. It is not safe for concurrent use; other goroutines work on
// a Fork.
type Names struct {
	filter *engine.Program
	scopes []storage.FieldOf
	found  map[storage.Field]struct{}
}

// NewNames compiles a query for attribute names. It covers one scope, or all scopes for ScopeNone. It
// looks at the spans that start in within and match filter, which may be nil.
func NewNames(scope traceql.Scope, filter *traceql.Filter, within storage.TimeRange) (*Names, error) {
	p, err := newFilter(filter, within)
	if err != nil {
		return nil, err
	}
	n := &Names{filter: p}
	for _, s := range scan.Scopes {
		if scope == traceql.ScopeNone || scope == s.Scope {
			n.scopes = append(n.scopes, s.Of)
		}
	}
	return n.Fork(), nil
}

// Fork returns an empty collector for the same query.
func (n *Names) Fork() *Names { return &Names{n.filter, n.scopes, map[storage.Field]struct{}{}} }

// PerSpan reports whether the fragments of a split trace can be observed separately.
func (n *Names) PerSpan() bool { return n.filter.PerSpan() }

// Filter returns the program that selects the spans.
func (n *Names) Filter() *engine.Program { return n.filter }

// IsEmpty reports whether no name was found.
func (n *Names) IsEmpty() bool { return len(n.found) == 0 }

// MayMatch returns the traces that could contribute together with their spans in other batches; see
// engine.Program.MayMatch.
func (n *Names) MayMatch(ctx context.Context, b storage.Batch, only storage.Bitmap) (storage.Bitmap, error) {
	return n.filter.MayMatchSet(ctx, b, only)
}

// Bytes returns an upper estimate of the bytes that the filter reads from storage.
func (n *Names) Bytes(b storage.Batch) int64 { return n.filter.Bytes(b) }

// Observe adds the names in a batch. only is as for engine.Program.Match.
func (n *Names) Observe(ctx context.Context, b storage.Batch, only storage.Bitmap) error {
	if done, err := n.pushDownObserve(ctx, b, only); done {
		return err
	}
	rows, err := n.filter.SelectRows(ctx, b, only)
	if err != nil || !rows.Any() {
		return err
	}
	for _, of := range n.scopes {
		keys, err := b.KeysOf(ctx, of, rows)
		if err != nil {
			return err
		}
		for _, k := range keys {
			n.found[storage.Field{Of: of, Key: k}] = struct{}{}
		}
	}
	return nil
}

// Add adds names that are known without reading spans. It ignores names of other scopes.
func (n *Names) Add(list []storage.Field) {
	for _, f := range list {
		if slices.Contains(n.scopes, f.Of) {
			n.found[f] = struct{}{}
		}
	}
}

// Merge adds the names of a fork, which must not be used again.
func (n *Names) Merge(_ context.Context, fork *Names) error {
	maps.Copy(n.found, fork.found)
	return nil
}

// Answer returns the sorted names of each scope: the first limit, or all if limit is 0.
func (n *Names) Answer(limit int) (out []traceql.ScopeNames) {
	for _, s := range scan.Scopes {
		var names []string
		for f := range n.found {
			if f.Of == s.Of {
				names = append(names, f.Key)
			}
		}
		if len(names) == 0 {
			continue
		}
		slices.Sort(names)
		if limit > 0 && limit < len(names) {
			names = names[:limit]
		}
		out = append(out, traceql.ScopeNames{Scope: s.Scope, Names: names})
	}
	return out
}

// Reads returns the fields that Observe may read from a batch; see engine.Program.Reads.
func (n *Names) Reads(ctx context.Context, b storage.Batch) []storage.Field {
	if n.filter.Excludes(ctx, b) {
		return nil
	}
	out := n.filter.ReadsIn(b)
	for _, of := range n.scopes {
		out = append(out, storage.KeysField(of))
	}
	return out
}

// pushDownObserve runs Observe in the process that holds the batch.
func (n *Names) pushDownObserve(ctx context.Context, b storage.Batch, only storage.Bitmap) (done bool, err error) {
	r, done, err := wire.Call(ctx, b, func() *wire.Request {
		req := n.filter.Request(wire.Names, only)
		if len(n.scopes) == 1 {
			for _, s := range scan.Scopes {
				if s.Of == n.scopes[0] {
					req.Scope = s.Scope
				}
			}
		}
		return req
	})
	if !done || err != nil {
		return done, err
	}
	n.addScopes(r.Names)
	return true, nil
}

// addScopes adds the names of an answer.
func (n *Names) addScopes(answer []traceql.ScopeNames) {
	for _, list := range answer {
		for _, s := range scan.Scopes {
			for i := 0; s.Scope == list.Scope && i < len(list.Names); i++ {
				n.found[storage.Field{Of: s.Of, Key: list.Names[i]}] = struct{}{}
			}
		}
	}
}

// JoinNames merges the answers of several queriers. It returns the first limit names of each scope, or all
// if limit is 0. Each list must hold the first names of its querier.
func JoinNames(lists [][]traceql.ScopeNames, limit int) []traceql.ScopeNames {
	all := Names{found: map[storage.Field]struct{}{}}
	for _, list := range lists {
		all.addScopes(list)
	}
	return all.Answer(limit)
}
