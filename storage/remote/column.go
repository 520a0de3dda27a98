package remote

import (
	"bytes"
	"encoding/binary"
	"unsafe"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/remote/remotepb"
	"github.com/clewtrace/clew/storage/trace"
)

const idSize = len(trace.SpanID{})

// isID is true of fields that have another value on nearly every row.
func isID(f storage.Field) bool { return f.Of == storage.OfSpanID || f.Of == storage.OfParentID }

// fromColumn returns the values that rows have from one on, of so many; all, unless the
// values are large. only, unless it is nil, says which rows of the column these are.
func fromColumn(f storage.Field, c storage.Column, only []int32, from, rows int) *remotepb.Column {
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
	places := make([]int32, c.Values()) // of values among those that are sent, and one more
	var values []byte
	distinct := int32(0)
	for row, n := range numbers {
		if n < 0 {
			continue
		}
		if places[n] == 0 {
			if len(values) >= maxPiece {
				numbers = numbers[:row]
				break
			}
			v := c.Value(int(n))
			values = appendValue(values, &v)
			distinct++
			places[n] = distinct
		}
		numbers[row] = places[n] - 1
	}
	out.Rows = uint32(len(numbers))
	out.Form = &remotepb.Column_Coded{Coded: &remotepb.Coded{Numbers: packNumbers(numbers, int(distinct)), Distinct: uint32(distinct), Values: values}}
	return out
}

// columnChunk is rows of a column whose values are large.
type columnChunk struct {
	numbers []int32
	values  []storage.Value
}

// toColumn reads a column with so many rows, of which before has the first ones. If the
// last ones are missing, the column is nil, and rest has what there is.
func toColumn(m *remotepb.Column, before columnChunk, rows int) (c storage.Column, rest columnChunk, err error) {
	n := int(m.GetRows())
	if n > rows-len(before.numbers) || n == 0 && rows > len(before.numbers) {
		return nil, rest, badMessage("%d rows of a column behind %d of %d", n, len(before.numbers), rows)
	}
	coded, ok := m.GetForm().(*remotepb.Column_Coded)
	if !ok {
		if n < rows {
			return nil, rest, badMessage("a part of a column in a form that has none")
		}
		c, err = toFixed(m, rows)
		return c, rest, err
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
	return columns.NewColumn(numbers, values), rest, nil
}

// columnBytes is about what toColumn keeps of a message.
func columnBytes(m *remotepb.Column) int64 {
	if coded := m.GetCoded(); coded != nil {
		return 4*int64(m.GetRows()) + int64(coded.GetDistinct())*int64(unsafe.Sizeof(storage.Value{})) + int64(len(coded.GetValues()))
	}
	return 8 * int64(m.GetRows())
}

// toFixed reads a column whose values are all of the same size.
func toFixed(m *remotepb.Column, rows int) (storage.Column, error) {
	switch f := m.GetForm().(type) {
	case *remotepb.Column_Ints:
		ints, err := get64[int64](f.Ints)
		if err == nil && len(ints) != rows {
			err = badMessage("%d integers for %d rows", len(ints), rows)
		}
		return columns.NewIntegers(ints), err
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
	return columns.NewSpanIDs(len(ids)/idSize, id, func() storage.Bitmap {
		has := storage.NewBitmap(len(ids) / idSize)
		for row := range len(ids) / idSize {
			if binary.LittleEndian.Uint64(ids[row*idSize:]) != 0 {
				has.Set(row)
			}
		}
		return has
	})
}
