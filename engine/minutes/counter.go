package minutes

import "github.com/clewtrace/clew/storage"

// Counter counts the spans of batches in tables. What it has found out about one of live columns holds for
// the next, so it is worth keeping as long as the tables are used. The zero value is ready. Not for
// concurrent use.
type Counter struct {
	operations operationCounts
	edges      edgeNumbers
}

// maxNumbered is up to how many operations of live columns have a place in a list, which costs as much for
// those that a batch lacks.
const maxNumbered = 16 << 10

// numbersOf returns what a batch is numbered by; Source is 0 if it is not.
func numbersOf(b storage.Batch) (n storage.RowNumbers) {
	if of, ok := b.(storage.Numbered); ok {
		if n = of.Numbers(); n.OperationCount <= maxNumbered {
			return n
		}
	}
	return storage.RowNumbers{}
}

// extended returns a list with at least n elements, of which the new ones are zero.
func extended[T any](list []T, n int) []T {
	return append(list, make([]T, max(0, n-len(list)))...)
}
