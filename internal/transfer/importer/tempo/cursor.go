package tempo

import (
	"errors"
	"fmt"
	"strings"

	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/file"
	"github.com/apache/arrow-go/v18/parquet/schema"
)

// The functions of this file panic with an error if the file is damaged or foreign. See object.guarded.

var (
	errSchema = errors.New("its schema is not Tempo's")
	errShort  = errors.New("its columns have different lengths")
)

// levels are the definition and repetition levels of a node of the schema.
type levels struct{ def, rep int16 }

// layout is a schema by paths such as rs.ss.Spans.Name. vParquet4 wraps each list in the nodes "list" and
// "element", and vParquet5 does not. The paths omit them, so they are the same for both.
type layout struct {
	leaves map[string]int // column numbers
	lists  map[string]levels
}

func layoutOf(s *schema.Schema) *layout {
	l := &layout{map[string]int{}, map[string]levels{}}
	columns := 0
	var walk func(n schema.Node, path string, at levels)
	walk = func(n schema.Node, path string, at levels) {
		if name := n.Name(); name != "list" && name != "element" {
			path = strings.TrimPrefix(path+"."+name, ".")
		}
		if n.RepetitionType() != parquet.Repetitions.Required {
			at.def++
		}
		if n.RepetitionType() == parquet.Repetitions.Repeated {
			at.rep++
			l.lists[path] = at
		}
		group, ok := n.(*schema.GroupNode)
		if !ok {
			l.leaves[path] = columns
			columns++
			return
		}
		for i := range group.NumFields() {
			walk(group.Field(i), path, at)
		}
	}
	for i := range s.Root().NumFields() {
		walk(s.Root().Field(i), "", levels{})
	}
	return l
}

func (l *layout) has(path string) bool {
	_, ok := l.leaves[path]
	return ok
}

func (l *layout) leaf(path string) int {
	if !l.has(path) {
		panic(fmt.Errorf("%w: the column %s is missing", errSchema, path))
	}
	return l.leaves[path]
}

// rowGroup opens the columns of one row group.
type rowGroup struct {
	*layout
	reader           *file.RowGroupReader
	fileBytes, bytes int64
	opened           []*cursor
}

// cursorBatch is the number of entries that a cursor decodes at a time.
const cursorBatch = 1024

// cursor walks the entries of a column. An entry is a value, a null, or the mark of an empty list.
type cursor struct {
	path       string
	max        levels
	defs, reps []int16
	at, end    int // in defs and reps
	valueAt    int
	// fill decodes the next entries, and returns their number.
	fill func() int
}

// column is a cursor with its values.
type column[T any] struct {
	cursor
	values []T
}

// columnReader is the part of arrow-go's typed readers that a column uses.
type columnReader[T any] interface {
	ReadBatch(size int64, values []T, defs, reps []int16) (entries int64, read int, err error)
	Err() error
}

type textColumn = column[parquet.ByteArray]

// open returns the column with a path.
func open[T any](g *rowGroup, path string) *column[T] {
	n := g.leaf(path)
	chunk, err := g.reader.MetaData().ColumnChunk(n)
	if err != nil {
		panic(fmt.Errorf("column %s: %w", path, err))
	}
	size := chunk.TotalCompressedSize()
	if size < 0 || size > g.fileBytes {
		panic(fmt.Errorf("column %s is longer than the file", path))
	}
	if g.bytes += size; g.bytes > maxRowGroupBytes {
		panic(fmt.Errorf("it is larger than %d MiB", maxRowGroupBytes>>20))
	}
	untyped, err := g.reader.Column(n)
	if err != nil {
		panic(fmt.Errorf("column %s: %w", path, err))
	}
	r, ok := untyped.(columnReader[T])
	if !ok {
		panic(fmt.Errorf("%w: the column %s has the type %s", errSchema, path, untyped.Type()))
	}
	d := untyped.Descriptor()
	c := &column[T]{cursor{path: path, max: levels{d.MaxDefinitionLevel(), d.MaxRepetitionLevel()}, defs: make([]int16, cursorBatch), reps: make([]int16, cursorBatch)}, make([]T, cursorBatch)}
	c.fill = func() int {
		entries, _, err := r.ReadBatch(cursorBatch, c.values, c.defs, c.reps)
		if err == nil {
			err = r.Err()
		}
		if err != nil {
			panic(fmt.Errorf("column %s: %w", path, err))
		}
		return int(entries)
	}
	g.opened = append(g.opened, &c.cursor)
	return c
}

// checkEnd returns an error unless all columns have been read to their ends.
func (g *rowGroup) checkEnd() error {
	for _, c := range g.opened {
		if c.more() {
			return fmt.Errorf("column %s: %w", c.path, errShort)
		}
	}
	return nil
}

func (c *cursor) more() bool { return c.at < c.end || c.refill() }

func (c *cursor) refill() bool {
	c.at, c.valueAt, c.end = 0, 0, c.fill()
	return c.end > 0
}

// def returns the definition level of the next entry, which must exist.
func (c *cursor) def() int16 {
	if c.at == c.end {
		c.mustRefill()
	}
	return c.defs[c.at]
}

func (c *cursor) mustRefill() {
	if !c.refill() {
		panic(fmt.Errorf("column %s: %w", c.path, errShort))
	}
}

// continues reports whether the next entry adds an element to the list with a repetition level.
func (c *cursor) continues(rep int16) bool { return c.more() && c.reps[c.at] == rep }

// next consumes an entry. ok is false if it has no value.
func (c *column[T]) next() (v T, ok bool) {
	if ok = c.def() == c.max.def; ok {
		v = c.values[c.valueAt]
		c.valueAt++
	}
	c.at++
	return v, ok
}

// value is next for a column whose zero value means the same as a null.
func (c *column[T]) value() T {
	v, _ := c.next()
	return v
}

// list is a repeated group.
type list struct {
	levels
	leader  *cursor   // a column that has one entry for each element
	columns []*cursor // all opened columns inside the list
}

// list returns the list with a path. Call it after its columns have been opened.
func (g *rowGroup) list(path string, leader *cursor) *list {
	at, ok := g.lists[path]
	if !ok || leader.max.rep != at.rep {
		panic(fmt.Errorf("%w: %s is not a list", errSchema, path))
	}
	l := &list{levels: at, leader: leader}
	for _, c := range g.opened {
		if strings.HasPrefix(c.path, path+".") {
			l.columns = append(l.columns, c)
		}
	}
	return l
}

// begin reports whether the next instance of the list has an element. If it has none, begin consumes it.
// Otherwise the caller consumes all columns of one element after another, while more returns true.
func (l *list) begin() bool {
	if l.leader.def() >= l.def {
		return true
	}
	for _, c := range l.columns {
		if c.def() >= l.def {
			panic(fmt.Errorf("column %s: %w", c.path, errShort))
		}
		c.at++
	}
	return false
}

func (l *list) more() bool { return l.leader.continues(l.rep) }
