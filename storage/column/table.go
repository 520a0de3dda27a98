package column

import (
	"slices"

	"github.com/clewtrace/clew/storage"
)

// TableBuilder makes a storage.AttributeTable, group by group. The zero value is ready to use.
type TableBuilder struct {
	Table   storage.AttributeTable
	numbers map[string]int32 // index of each key
	lastIn  []int            // per key, 1 + the last group that has it
	group   []storage.GroupAttribute
}

// Add adds an attribute to the current group, unless the group already has the key. It returns the index of
// the key, or -1 if it added nothing. The table retains key.
func (t *TableBuilder) Add(key string, v storage.Value) int32 {
	n, ok := t.numbers[key]
	if !ok {
		if t.numbers == nil {
			t.numbers = map[string]int32{}
		}
		n = int32(len(t.Table.Keys))
		t.numbers[key], t.Table.Keys, t.lastIn = n, append(t.Table.Keys, key), append(t.lastIn, 0)
	}
	group := len(t.Table.Groups) + 1
	if t.lastIn[n] == group {
		return -1
	}
	t.lastIn[n], t.group = group, append(t.group, storage.GroupAttribute{Key: n, Value: v})
	return n
}

// EndGroup completes the current group, and returns the number of its attributes.
func (t *TableBuilder) EndGroup() int {
	n := len(t.group)
	t.Table.Groups, t.group = append(t.Table.Groups, slices.Clone(t.group)), t.group[:0]
	return n
}
