package minutes

import (
	"context"
	"encoding/hex"
	"math"
	"math/bits"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage"
)

// OperationFields are what Counter.Operations reads.
func OperationFields(attributes []storage.Field) []storage.Field {
	return slices.Concat(SpanFields, []storage.Field{{Of: storage.OfName}}, attributes)
}

// operation is a point of a Key, by the numbers that values have in the columns of a batch.
type operation struct {
	service, name, kind, status int32
	others                      int32 // of the attributes together
	minute                      Minute
}

func (o *operation) hash() uint64 {
	return mix(mix(0, o.service^o.kind<<16, o.name^o.status<<24), o.others, int32(o.minute))
}

// operationNumbers numbers operations from 0 as they are met: in one batch, or in those of the same live
// columns.
type operationNumbers struct {
	source      uint64 // 0: they hold for one batch
	byOperation memo[operation, int32]
	latest      []numberedMinute // by the number that live columns have for an operation, and status
}

// maxKeptNumbers bounds those that one batch leaves to the next: no budget counts their memory.
const maxKeptNumbers = 32 << 10

// numberedMinute is the operation that a span belongs to if it starts in the same minute as the one before.
type numberedMinute struct {
	start  uint64 // of the minute
	number int32  // 1 + it
}

// operations are those of a batch.
type operations struct {
	*columns
	*operationNumbers
	live   storage.RowNumbers
	names  storage.Column // nil: they are not told apart
	others attributeSets
}

// read returns the operations of a batch. kept reports whether the numbers of those before still hold.
func (n *operationNumbers) read(ctx context.Context, b storage.Batch, by Fields, attributes []storage.Field) (o *operations, kept bool, err error) {
	c, err := readColumns(ctx, b, OperationFields(attributes)[len(SpanFields):]...)
	if err != nil {
		return nil, false, err
	}
	o = &operations{columns: c, operationNumbers: n, others: attributeSets{numbers: map[[2]int32]int32{}}}
	if len(attributes) == 0 {
		o.live = numbersOf(b)
	}
	if kept = n.source != 0 && n.source == o.live.Source && len(n.byOperation.entries) < maxKeptNumbers; !kept {
		*n = operationNumbers{source: o.live.Source}
	}
	n.latest = extended(n.latest, o.live.OperationCount*(storage.StatusBits+1))
	if by&ByName != 0 {
		o.names = c.column(storage.Field{Of: storage.OfName})
	}
	for _, f := range attributes {
		o.others.columns = append(o.others.columns, c.column(f))
	}
	return o, kept, c.err
}

// each yields the rows of a set, some at a time, with the numbers of their operations. Before that it tells
// first of a row of each one that is new.
func (o *operations) each(set storage.Bitmap, first func(row int32), yield func(rows, numbers []int32)) error {
	var rows []int32
	var picked [4][]int32
	check := storage.NewCancelCheck(o.ctx)
	for w := 0; w < len(set); {
		if err := check.Step(pickedRows); err != nil {
			return err
		}
		for rows = slices.Grow(rows[:0], min(pickedRows, 64*len(set))); w < len(set) && len(rows)+64 <= pickedRows; w++ {
			for word := set[w]; word != 0; word &= word - 1 {
				rows = append(rows, int32(w<<6|bits.TrailingZeros64(word)))
			}
		}
		if o.source != 0 {
			picked[0] = o.numberLive(rows, picked[0], first)
		} else {
			o.numberByColumns(rows, &picked, first)
		}
		yield(rows, picked[0])
	}
	return nil
}

// numberLive returns the numbers of some rows of live columns, in the memory of dst.
func (o *operations) numberLive(rows, dst []int32, first func(row int32)) []int32 {
	dst = slices.Grow(dst[:0], len(rows))[:len(rows)]
	latest, operations, flags, starts := o.latest, o.live.Operations, o.live.Flags, o.starts
	for i, row := range rows {
		at, start := operations[row]*(storage.StatusBits+1)+uint32(flags[row]&storage.StatusBits), uint64(starts[row])
		l := &latest[at]
		if start-l.start >= nanosPerMinute || start < l.start || l.number == 0 {
			minute := OfNanos(start)
			*l = numberedMinute{uint64(minute) * nanosPerMinute, 1 + o.number(operation{name: int32(at), minute: minute}, row, first)}
		}
		dst[i] = l.number - 1
	}
	return dst
}

// numberByColumns sets picked[0] to the numbers of some rows. The rest is scratch.
func (o *operations) numberByColumns(rows []int32, picked *[4][]int32, first func(row int32)) {
	for i, c := range [...]storage.Column{o.service, o.kind, o.status, o.names} {
		if c != nil {
			picked[i] = storage.Pick(c, rows, picked[i])
		}
	}
	services, kinds, statuses, names := picked[0], picked[1], picked[2], picked[3]
	for i, row := range rows {
		k := operation{service: services[i], kind: kinds[i], status: statuses[i], minute: OfNanos(uint64(o.starts[row]))}
		if o.names != nil {
			k.name = names[i]
		}
		if len(o.others.columns) > 0 {
			k.others = o.others.of(int(row))
		}
		services[i] = o.number(k, row, first)
	}
}

// number returns that of the operation of a row.
func (o *operations) number(k operation, row int32, first func(row int32)) int32 {
	n, known := o.byOperation.of(k, k.hash())
	if !known {
		*n = int32(len(o.byOperation.entries) - 1)
		first(row)
	}
	return *n
}

// key returns that of a row.
func (o *operations) key(row int) Key {
	k := Key{Service: valueAt(o.service, row).Text, Name: valueAt(o.names, row).Text, Kind: int32(valueAt(o.kind, row).Num), Attributes: o.others.text(row)}
	if status := valueAt(o.status, row).Num; status <= storage.StatusError {
		k.Status = int32(status)
	}
	return k
}

// operationCounts is where the operations count that have a number.
type operationCounts struct {
	operationNumbers
	table  *Table
	points []countedPoint
}

type countedPoint struct {
	*Point        // nil: nowhere
	errors uint64 // 1 if its spans have failed
}

// Operations counts some rows of a batch. After an error the table has a part.
func (c *Counter) Operations(ctx context.Context, b storage.Batch, rows storage.Bitmap, attributes []storage.Field, into *Table) error {
	n := &c.operations
	if n.table != into {
		*n = operationCounts{table: into}
	}
	o, kept, err := n.read(ctx, b, into.view.By, attributes)
	if err != nil {
		return err
	}
	if !kept {
		n.points = n.points[:0]
	}
	return o.each(rows, func(row int32) {
		k := o.key(int(row))
		p := countedPoint{Point: into.row(k).point(OfNanos(uint64(o.starts[row])))}
		if k.Status == storage.StatusError {
			p.errors = 1
		}
		n.points = append(n.points, p)
	}, func(rows, numbers []int32) {
		points, durations, timed := n.points, o.durations, into.view.Durations
		for i, row := range rows {
			if to := &points[numbers[i]]; to.Point != nil {
				if to.Calls, to.Errors = to.Calls+1, to.Errors+to.errors; timed {
					to.Durations.observeOneOfMany(durations[row])
				}
			}
		}
	})
}

// attributeSets numbers the values that attributes have together.
type attributeSets struct {
	columns []storage.Column
	numbers map[[2]int32]int32 // by the number of the values before, and that of the next one
}

func (a *attributeSets) of(row int) (n int32) {
	for _, c := range a.columns {
		k := [2]int32{n, int32(c.Number(row))}
		if n = a.numbers[k]; n == 0 {
			n = int32(len(a.numbers) + 1)
			a.numbers[k] = n
		}
	}
	return n
}

// text returns Key.Attributes.
func (a *attributeSets) text(row int) string {
	values := make([]string, len(a.columns))
	for i, c := range a.columns {
		values[i] = textOf(valueAt(c, row))
	}
	return JoinAttributes(values...)
}

// textOf returns the value of an attribute as that of a label. Maps have none.
func textOf(v storage.Value) string {
	switch v.Type {
	case storage.Text:
		return strings.ToValidUTF8(v.Text, "\uFFFD")
	case storage.Bool:
		return strconv.FormatBool(v.Num != 0)
	case storage.Int:
		return strconv.FormatInt(int64(v.Num), 10)
	case storage.Double:
		return strconv.FormatFloat(math.Float64frombits(v.Num), 'g', -1, 64)
	case storage.Bytes:
		return hex.EncodeToString([]byte(v.Text))
	case storage.List:
		texts := make([]string, len(v.List))
		for i := range v.List {
			texts[i] = textOf(v.List[i])
		}
		return "[" + strings.Join(texts, ",") + "]"
	}
	return ""
}
