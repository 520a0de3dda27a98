package querier

import (
	"cmp"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage"
)

// operationList collects distinct operations within a memory limit. If they exceed it, the list has the
// first ones that fit into half of it, whatever the order in which they came.
type operationList struct {
	maxBytes, bytes int64
	// seen has the first maxSeenOperations operations. Later ones may be in list several times until
	// compact runs, because with a name for each span a map would cost more than the sorting.
	seen         map[storage.Operation]struct{}
	list         []storage.Operation
	firstDropped *storage.Operation
}

const maxSeenOperations = 4096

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
	if len(l.seen) < maxSeenOperations {
		l.seen[o] = struct{}{}
	}
	if len(l.list) == cap(l.list) {
		l.list = slices.Grow(l.list, len(l.list))
	}
	l.list = append(l.list, o)
	// The margin keeps a list that is just below the limit from being sorted for every duplicate.
	// operationBytes overestimates by more than that, unless names are very long.
	if l.bytes += operationBytes(o); l.bytes > l.maxBytes+l.maxBytes/8 {
		l.compact()
	}
}

// compact sorts the list and removes duplicates. If the operations have exceeded the limit, it keeps the
// first ones that fit into half of it.
func (l *operationList) compact() {
	slices.SortFunc(l.list, compareOperations)
	l.list, l.bytes = slices.Compact(l.list), 0
	for _, o := range l.list {
		l.bytes += operationBytes(o)
	}
	if l.firstDropped == nil && l.bytes <= l.maxBytes {
		return
	}
	n := len(l.list)
	for ; l.bytes > l.maxBytes/2; n-- {
		l.bytes -= operationBytes(l.list[n-1])
	}
	if n < len(l.list) {
		first := l.list[n]
		l.list, l.firstDropped = slices.Delete(l.list, n, len(l.list)), &first
	}
}

// sorted returns the operations by name and kind, and whether they are all. The list is not nil.
func (l *operationList) sorted() (list []storage.Operation, all bool) {
	if l.compact(); l.list == nil {
		l.list = []storage.Operation{}
	}
	return l.list, l.firstDropped == nil
}
