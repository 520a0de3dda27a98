package merge

import (
	"slices"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/indexer"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/trace/preorder"
)

// fill adds the fixed-size fields of rows to the row group. See add for tree and at.
func (o *outputWriter) fill(r rowRun, tree *preorder.Tree, at int) error {
	g, in := &o.group, r.page.g.in
	for i := r.from; i < r.from+r.n; i++ {
		from, k := &r.page.rows[i], len(g.Rows)
		row := columns.Row{SpanID: from.id, Parent: from.parent, Start: from.start, End: from.start + from.duration, Resource: from.resource,
			Scope: from.scope, Op: from.op, Shape: o.shape(in, from.shape), Status: from.status, Flags: from.flags}
		o.tables(&row)
		parent, subtree := uint32(0), from.subtree
		if tree != nil {
			row.Parent = tree.ParentID(tree.Order[at])
			if subtree = tree.Subtree[at]; tree.Parent[at] != 0 {
				parent = uint32(o.first) + tree.Parent[at]
			}
			at++
		} else if from.delta > 0 {
			if from.delta > uint32(g.First+k-o.first) {
				return r.page.badParent(i)
			}
			parent = uint32(g.First+k+1) - from.delta
			if int(parent) <= g.First && !o.isAncestor(parent-1) {
				return r.page.badParent(i)
			}
			if from.parentInOtherPage {
				row.Parent = o.spanID(parent - 1)
			}
		}
		g.Rows, g.Parents, g.Subtree = append(g.Rows, row), append(g.Parents, parent), append(g.Subtree, subtree)
	}
	return nil
}

// badParent returns the error for a row whose parent_delta does not point to a valid ancestor.
func (p *inputPage) badParent(row int) error {
	return p.g.columnError(p.g.in.fixed.ParentDelta, object.Corruptf("page %d: row %d: parent %d rows before", p.number, row, p.rows[row].delta))
}

// tables adds a row's resource and scope to the output's tables if they are new.
func (o *outputWriter) tables(r *columns.Row) {
	l, t := o.l, o.m.tables
	if len(l.Resources) < len(t.resources) || len(l.Scopes) < len(t.scopes) { // redaction or merged copies have added some
		l.Resources = append(l.Resources, unused(len(t.resources)-len(l.Resources))...)
		l.Scopes = append(l.Scopes, unused(len(t.scopes)-len(l.Scopes))...)
	}
	if n := &l.Resources[r.Resource]; *n == index.NoRow {
		*n = uint32(len(l.Tables.Resources))
		l.Tables.Resources, l.ResourceRows = append(l.Tables.Resources, t.resources[r.Resource]), append(l.ResourceRows, 0)
	}
	if n := &l.Scopes[r.Scope]; *n == index.NoRow {
		*n = uint32(len(l.Tables.Scopes))
		l.Tables.Scopes, l.ScopeRows = append(l.Tables.Scopes, t.scopes[r.Scope]), append(l.ScopeRows, 0)
	}
}

// cutAncestor is a row in an earlier row group, with its position in the block.
type cutAncestor struct {
	at uint32
	indexer.Ancestor
}

// ancestorsOfCut returns the rows that can be parents of the rest of a split trace. Rows are in preorder,
// so these are the last row and its ancestors.
func (o *outputWriter) ancestorsOfCut() []cutAncestor {
	g := &o.group
	var chain []cutAncestor
	at := g.First + len(g.Rows) // 1 + position
	for at > g.First {
		i := at - 1 - g.First
		chain = append(chain, cutAncestor{uint32(at - 1), indexer.AncestorOf(&g.Rows[i])})
		at = int(g.Parents[i])
	}
	slices.Reverse(chain)
	n := 0
	for n < len(o.ancestors) && int(o.ancestors[n].at) < at {
		n++
	}
	return append(slices.Clone(o.ancestors[:n]), chain...)
}

func (o *outputWriter) isAncestor(at uint32) bool {
	_, found := slices.BinarySearchFunc(o.ancestors, at, func(a cutAncestor, at uint32) int { return int(a.at) - int(at) })
	return found
}

// before returns a row of an earlier row group. isAncestor must be true for it.
func (o *outputWriter) before(at uint32) indexer.Ancestor {
	i, _ := slices.BinarySearchFunc(o.ancestors, at, func(a cutAncestor, at uint32) int { return int(a.at) - int(at) })
	return o.ancestors[i].Ancestor
}

// spanID returns the span ID of a row of the current trace.
func (o *outputWriter) spanID(at uint32) trace.SpanID {
	if int(at) < o.group.First {
		return o.before(at).ID
	}
	return o.group.Rows[int(at)-o.group.First].SpanID
}
