package rollups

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

// OperationFields returns the fields that CountOperations reads.
func OperationFields(attributes []storage.Field) []storage.Field {
	return slices.Concat(SpanFields, []storage.Field{{Of: storage.OfName}}, attributes)
}

// operation identifies a Key and a minute by the value numbers of a batch's columns.
type operation struct {
	service, name, kind, status int32
	others                      int32 // the combination of attributes; see attributeSets
	minute                      Minute
}

func (o *operation) hash() uint64 {
	return mix(mix(0, o.service^o.kind<<16, o.name^o.status<<24), o.others, int32(o.minute))
}

// operations numbers the operations of one batch.
type operations struct {
	*columns
	byOperation memo[operation, int32] // numbers from 0, in order of appearance
	names       storage.Column         // nil if the request does not group by name
	others      attributeSets
}

// readOperations returns the operations of a batch.
func readOperations(ctx context.Context, b storage.Batch, by Fields, attributes []storage.Field) (*operations, error) {
	c, err := readColumns(ctx, b, OperationFields(attributes)[len(SpanFields):]...)
	if err != nil {
		return nil, err
	}
	o := &operations{columns: c, others: attributeSets{numbers: map[[2]int32]int32{}}}
	if by&ByName != 0 {
		o.names = c.column(storage.Field{Of: storage.OfName})
	}
	for _, f := range attributes {
		o.others.columns = append(o.others.columns, c.column(f))
	}
	return o, c.err
}

// each yields the rows of a set in chunks, with their operation numbers. For each new operation, it first
// calls first with one of its rows.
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
		o.numberByColumns(rows, &picked, first)
		yield(rows, picked[0])
	}
	return nil
}

// numberByColumns sets picked[0] to the operation numbers of the rows. The other elements are scratch
// space.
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

// number returns the number of a row's operation.
func (o *operations) number(k operation, row int32, first func(row int32)) int32 {
	n, known := o.byOperation.of(k, k.hash())
	if !known {
		*n = int32(len(o.byOperation.entries) - 1)
		first(row)
	}
	return *n
}

// key returns the Key of a row.
func (o *operations) key(row int) Key {
	k := Key{Service: valueAt(o.service, row).Text, Name: valueAt(o.names, row).Text, Kind: int32(valueAt(o.kind, row).Num), Attributes: o.others.text(row)}
	if status := valueAt(o.status, row).Num; status <= storage.StatusError {
		k.Status = int32(status)
	}
	return k
}

type countedPoint struct {
	*Point        // nil if the operation is not counted
	errors uint64 // 1 if the operation's status is error
}

// CountOperations counts some rows of a batch into a table. After an error, the table holds incomplete
// counts.
func CountOperations(ctx context.Context, b storage.Batch, rows storage.Bitmap, attributes []storage.Field, into *Table) error {
	o, err := readOperations(ctx, b, into.view.By, attributes)
	if err != nil {
		return err
	}
	var points []countedPoint // by operation number
	return o.each(rows, func(row int32) {
		k := o.key(int(row))
		p := countedPoint{Point: into.row(k).point(OfNanos(uint64(o.starts[row])))}
		if k.Status == storage.StatusError {
			p.errors = 1
		}
		points = append(points, p)
	}, func(rows, numbers []int32) {
		points, durations, timed := points, o.durations, into.view.Durations
		for i, row := range rows {
			if to := &points[numbers[i]]; to.Point != nil {
				if to.Calls, to.Errors = to.Calls+1, to.Errors+to.errors; timed {
					to.Durations.observeOneOfMany(durations[row])
				}
			}
		}
	})
}

// attributeSets numbers the combinations of values of several attributes.
type attributeSets struct {
	columns []storage.Column
	numbers map[[2]int32]int32 // keyed by the number of the preceding values' combination and the next value's number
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

// text returns the Key.Attributes of a row.
func (a *attributeSets) text(row int) string {
	values := make([]string, len(a.columns))
	for i, c := range a.columns {
		values[i] = textOf(valueAt(c, row))
	}
	return JoinAttributes(values...)
}

// textOf formats an attribute value as a label value. A map becomes "".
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
