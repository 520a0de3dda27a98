package merge

import (
	"maps"
	"slices"
)

// Columns are chosen from the inputs' counts, before it is known which traces are hidden. So an output may
// have an empty column whose name is an attribute key of a hidden trace.

// withoutColumns keeps some keys from getting a column.
func (t *mergedTables) withoutColumns(keys []string) {
	for i := range t.attrs {
		if _, found := slices.BinarySearch(keys, t.attrs[i].key); found {
			t.attrs[i].rows, t.attrs[i].promoted = 0, 0
		}
	}
}

// noteUsedKeys records the keys of the current output's spans.
func (o *outputWriter) noteUsedKeys() {
	if o.usedKeys == nil {
		o.usedKeys = map[string]bool{}
	}
	for _, shape := range o.l.Tables.Shapes {
		for _, a := range shape.Attrs {
			o.usedKeys[a.Key] = true
		}
	}
}

// unusedKeys returns Merged.UnusedKeys.
func (o *outputWriter) unusedKeys() []string {
	unused, hasColumn := map[string]bool{}, false
	for _, a := range o.m.tables.attrs {
		if !o.usedKeys[a.key] {
			unused[a.key], hasColumn = true, hasColumn || a.column >= 0
		}
	}
	if !hasColumn || len(o.m.out.Blocks) == 0 {
		return nil
	}
	return slices.Sorted(maps.Keys(unused))
}
