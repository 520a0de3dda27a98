package metrics

import (
	"github.com/clewtrace/clew/internal/engine/groupkeys"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// group prepares by() for a batch. It returns a function that stores the group of each row in the chunk.
//
// Each row gets a small number, from -1, such that rows with the same number have equal values. The group
// is looked up by its values only once per number.
func (t *seriesCounter) group(r *scan.Scan, rows storage.Bitmap) (func(rows []int32), error) {
	c := t.chunk
	if len(t.By) == 0 {
		all := t.groupOf(groupkeys.Key{})
		return func(rows []int32) {
			for i := range rows {
				c.series[i] = all
			}
		}, nil
	}
	numbers := 0
	read := make([]scan.Reader, len(t.By))
	for i, f := range t.By {
		var err error
		if read[i], err = r.Reader(*f); err != nil {
			return nil, err
		}
		to := &c.groupNumbers
		if i > 0 {
			to = &c.otherNumbers
		}
		*to = scan.Resized(*to, r.Rows)
		n, err := r.Numbers(f, rows, *to)
		if err != nil {
			return nil, err
		}
		if len(t.By) > 1 {
			n = scan.Renumber(*to, n, rows, read[i])
		}
		if i > 0 {
			n = join(c.groupNumbers, numbers, c.otherNumbers, n, rows)
		}
		numbers = n
	}
	c.groupIndexes = scan.Resized(c.groupIndexes, numbers+1)
	c.forgetGroups()
	l := &lookups{counter: t, read: read}
	var err error
	if len(t.By) == 1 {
		l.column, err = r.Texts(t.By[0])
	}
	return l.setGroups, err
}

// lookups finds the groups of a batch's numbers. It collects some keys before it looks them up; see
// groupkeys.Table.Prefetch.
type lookups struct {
	counter *seriesCounter
	read    []scan.Reader
	builder groupkeys.Builder
	keys    []groupkeys.Key
	numbers []int32 // of the keys

	// If by() has only this column, texts are collected instead of keys. That saves their conversion to values.
	column    storage.Sifter
	texts     []string
	textBytes int
}

// setGroups stores the group of each row in the chunk.
func (l *lookups) setGroups(rows []int32) {
	c := l.counter.chunk
	series := c.series[:len(rows)]
	numbers := c.groupNumbers
	groups := c.groupIndexes
	areKnown := true
	for i, row := range rows {
		n := numbers[row] + 1
		series[i] = groups[n]
		if series[i] == notLookedUp {
			areKnown = false
			l.add(row, n)
		}
	}
	if areKnown {
		return
	}
	l.flush()
	for i, row := range rows {
		series[i] = groups[numbers[row]+1]
	}
}

func (l *lookups) add(row, number int32) {
	const maxBytes = 64 << 10
	switch {
	case l.column == nil:
		for _, value := range l.read {
			l.builder.Add(value(int(row)))
		}
		l.keys = append(l.keys, l.builder.Key())
		l.builder.Next()
	case number == 0:
		l.counter.chunk.groupIndexes[0] = l.counter.groupIfCounted(l.builder.Of([]traceql.Value{{}}))
		return
	default:
		text := l.column.Text(int(number - 1))
		l.texts = append(l.texts, text)
		l.textBytes += len(text)
	}
	l.numbers = append(l.numbers, number)
	l.counter.chunk.groupIndexes[number] = notCounted // until flush, so that the number is added once
	if len(l.numbers) == groupkeys.MaxPrefetched || l.builder.Bytes()+l.textBytes > maxBytes {
		l.flush()
	}
}

func (l *lookups) flush() {
	t := l.counter
	if l.column != nil {
		l.keys = l.builder.OfTexts(l.keys, l.texts)
	}
	t.keys.Prefetch(l.keys)
	for i, key := range l.keys {
		if t.groups.Has(key.Hash) {
			t.chunk.groupIndexes[l.numbers[i]] = t.groupWithoutCells(key)
		}
	}
	t.growCells()
	l.texts = l.texts[:0]
	l.textBytes = 0
	l.keys = l.keys[:0]
	l.numbers = l.numbers[:0]
	l.builder.Reset()
}

// maxPairs is the number of possible pairs up to which join combines numbers arithmetically. Above it,
// join uses a map.
const maxPairs = 1 << 16

// join combines the numbers in a and b into one number per row, in a. na and nb are the bounds on the
// numbers, and the result is the new bound.
func join(a []int32, na int, b []int32, nb int, rows storage.Bitmap) int {
	if pairs := (na + 1) * (nb + 1); pairs <= maxPairs {
		for row := range a {
			a[row] = (a[row]+1)*int32(nb+1) + b[row]
		}
		return pairs - 1
	}
	seen := map[[2]int32]int32{}
	for row := range rows.Each {
		pair := [2]int32{a[row], b[row]}
		n, ok := seen[pair]
		if !ok {
			n = int32(len(seen))
			seen[pair] = n
		}
		a[row] = n
	}
	return len(seen)
}
