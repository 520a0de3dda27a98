package traceql

import "slices"

// Node is a *Query, or a part of one.
type Node interface{ String() string }

// Uses reports whether a node has an intrinsic field anywhere, of the span or of its parent.
func Uses(n Node, i Intrinsic) bool {
	return slices.ContainsFunc(Fields(n), func(f *Field) bool { return f.Intrinsic == i })
}

// Fields returns the fields in some nodes, in the order of their text. The fields are those of the tree, and not
// copies. A node may be nil, and so may a *Query, a *Pipeline, a *Filter and a *Field.
func Fields(nodes ...Node) []*Field { return appendFieldsOf(nil, nodes...) }

func appendFieldsOf(list []*Field, nodes ...Node) []*Field {
	for _, n := range nodes {
		list = appendFieldsOfNode(list, n)
	}
	return list
}

func appendFieldsOfNode(list []*Field, n Node) []*Field {
	switch n := n.(type) {
	case *Query:
		if n != nil {
			return appendFieldsOf(list, n.Pipeline, n.Metrics)
		}
	case *Pipeline:
		if n != nil {
			for _, s := range n.Stages {
				list = appendFieldsOf(list, s)
			}
		}
	case *Filter:
		if n != nil {
			return appendFieldsOf(list, n.Expr)
		}
	case *Field:
		if n != nil {
			return append(list, n)
		}
	case *MetricsPipeline:
		list = appendFieldsOf(list, n.Pipeline, n.Attr)
		if n.Compare != nil {
			list = appendFieldsOf(list, n.Compare.Selection)
		}
		return append(list, n.By...)
	case *Select:
		return append(list, n.Fields...)
	case *GroupBy:
		return appendFieldsOf(list, n.Expr)
	case *Aggregate:
		return appendFieldsOf(list, n.Expr)
	case *Unary:
		return appendFieldsOf(list, n.X)
	case *Binary:
		return appendFieldsOf(list, n.L, n.R)
	case *SpansetOp:
		return appendFieldsOf(list, n.L, n.R)
	case *ScalarFilter:
		return appendFieldsOf(list, n.L, n.R)
	case *ScalarOp:
		return appendFieldsOf(list, n.L, n.R)
	case *MetricsOp:
		return appendFieldsOf(list, n.L, n.R)
	}
	return list
}
