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

// OperationFields are what CountOperations reads.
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

// CountOperations counts some rows of a batch. After an error the table has a part.
func (t *Table) CountOperations(ctx context.Context, b storage.Batch, rows storage.Bitmap, attributes []storage.Field) error {
	c, err := readColumns(ctx, b, OperationFields(attributes)[len(SpanFields):]...)
	if err != nil {
		return err
	}
	var names storage.Column
	if t.view.By&ByName != 0 {
		names = c.column(storage.Field{Of: storage.OfName})
	}
	others := attributeSets{numbers: map[[2]int32]int32{}}
	for _, f := range attributes {
		others.columns = append(others.columns, c.column(f))
	}
	if c.err != nil {
		return c.err
	}
	type counter struct {
		*Point
		failed bool
	}
	var counters memo[operation, counter]
	var some, services, kinds, statuses, named []int32
	check := storage.NewCancelCheck(ctx)
	for first := 0; first < len(rows); first += pickedRows / 64 {
		if err := check.Step(pickedRows); err != nil {
			return err
		}
		some = some[:0]
		for w := first; w < min(first+pickedRows/64, len(rows)); w++ {
			for word := rows[w]; word != 0; word &= word - 1 {
				some = append(some, int32(w<<6|bits.TrailingZeros64(word)))
			}
		}
		services, kinds, statuses = storage.Pick(c.service, some, services), storage.Pick(c.kind, some, kinds), storage.Pick(c.status, some, statuses)
		if names != nil {
			named = storage.Pick(names, some, named)
		}
		for i, row := range some {
			o := operation{service: services[i], kind: kinds[i], status: statuses[i], minute: OfNanos(uint64(c.starts[row]))}
			if names != nil {
				o.name = named[i]
			}
			if len(attributes) > 0 {
				o.others = others.of(int(row))
			}
			to, known := counters.of(o, o.hash())
			if !known {
				s := c.span(int(row))
				k := Key{Service: s.service, Name: valueAt(names, int(row)).Text, Kind: s.kind, Attributes: others.text(int(row))}
				if status := valueAt(c.status, int(row)).Num; status <= storage.StatusError {
					k.Status = int32(status)
				}
				*to = counter{t.row(k).point(o.minute), s.failed}
			}
			if to.Point != nil {
				if to.count(to.failed); t.view.Durations {
					to.Durations.Observe(c.durations[row])
				}
			}
		}
	}
	return nil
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
