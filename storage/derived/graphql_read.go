package derived

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/trace"
)

// judgeGraphQL changes the facts of all rows of a batch as a jury does.
func (r *signReader) judgeGraphQL(ctx context.Context, facts []Facts) error {
	if r.kinds != anyKind || !r.work.seen.has(graphQLSigns) {
		return nil
	}
	tree, err := r.sent.Tree(ctx)
	if err != nil {
		return err
	}
	failed := storage.NewBitmap(len(facts))
	for row, work := range r.work.byRow {
		if needsBlame(work, facts[row]) {
			failed.Set(row)
		}
	}
	meant := Conventional(r.sent)
	dialect.Narrow(meant, failed)
	blames, err := meant.Column(ctx, dialect.Blame)
	if err != nil {
		return err
	}
	blameOf := func(row int) storage.Value { return storage.ValueAt(blames, row) }
	j := jury{parents: tree.Parent, work: r.work.byRow, meaning: r.meaning.byRow, facts: facts, blameOf: blameOf}
	j.judge()
	return nil
}

// mayHaveGraphQL returns false only if no span of a batch has graphQLSigns.
func mayHaveGraphQL(ctx context.Context, b storage.Batch) (bool, error) {
	keys, err := b.Keys(ctx, storage.OfSpan)
	if err != nil || slices.ContainsFunc(keys, isGraphQLKey) {
		return true, err
	}
	isNamed := func(name storage.Value) bool { return beginsWith(name.Text, "graphql") }
	if names, _, known := b.Domain(nameField); known {
		return slices.ContainsFunc(names, isNamed), nil
	}
	names, err := b.Column(ctx, nameField)
	if err != nil {
		return false, err
	}
	for i := range names.Values() {
		if isNamed(names.Value(i)) {
			return true, nil
		}
	}
	return false, nil
}

func isGraphQLKey(key string) bool {
	return strings.HasPrefix(key, "graphql.") || strings.HasPrefix(key, "gql.")
}

// judgeTrace returns the facts of the spans of a trace as a jury gives them, or nil if it has no span of GraphQL.
func (e *Endings) judgeTrace() []Facts {
	t := e.trace
	if !slices.ContainsFunc(t.Spans, mentionsGraphQL) {
		return nil
	}
	var linker trace.Linker
	nodes := t.Nodes(nil)
	parents := linker.Parents(nodes, t.Less)
	order, _ := linker.Preorder(nodes, parents, t.Less)

	rowOf := make([]uint32, len(order))
	blames := map[int]storage.Value{}
	j := &jury{blameOf: func(row int) storage.Value { return blames[row] }}
	for i, s := range trace.DecodeSpans(t, order) {
		row := len(j.facts)
		rowOf[i] = uint32(row)
		var distance uint32
		if parents[i] != trace.NoParent {
			distance = rowOf[i] - rowOf[parents[i]]
		}
		of := e.scope(t.Spans[i].Scope)
		shown := evidenceOf(s, of.scope, of.resource)
		j.parents = append(j.parents, distance)
		j.work = append(j.work, shown.work)
		j.meaning = append(j.meaning, shown.meaning)
		j.facts = append(j.facts, shown.facts())
		if needsBlame(shown.work, j.facts[row]) {
			blames[row] = ConventionalSpan(s, of.scope, of.resource)(dialect.Blame)
		}
	}
	j.judge()

	facts := make([]Facts, len(order))
	for i, row := range rowOf {
		facts[i] = j.facts[row]
	}
	return facts
}

// mentionsGraphQL is mayHaveGraphQL for a span that is not decoded.
func mentionsGraphQL(s trace.Span) bool {
	return bytes.Contains(s.Raw, []byte("graphql.")) || bytes.Contains(s.Raw, []byte("gql.")) || beginsWith(s.Name(), "graphql")
}
