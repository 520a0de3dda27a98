package parquet

import (
	"encoding/binary"
	"fmt"

	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/thrift"
)

// Footer holds the parts of the data.parquet footer that Clew uses. Queries get the same information from
// the index.
type Footer struct {
	Start     uint64 // where it begins in the file
	Groups    []RowGroup
	KeyValues map[string]string
}

// RowGroup is one row group in the footer.
type RowGroup struct {
	Rows int64
	// Chunks has the chunks that the index lists. ForSQL has the readable copies and the columns for SQL.
	// Both are in file order.
	Chunks, ForSQL []Chunk
}

// Chunk is the byte range of a column's pages, starting with the dictionary.
type Chunk struct {
	Column       string
	Offset, Size uint64
}

// ReadFooter reads the footer of a file of size bytes. The footer has no checksum of its own.
func ReadFooter(size uint64, read func(off, length uint64) ([]byte, error)) (*Footer, error) {
	const end = 8 // length of the footer, magic
	if size < 2*end {
		return nil, object.Corruptf("%d bytes", size)
	}
	tail, err := read(size-end, end)
	if err != nil {
		return nil, err
	}
	length := uint64(binary.LittleEndian.Uint32(tail))
	if string(tail[4:]) != Magic || length > size-end {
		return nil, object.Corruptf("no footer")
	}
	raw, err := read(size-end-length, length)
	if err != nil {
		return nil, err
	}
	f, ok := parseFooter(raw)
	if !ok {
		return nil, object.Corruptf("damaged footer")
	}
	f.Start = size - end - length
	return f, nil
}

// IndexExtent returns the byte range of the row-group index of row group g: the gap between the row group
// and its chunks for SQL, the next row group or the footer.
func (f *Footer) IndexExtent(g int) (from, to uint64) {
	if n := len(f.Groups[g].Chunks); n > 0 {
		last := f.Groups[g].Chunks[n-1]
		from = last.Offset + last.Size
	}
	if list := f.Groups[g].ForSQL; len(list) > 0 {
		return from, list[0].Offset
	}
	if to = f.Start; g+1 < len(f.Groups) && len(f.Groups[g+1].Chunks) > 0 {
		to = f.Groups[g+1].Chunks[0].Offset
	}
	return from, to
}

// parseFooter reads the Thrift compact form of the metadata of a file.
func parseFooter(b []byte) (*Footer, bool) {
	f := &Footer{KeyValues: map[string]string{}}
	t := thrift.Reader{B: b}
	t.Fields(0, func(id int16, typ byte) {
		switch {
		case id == 4 && typ == thrift.List:
			t.Structs(func() { f.Groups = append(f.Groups, readGroup(&t)) })
		case id == 5 && typ == thrift.List:
			f.KeyValues = readKeyValues(&t, 2)
		default:
			t.Skip(typ, 0)
		}
	})
	return f, !t.Bad
}

func readKeyValues(t *thrift.Reader, depth int) map[string]string {
	out := map[string]string{}
	t.Structs(func() {
		var text [3]string
		t.Fields(depth, func(id int16, typ byte) {
			if typ == thrift.Binary && (id == 1 || id == 2) {
				text[id] = string(t.Binary())
			} else {
				t.Skip(typ, depth)
			}
		})
		out[text[1]] = text[2]
	})
	return out
}

func readGroup(t *thrift.Reader) (g RowGroup) {
	t.Fields(2, func(id int16, typ byte) {
		switch {
		case id == 1 && typ == thrift.List:
			t.Structs(func() {
				t.Fields(4, func(id int16, typ byte) {
					if id == 3 && typ == thrift.Struct {
						g.readChunk(t)
					} else {
						t.Skip(typ, 4)
					}
				})
			})
		case id == 3 && typ == thrift.I64:
			g.Rows = t.Zigzag()
		default:
			t.Skip(typ, 2)
		}
	})
	return g
}

// readChunk reads the metadata of a column chunk, and adds the chunk to the row group.
func (g *RowGroup) readChunk(t *thrift.Reader) {
	var c Chunk
	var original string
	var data, dict int64
	t.Fields(5, func(id int16, typ byte) {
		switch {
		case id == 3 && typ == thrift.List:
			t.Binaries(func(b []byte) { c.Column = string(b) })
		case id == 8 && typ == thrift.List:
			original = readKeyValues(t, 7)[originalKey]
		case id == 7 && typ == thrift.I64:
			c.Size = uint64(t.Zigzag())
		case id == 9 && typ == thrift.I64:
			data = t.Zigzag()
		case id == 11 && typ == thrift.I64:
			dict = t.Zigzag()
		default:
			t.Skip(typ, 5)
		}
	})
	c.Offset = uint64(data)
	if dict > 0 {
		c.Offset = uint64(dict)
	}
	if original != "" || isForSQL(c.Column) {
		g.ForSQL = append(g.ForSQL, c)
	}
	if original != "" {
		_, err := fmt.Sscanf(original, originalFormat, &c.Offset, &c.Size)
		t.Bad = t.Bad || err != nil
	}
	if !isForSQL(c.Column) {
		g.Chunks = append(g.Chunks, c)
	}
}
