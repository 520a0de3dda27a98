package merge

import (
	"github.com/clewtrace/clew/storage/block/indexer"
)

// operation identifies an operation by the numbers of its service and name, and its kind.
type operation struct {
	service, name uint32 // in mergedTables.services, in names
	kind          int32
}

// operations numbers the operations of a merge.
type operations struct {
	names *textTable
	// first has, by name, 1 + the first operation with that name, and numbers has the other operations. So
	// names with IDs take no map entries.
	first   []uint32
	numbers map[operation]uint32
	recent  [1 << 10]recentOp
	// Indexed by operation number, as in indexer.Layout.
	service, name []uint32
	kind          []int32
}

// recentOp is an entry in a small cache of recently used operations, which serves most lookups.
type recentOp struct {
	operation
	number uint32 // plus 1
}

func newMergeOps() *operations {
	return &operations{names: newTextTable(), numbers: map[operation]uint32{}}
}

func (o *operations) number(op operation) uint32 {
	r := &o.recent[(op.name*31+op.service*7+uint32(op.kind))%uint32(len(o.recent))]
	if r.number > 0 && r.operation == op {
		return r.number - 1
	}
	for int(op.name) >= len(o.first) {
		o.first = append(o.first, 0)
	}
	n, ok := o.first[op.name]-1, o.first[op.name] != 0
	if ok && (o.service[n] != op.service || o.kind[n] != op.kind) {
		n, ok = o.numbers[op]
	}
	if !ok {
		if n = uint32(len(o.kind)); o.first[op.name] == 0 {
			o.first[op.name] = n + 1
		} else {
			o.numbers[op] = n
		}
		o.service, o.name, o.kind = append(o.service, op.service), append(o.name, op.name), append(o.kind, op.kind)
	}
	*r = recentOp{op, n + 1}
	return n
}

// layout updates l with the operations that are known so far.
func (o *operations) layout(l *indexer.Layout) {
	l.Names, l.OpService, l.OpName, l.OpKind = o.names.values, o.service, o.name, o.kind
}
