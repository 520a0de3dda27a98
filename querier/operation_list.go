package querier

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage"
)

// operationList collects distinct operations within a memory limit. If they exceed it, the list has the
// first ones that fit into half of it, whatever the order in which they came.
type operationList struct {
	maxBytes, bytes int64
	seen            map[storage.Operation]struct{}
	firstDropped    *storage.Operation
}

func operationBytes(o storage.Operation) int64 { return 100 + int64(len(o.Name)) }

func compareOperations(a, b storage.Operation) int {
	if order := strings.Compare(a.Name, b.Name); order != 0 {
		return order
	}
	return cmp.Compare(a.Kind, b.Kind)
}

func (l *operationList) add(o storage.Operation) {
	if l.firstDropped != nil && compareOperations(o, *l.firstDropped) >= 0 {
		return
	}
	if _, known := l.seen[o]; known {
		return
	}
	o.Name = strings.Clone(o.Name) // it may point into a column
	l.seen[o] = struct{}{}
	if l.bytes += operationBytes(o); l.bytes > l.maxBytes {
		l.cut()
	}
}

// cut keeps the first operations that fit into half of the limit.
func (l *operationList) cut() {
	list := slices.SortedFunc(maps.Keys(l.seen), compareOperations)
	for l.bytes > l.maxBytes/2 {
		last := list[len(list)-1]
		delete(l.seen, last)
		list, l.bytes, l.firstDropped = list[:len(list)-1], l.bytes-operationBytes(last), &last
	}
}

// sorted returns the operations by name and kind, and whether they are all.
func (l *operationList) sorted() (list []storage.Operation, all bool) {
	if l.firstDropped != nil {
		l.cut()
	}
	list = slices.AppendSeq(make([]storage.Operation, 0, len(l.seen)), maps.Keys(l.seen))
	slices.SortFunc(list, compareOperations)
	return list, l.firstDropped == nil
}
