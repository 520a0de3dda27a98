package inspect

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"runtime"
	"testing"

	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/bloom"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/read"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

// smallBlock is a block of a few KB with something in every section.
func smallBlock(t testing.TB) (blocktest.Memory, *meta.Meta) {
	t.Helper()
	opts := formattest.TestOptions()
	opts.RowGroupRows, opts.PageRows = 30, 7
	return formattest.WriteSet(t, blocktest.RandomSet(t, 3, 12), opts)
}

// boundedDecode runs decode and fails if it allocates more than a few KB plus a multiple of its input
// size. Allocations of other goroutines count too, but they are small.
func boundedDecode(t *testing.T, size int, decode func()) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	decode()
	runtime.ReadMemStats(&after)
	if n := after.TotalAlloc - before.TotalAlloc; n > 1<<20+200*uint64(size) {
		t.Fatalf("%d bytes allocated for %d", n, size)
	}
}

func soundError(t *testing.T, err error) {
	t.Helper()
	if !errors.Is(err, object.ErrCorrupt) && !errors.Is(err, object.ErrNewer) {
		t.Fatal(err)
	}
}

// use walks through a decoded index as readers do.
func use(x *index.Index) {
	x.Cost()
	_, _ = x.Fixed()
	for i := range x.Traces.IDs {
		x.Traces.Whole(i)
	}
	for g := range x.RowGroups {
		for c := range x.RowGroups[g].Chunks {
			ch := &x.RowGroups[g].Chunks[c]
			ch.Extent()
			ch.MayHold(500)
		}
	}
}

// FuzzSection decodes an index in which one section is arbitrary bytes. Decoding must not panic or
// allocate more than the bytes can represent.
func FuzzSection(f *testing.F) {
	objects, _ := smallBlock(f)
	h, err := index.ParseHeader(objects[object.Index])
	if err != nil {
		f.Fatal(err)
	}
	var good index.RawSections
	size := 0
	for i := range h.Sections {
		s := &h.Sections[i]
		if good[s.ID], err = s.Unpack(objects[object.Index], 0); err != nil {
			f.Fatal(err)
		}
		size += len(good[s.ID])
		f.Add(uint8(s.ID), good[s.ID])
	}
	f.Fuzz(func(t *testing.T, id uint8, section []byte) {
		raw := good
		raw[1+id%uint8(index.LastSection)] = append([]byte{}, section...)
		boundedDecode(t, size+len(section), func() {
			x, err := raw.Decode(0)
			if err != nil {
				soundError(t, err)
				return
			}
			use(x)
		})
	})
}

// FuzzIndex decodes arbitrary bytes as an index object, both unchanged and with a corrected header
// checksum.
func FuzzIndex(f *testing.F) {
	objects, _ := smallBlock(f)
	f.Add(objects[object.Index])
	f.Add(index.Append(nil, nil))
	f.Add(index.Append(nil, []index.Packed{index.Pack(index.SectionTables, make([]byte, 1000)), index.Pack(40, []byte("later"))}))
	f.Fuzz(func(t *testing.T, data []byte) {
		for range 2 {
			boundedDecode(t, 256*len(data), func() {
				x, err := index.Decode(data)
				if err != nil {
					soundError(t, err)
					return
				}
				use(x)
			})
			if len(data) < 12 {
				return
			}
			end := 12 + int(binary.LittleEndian.Uint16(data[10:]))*32
			if len(data) < end+4 {
				return
			}
			data = bytes.Clone(data)
			binary.LittleEndian.PutUint32(data[end:], crc32.Checksum(data[:end], object.Castagnoli))
		}
	})
}

// FuzzBloom decodes arbitrary bytes as a bloom object, both unchanged and with corrected checksums, and
// also as a tail and as a row-group index.
func FuzzBloom(f *testing.F) {
	objects, m := smallBlock(f)
	for i := range m.Blooms {
		b := objects[object.Bloom(i)]
		h, err := bloom.ParseHeader(b)
		if err != nil {
			f.Fatal(err)
		}
		tail, err := index.Unpack(h.TailCodec, h.TailRaw, h.TailCRC, b[h.Probe():])
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b, tail)
	}
	addRowGroupIndex(f, objects, m)
	f.Fuzz(func(t *testing.T, data, tail []byte) {
		id := trace.ID{1, 2, 3}
		for range 2 {
			boundedDecode(t, 256*len(data), func() {
				h, err := bloom.ParseHeader(data)
				if err == nil {
					err = h.Check(data)
				}
				if err != nil {
					soundError(t, err)
					return
				}
				h.MayHold(data, &id, true)
				decodeTail(t, h, data[h.Probe():], &id)
			})
			if len(data) < bloom.HeaderSize {
				break
			}
			data = bytes.Clone(data)
			if bits := binary.LittleEndian.Uint64(data[16:]); bits/8 <= uint64(len(data)-bloom.HeaderSize) {
				binary.LittleEndian.PutUint32(data[56:], crc32.Checksum(data[bloom.HeaderSize:bloom.HeaderSize+bits/8], object.Castagnoli))
			}
			binary.LittleEndian.PutUint32(data[bloom.HeaderSize-4:], crc32.Checksum(data[:bloom.HeaderSize-4], object.Castagnoli))
		}
		boundedDecode(t, len(tail), func() {
			if a, err := index.OpenRowGroupIndex(tail); err == nil {
				a.Pages(&id)
				use(&a.Index)
			}
			for version := range uint16(2) {
				h := &bloom.Header{Version: 1 + version, TailCRC: crc32.Checksum(tail, object.Castagnoli), TailLength: uint64(len(tail)), TailRaw: uint64(len(tail))}
				decodeTail(t, h, tail, &id)
			}
		})
	})
}

// addRowGroupIndex adds a row-group index to the corpus, in its stored form and in the form of version 1
// tails.
func addRowGroupIndex(f *testing.F, objects blocktest.Memory, m *meta.Meta) {
	f.Helper()
	b, err := read.Open(f.Context(), objects, m, nil)
	if err != nil {
		f.Fatal(err)
	}
	footer, err := footerOf(f.Context(), b)
	if err != nil {
		f.Fatal(err)
	}
	from, to := footer.IndexExtent(0)
	stored := objects[object.Data][from:to]
	raw, err := index.UnpackRowGroupIndex(stored)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(objects[object.Bloom(0)], stored)
	f.Add(objects[object.Bloom(0)], raw)
}

func decodeTail(t *testing.T, h *bloom.Header, stored []byte, id *trace.ID) {
	t.Helper()
	tail, err := h.DecodeTail(stored, false)
	if err != nil {
		soundError(t, err)
		return
	}
	for _, g := range tail.Groups(id, false) {
		if g.Index != nil {
			g.Index.Pages(id)
			use(&g.Index.Index)
		}
	}
}

// FuzzRest reads values from arbitrary bytes. Every value that it reads must survive a round trip.
func FuzzRest(f *testing.F) {
	var all, types []byte
	for typ := columns.Empty; typ <= columns.Any; typ++ {
		types = append(types, byte(typ))
		all = index.AppendRestValue(all, typ, 1, []byte("value"))
	}
	f.Add(types, all)
	f.Add([]byte{byte(columns.Int)}, index.AppendRestValue(nil, columns.Int, 1<<63, nil))
	f.Fuzz(func(t *testing.T, types, b []byte) {
		for _, typ := range types {
			typ := columns.ValueType(typ % (byte(columns.Any) + 1))
			bits, val, rest, ok := index.NextRestValue(b, typ)
			if !ok {
				return
			}
			if len(rest) > len(b) {
				t.Fatal("more is left than there was")
			}
			again, val2, left, ok := index.NextRestValue(index.AppendRestValue(nil, typ, bits, val), typ)
			if !ok || again != bits || !bytes.Equal(val, val2) || len(left) > 0 {
				t.Fatalf("%s %d %q: read back as %d %q, %t", typ, bits, val, again, val2, ok)
			}
			b = rest
		}
	})
}
