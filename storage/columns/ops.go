package columns

import (
	"context"
	"unsafe"

	"github.com/clewtrace/clew/internal/prefetch"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/column"
)

// If span names contain IDs, a Set has as many operations as spans. So an operation takes no allocation and
// no map entry of its own, and queries build no table of all operations when there are many.

// Op is an interned (service, span name, kind).
type Op struct {
	Service string
	Name    string // it points into the memory of the Set
	Kind    int32
}

// storedOp is an Op in Set.ops. It has no pointers, so the garbage collector does not scan the list.
type storedOp struct {
	resource uint32 // any resource of the service
	name     uint32 // in Set.names
	Kind     int32
}

type opKey struct {
	service, name uint32
	kind          int32
}

const (
	storedOpSize = int64(unsafe.Sizeof(storedOp{}))
	opIndexSize  = 48 // of an entry of Set.opIndex
)

// Op returns operation i.
func (s *Set) Op(i uint32) Op { return Op{s.serviceOf(i), s.nameOf(i), s.ops[i].Kind} }

// NumNames is the number of distinct span names. Some may belong to no operation.
func (s *Set) NumNames() int { return s.names.len() }

// OpName returns the number and the bytes of the span name of operation i. Do not write.
func (s *Set) OpName(i uint32) (number uint32, name []byte) {
	return s.ops[i].name, s.names.value(s.ops[i].name)
}

func (s *Set) serviceOf(op uint32) string { return s.services[s.ops[op].resource] }

func (s *Set) nameOf(op uint32) string {
	_, name := s.OpName(op)
	return unsafe.String(unsafe.SliceData(name), len(name))
}

// findOp returns the number of an operation, if the Set has it.
func (s *Set) findOp(res, name uint32, kind int32) (op uint32, ok bool) {
	if int(name) >= len(s.firstOps) || s.firstOps[name] == 0 {
		return 0, false
	}
	if op = s.firstOps[name] - 1; s.ops[op].Kind == kind && s.serviceNums[s.ops[op].resource] == s.serviceNums[res] {
		return op, true
	}
	op, ok = s.opIndex[opKey{s.serviceNums[res], name, kind}]
	return op, ok
}

// op returns the number of an operation, giving it the next one if it is new.
func (s *Set) op(res, name uint32, kind int32) uint32 {
	if op, ok := s.findOp(res, name, kind); ok {
		return op
	}
	op := uint32(len(s.ops))
	s.ops = appendDoubling(s.ops, storedOp{res, name, kind})
	s.indexOp(op)
	return op
}

// indexOp lets findOp find an operation.
func (s *Set) indexOp(op uint32) {
	res, name, kind := s.ops[op].resource, s.ops[op].name, s.ops[op].Kind
	for int(name) >= len(s.firstOps) {
		s.firstOps = appendDoubling(s.firstOps, 0)
	}
	if s.firstOps[name] == 0 {
		s.firstOps[name] = op + 1
	} else {
		s.opIndex[opKey{s.serviceNums[res], name, kind}] = op
	}
}

func (s *Set) opBytes() int64 {
	return int64(cap(s.ops))*storedOpSize + int64(cap(s.firstOps))*4 + int64(len(s.opIndex))*opIndexSize
}

// appendDoubling doubles the capacity when it is full. The slower growth of append would copy a long list
// five times over.
func appendDoubling[T any](list []T, v T) []T {
	if n := len(list); n == cap(list) {
		list = append(make([]T, 0, max(1, 2*n)), list...)
	}
	return append(list, v)
}

// opValue returns the service, name or kind of an operation.
func (s *Set) opValue(of storage.FieldOf, op uint32) storage.Value {
	switch of {
	case storage.OfService:
		return storage.Value{Type: storage.Text, Text: s.serviceOf(op)}
	case storage.OfKind:
		return storage.Value{Type: storage.Int, Num: uint64(s.ops[op].Kind)}
	}
	return storage.Value{Type: storage.Text, Text: s.nameOf(op)}
}

// maxTabledOps is the number of operations up to which a snapshot has a table of their names.
const maxTabledOps = 4096

// names reads the span names.
func (b *batch) names(f storage.Field) storage.Column {
	if b.s.NumOps() <= maxTabledOps {
		return b.tableColumn(f, b.r.ops, b.r.opsIn)
	}
	var m memo
	ops := make([]uint32, 0, len(b.r.opsIn)) // by value number
	byRow := make([]int32, len(b.r.ops))
	for row, op := range b.r.ops {
		var known bool
		if byRow[row], known = m.number(uint64(op), len(ops)); !known {
			ops = append(ops, op)
		}
	}
	return column.NewColumnOf(byRow, len(ops), func(i int) storage.Value {
		if i%prefetchedNames == 0 { // most callers read the values in order
			b.s.prefetchNames(ops[i:min(i+prefetchedNames, len(ops))])
		}
		return b.s.opValue(f.Of, ops[i])
	})
}

const prefetchedNames = 64

// prefetchNames loads the names of some operations into the CPU cache, so that their cache misses overlap.
func (s *Set) prefetchNames(ops []uint32) {
	for _, op := range ops {
		prefetch.Value(&s.names.values[s.ops[op].name])
	}
	for _, op := range ops {
		prefetch.Slice(s.names.value(s.ops[op].name))
	}
}

// keptColumn is a column that another package has computed from the rows of a run, which never change.
type keptColumn struct {
	id     string
	column storage.Column
}

// KeptColumn returns the column that was last passed to KeepColumn, if it had the same ID, or nil.
func (b *batch) KeptColumn(id string) storage.Column {
	if k := b.r.kept.Load(); k != nil && k.id == id {
		return k.column
	}
	return nil
}

// KeepColumn keeps a column of about 4 bytes for each row, for later batches with the same rows. Package
// derived keeps the operations, which are expensive if every span has its own name.
func (b *batch) KeepColumn(id string, c storage.Column) { b.r.kept.Store(&keptColumn{id, c}) }

// KeepFacts keeps the facts of the rows for package derived, in 8 bytes for each. It keeps only the last slot.
func (b *batch) KeepFacts(_ context.Context, slot int, compute func() (facts any, bytes int64, err error)) (any, error) {
	if kept := b.r.facts.Load(); kept != nil && kept.slot == slot {
		return kept.facts, nil
	}
	facts, _, err := compute()
	if err == nil {
		b.r.facts.Store(&keptFacts{slot, facts})
	}
	return facts, err
}

type keptFacts struct {
	slot  int
	facts any
}
