package remote

import (
	"bytes"
	"encoding/binary"
	"unsafe"

	"github.com/clewtrace/clew/internal/cluster/remote/remotepb"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/column"
	"github.com/clewtrace/clew/storage/trace"
)

const idSize = len(trace.SpanID{})

// isID reports whether a field is an ID, which has a different value in nearly every row.
func isID(f storage.Field) bool { return f.Of == storage.OfSpanID || f.Of == storage.OfParentID }

// fromColumn encodes the rows [from, rows) of a column. If the values are large, it encodes only the first
// of those rows. If only is not nil, it maps these row numbers to rows of c. mapValues is that of the request.
func fromColumn(f storage.Field, c storage.Column, only []int32, from, rows int, mapValues bool) *remotepb.Column {
	out := &remotepb.Column{Rows: uint32(rows - from)}
	if ints := c.Ints(); ints != nil {
		out.Form = &remotepb.Column_Ints{Ints: put64(picked(ints, only)[from:])}
		return out
	}
	numbers := make([]int32, rows)
	if only == nil {
		c.Numbers(numbers)
	} else {
		storage.Pick(c, only, numbers)
	}
	numbers = numbers[from:]
	if isID(f) {
		ids := make([]byte, len(numbers)*idSize)
		for row, n := range numbers {
			if n >= 0 {
				copy(ids[row*idSize:(row+1)*idSize], c.Value(int(n)).Text)
			}
		}
		out.Form = &remotepb.Column_Ids{Ids: ids}
		return out
	}
	places := make([]int32, c.Values()) // for each value, 1 + its index among the values sent, or 0
	var values []byte
	distinct := int32(0)
	for row, n := range numbers {
		if n < 0 {
			continue
		}
		if places[n] == 0 {
			if len(values) >= maxChunkBytes {
				numbers = numbers[:row]
				break
			}
			v := c.Value(int(n))
			values = appendValue(values, &v, mapValues)
			distinct++
			places[n] = distinct
		}
		numbers[row] = places[n] - 1
	}
	out.Rows = uint32(len(numbers))
	out.Form = &remotepb.Column_Coded{Coded: &remotepb.Coded{Numbers: packNumbers(numbers, int(distinct)), Distinct: uint32(distinct), Values: values}}
	return out
}

// columnChunk holds the first rows of a column that is too large for one message.
type columnChunk struct {
	numbers []int32
	values  []storage.Value
}

// toColumn decodes a message of a column with the given number of rows. before holds the rows from earlier
// messages. If rows are still missing, c is nil and rest holds all rows so far.
func toColumn(m *remotepb.Column, before columnChunk, rows int) (c storage.Column, rest columnChunk, err error) {
	n := int(m.GetRows())
	if n > rows-len(before.numbers) || n == 0 && rows > len(before.numbers) {
		return nil, rest, badMessage("%d rows of a column after %d of %d", n, len(before.numbers), rows)
	}
	coded, ok := m.GetForm().(*remotepb.Column_Coded)
	if !ok {
		if n < rows {
			return nil, rest, badMessage("partial column in an encoding that cannot be split")
		}
		c, err = toFixed(m, rows)
		return c, rest, err
	}
	if n == rows && omitsNulls(coded.Coded) {
		return column.NewSparse(rows), rest, nil
	}
	values, err := parseValues(coded.Coded.GetValues(), int(coded.Coded.GetDistinct()))
	if err != nil {
		return nil, rest, err
	}
	numbers, err := unpackNumbers(coded.Coded.GetNumbers(), n, len(values))
	if err != nil {
		return nil, rest, err
	}
	if len(before.numbers) > 0 {
		for i := range numbers {
			if numbers[i] >= 0 {
				numbers[i] += int32(len(before.values))
			}
		}
		numbers, values = append(before.numbers, numbers...), append(before.values, values...)
	}
	if len(numbers) < rows {
		return nil, columnChunk{numbers, values}, nil
	}
	return column.NewColumn(numbers, values), rest, nil
}

// omitsNulls reports whether a column is sent as ColumnsRequest.omit_nulls allows.
func omitsNulls(c *remotepb.Coded) bool {
	return c != nil && c.Distinct == 0 && len(c.Numbers) == 0 && len(c.Values) == 0
}

// columnBytes estimates the memory that toColumn retains for a message.
func columnBytes(m *remotepb.Column) int64 {
	if omitsNulls(m.GetCoded()) {
		return int64(m.GetRows()) / 4
	}
	if coded := m.GetCoded(); coded != nil {
		return 4*int64(m.GetRows()) + int64(coded.GetDistinct())*int64(unsafe.Sizeof(storage.Value{})) + int64(len(coded.GetValues()))
	}
	return 8 * int64(m.GetRows())
}

// toFixed decodes a column of fixed-size values.
func toFixed(m *remotepb.Column, rows int) (storage.Column, error) {
	switch f := m.GetForm().(type) {
	case *remotepb.Column_Ints:
		ints, err := get64[int64](f.Ints)
		if err == nil && len(ints) != rows {
			err = badMessage("%d integers for %d rows", len(ints), rows)
		}
		return column.NewIntegers(ints), err
	case *remotepb.Column_Ids:
		if len(f.Ids) != rows*idSize {
			return nil, badMessage("%d bytes of IDs for %d rows", len(f.Ids), rows)
		}
		return idColumn(f.Ids), nil
	}
	return nil, badMessage("a column in a form that this version does not know: update it")
}

var noID [idSize]byte

// idColumn returns a column of span IDs, 8 bytes for each row.
func idColumn(ids []byte) storage.Column {
	id := func(row int) []byte {
		if id := ids[row*idSize : (row+1)*idSize]; !bytes.Equal(id, noID[:]) {
			return id
		}
		return nil
	}
	return column.NewSpanIDs(len(ids)/idSize, id, func() storage.Bitmap {
		has := storage.NewBitmap(len(ids) / idSize)
		for row := range len(ids) / idSize {
			if binary.LittleEndian.Uint64(ids[row*idSize:]) != 0 {
				has.Set(row)
			}
		}
		return has
	})
}
