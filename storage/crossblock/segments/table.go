package segments

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/bits"
	"slices"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
)

// entry is a record of a table. Positions are evenly distributed, so the page of an entry is computed from its
// position, and no reader holds a directory of pages.
type entry struct{ position, value uint64 }

func compareEntries(a, b entry) int {
	if a.position != b.position {
		return cmp.Compare(a.position, b.position)
	}
	return cmp.Compare(a.value, b.value)
}

func sortEntries(list []entry) []entry {
	slices.SortFunc(list, compareEntries)
	return slices.Compact(list)
}

// interval is a range of positions, with both ends included.
type interval struct{ from, to uint64 }

// slot returns which of n equal intervals contains a position.
func slot(position uint64, n int) int {
	i, _ := bits.Mul64(position, uint64(n))
	return int(i)
}

// intervalOf returns the positions for which slot returns i.
func intervalOf(i, n int) interval {
	first := func(i int) uint64 {
		q, rest := bits.Div64(uint64(i%n), 0, uint64(n))
		return q + min(rest, 1)
	}
	return interval{first(i), first(i+1) - 1}
}

// table is an immutable, sorted list of entries. Each of its objects holds an equal interval of positions.
type table struct {
	Name  string  `json:"name"`
	Pages int     `json:"pages"` // in each object
	Sizes []int64 `json:"sizes"` // of the objects
}

const (
	// pageEntries is the average number of entries in a page, which takes about 16 kB.
	pageEntries = 2 << 10
	// readBytes limits one request, unless a single page is larger.
	readBytes = 4 << 20
)

func newTable(name string, objects int, entries uint64) table {
	return table{Name: name, Pages: int(entries/uint64(objects)/pageEntries) + 1, Sizes: make([]int64, objects)}
}

func (t *table) object(n int) string { return fmt.Sprintf("%s.%d", t.Name, n) }

func (t *table) pageOf(position uint64) int { return slot(position, t.Pages*len(t.Sizes)) }

func (t *table) bytes() (n uint64) {
	for _, size := range t.Sizes {
		n += uint64(size)
	}
	return n
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// damageError reports a table with an object that is missing or corrupt.
type damageError struct {
	table string
	err   error
}

func (e *damageError) Error() string {
	return fmt.Sprintf("table %s of the trace index: %v", e.table, e.err)
}
func (e *damageError) Unwrap() error { return e.err }

var errCorrupt = errors.New("corrupt")

// folder is the objects of one tenant's index.
type folder struct {
	store  backend.Store
	prefix string
}

// read calls yield with the entries of a table that are in an interval, in order and a page at a time. yield
// must not keep the slice.
func (f folder) read(ctx context.Context, t *table, in interval, yield func([]entry)) error {
	var err error
	for first, last := t.pageOf(in.from), t.pageOf(in.to); first <= last && err == nil; {
		end := min(last+1, (first/t.Pages+1)*t.Pages)
		err = f.readPages(ctx, t, first, end, func(list []entry) {
			for len(list) > 0 && list[0].position < in.from {
				list = list[1:]
			}
			for len(list) > 0 && list[len(list)-1].position > in.to {
				list = list[:len(list)-1]
			}
			if len(list) > 0 {
				yield(list)
			}
		})
		first = end
	}
	if errors.Is(err, errCorrupt) || errors.Is(err, backend.ErrNotFound) {
		return &damageError{t.Name, err}
	}
	return err
}

// readPages reads the pages [first, end), which are in one object.
func (f folder) readPages(ctx context.Context, t *table, first, end int, yield func([]entry)) error {
	n := first / t.Pages
	get := func(off, length int64) ([]byte, error) {
		b, err := f.store.ReadRange(ctx, f.prefix+t.object(n), off, length)
		if err != nil && ctx.Err() == nil {
			if o, again := f.store.Stat(ctx, f.prefix+t.object(n)); again == nil && o.Size != t.Sizes[n] {
				err = errCorrupt
			}
		}
		block.Count(ctx, len(b))
		return b, err
	}
	directory := t.Sizes[n] - 8*int64(t.Pages+1)
	if directory < 0 {
		return errCorrupt
	}
	raw, err := get(directory+8*int64(first%t.Pages), 8*int64(end-first+1))
	if err != nil {
		return err
	}
	offsets := make([]int64, end-first+1)
	for i := range offsets {
		offsets[i] = int64(binary.LittleEndian.Uint64(raw[8*i:]))
		if offsets[i] < 0 || offsets[i] > directory || i > 0 && offsets[i]-offsets[i-1] < crc32.Size {
			return errCorrupt
		}
	}
	var list []entry
	for page := first; len(offsets) > 1; {
		k := 1
		for k+1 < len(offsets) && offsets[k+1]-offsets[0] <= readBytes {
			k++
		}
		data, err := get(offsets[0], offsets[k]-offsets[0])
		for i := 0; i < k && err == nil; i, page = i+1, page+1 {
			if list, err = decodePage(list[:0], data[offsets[i]-offsets[0]:offsets[i+1]-offsets[0]], page); err == nil {
				yield(list)
			}
		}
		if err != nil {
			return err
		}
		offsets = offsets[k:]
	}
	return nil
}

// pageChecksum covers the number of a page too, because the directory has no checksum of its own.
func pageChecksum(b []byte, page int) uint32 { return crc32.Update(uint32(page)+1, castagnoli, b) }

func decodePage(list []entry, b []byte, page int) ([]entry, error) {
	b, sum := b[:len(b)-crc32.Size], binary.LittleEndian.Uint32(b[len(b)-crc32.Size:])
	if pageChecksum(b, page) != sum {
		return nil, errCorrupt
	}
	for position := uint64(0); len(b) > 0; {
		delta, n := binary.Uvarint(b)
		if n <= 0 {
			return nil, errCorrupt
		}
		value, m := binary.Uvarint(b[n:])
		if m <= 0 {
			return nil, errCorrupt
		}
		position += delta
		list, b = append(list, entry{position, value}), b[n+m:]
	}
	return list, nil
}

// write writes object n of a table. fill must pass entries of the object's interval to add, in ascending order.
func (f folder) write(ctx context.Context, t *table, n int, fill func(add func([]entry) error) error) error {
	out, err := f.store.Create(ctx, f.prefix+t.object(n))
	if err != nil {
		return err
	}
	defer out.Abort()
	var b []byte // of the current page
	var size, last uint64
	page, directory := n*t.Pages, make([]byte, 8)
	advanceTo := func(next int) error {
		for ; page < next; page++ {
			b = binary.LittleEndian.AppendUint32(b, pageChecksum(b, page))
			if _, err := out.Write(b); err != nil {
				return err
			}
			size += uint64(len(b))
			b, last, directory = b[:0], 0, binary.LittleEndian.AppendUint64(directory, size)
		}
		return nil
	}
	err = fill(func(list []entry) error {
		for _, e := range list {
			if err := advanceTo(t.pageOf(e.position)); err != nil {
				return err
			}
			b, last = binary.AppendUvarint(binary.AppendUvarint(b, e.position-last), e.value), e.position
		}
		return nil
	})
	if err == nil {
		err = advanceTo((n + 1) * t.Pages)
	}
	if err == nil {
		_, err = out.Write(directory)
	}
	if err != nil {
		return err
	}
	return out.Commit()
}
