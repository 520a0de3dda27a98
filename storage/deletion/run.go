package deletion

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/bits"
	"slices"

	"github.com/cespare/xxhash/v2"
	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// A run is an immutable object of ascending trace IDs. Its layout follows from their number:
//
//	head   magic, the first ID of each page, a Bloom filter of all IDs, CRC
//	pages  each with pageIDs IDs (fewer in the last), and a CRC
//
// The filter gives one false positive in 100,000 tests, so testing traces that are not deleted reads almost
// no pages.
const (
	runMagic    = "CLEWIDS1"
	idBytes     = len(trace.ID{})
	crcBytes    = 4
	pageIDs     = 4096
	pageBytes   = pageIDs*idBytes + crcBytes
	filterBytes = 3 // for each ID
	probes      = 16
	maxRunIDs   = 1 << 20
)

// compareIDs orders IDs as bytes.
func compareIDs(a, b trace.ID) int {
	if c := cmp.Compare(binary.BigEndian.Uint64(a[:]), binary.BigEndian.Uint64(b[:])); c != 0 {
		return c
	}
	return cmp.Compare(binary.BigEndian.Uint64(a[8:]), binary.BigEndian.Uint64(b[8:]))
}

func contains(sorted []trace.ID, id *trace.ID) bool {
	_, found := slices.BinarySearchFunc(sorted, *id, compareIDs)
	return found
}

type filter []byte

// probe returns the byte and the mask of the i-th bit that stands for a hash.
func (f filter) probe(hash uint64, i int) (at uint64, mask byte) {
	bit, _ := bits.Mul64(hash+uint64(i)*bits.RotateLeft64(hash, 32), 8*uint64(len(f)))
	return bit / 8, 1 << (bit % 8)
}

func (f filter) add(id *trace.ID) {
	hash := xxhash.Sum64(id[:])
	for i := range probes {
		at, mask := f.probe(hash, i)
		f[at] |= mask
	}
}

func (f filter) mayHave(id *trace.ID) bool {
	hash := xxhash.Sum64(id[:])
	for i := range probes {
		if at, mask := f.probe(hash, i); f[at]&mask == 0 {
			return false
		}
	}
	return true
}

// head is the part of a run that says which page may have an ID.
type head struct {
	firsts []trace.ID
	filter filter
}

// pageOf returns the page that may have an ID, or -1.
func (h *head) pageOf(id *trace.ID) int {
	if !h.filter.mayHave(id) {
		return -1
	}
	page, found := slices.BinarySearchFunc(h.firsts, *id, compareIDs)
	if !found {
		page--
	}
	return page
}

// run locates a run in the store.
type run struct {
	manifest.Run
	tenant   tenant.ID
	deletion ulid.ULID
}

func idsPrefix(id tenant.ID, deletion ulid.ULID) string { return keyOf(id, idsFolder, deletion) + "/" }

func (r run) key() string { return idsPrefix(r.tenant, r.deletion) + r.Name.String() }

func (r run) pages() int { return (r.Count + pageIDs - 1) / pageIDs }

func (r run) headBytes() int {
	return len(runMagic) + r.pages()*idBytes + r.Count*filterBytes + crcBytes
}

func appendCRC(b []byte) []byte {
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func (r run) checkCRC(b []byte) ([]byte, error) {
	end := len(b) - crcBytes
	if crc32.Checksum(b[:end], castagnoli) != binary.LittleEndian.Uint32(b[end:]) {
		return nil, fmt.Errorf("%s: %w: wrong checksum", r.key(), ErrDamaged)
	}
	return b[:end], nil
}

func decodeIDs(b []byte) []trace.ID {
	ids := make([]trace.ID, len(b)/idBytes)
	for i := range ids {
		ids[i] = trace.ID(b[i*idBytes:])
	}
	return ids
}

// write stores r.Count ascending IDs.
func (r run) write(ctx context.Context, store backend.Store, ids []trace.ID) error {
	b := append(make([]byte, 0, r.headBytes()), runMagic...)
	for page := range slices.Chunk(ids, pageIDs) {
		b = append(b, page[0][:]...)
	}
	f := filter(b[len(b) : cap(b)-crcBytes])
	for i := range ids {
		f.add(&ids[i])
	}
	w, err := store.Create(ctx, r.key())
	if err != nil {
		return err
	}
	defer w.Abort()
	if _, err := w.Write(appendCRC(b[:len(b)+len(f)])); err != nil {
		return err
	}
	b = make([]byte, 0, pageBytes)
	for page := range slices.Chunk(ids, pageIDs) {
		b = b[:0]
		for i := range page {
			b = append(b, page[i][:]...)
		}
		if _, err := w.Write(appendCRC(b)); err != nil {
			return err
		}
	}
	return w.Commit()
}

func (r run) readRange(ctx context.Context, store backend.Store, off, length int) ([]byte, error) {
	if r.Count == 0 || r.Count > maxRunIDs {
		return nil, fmt.Errorf("%s: %w: a run of %d IDs", r.key(), ErrDamaged, r.Count)
	}
	b, err := store.ReadRange(ctx, r.key(), int64(off), int64(length))
	if errors.Is(err, backend.ErrNotFound) { // callers would take that error for a block that was merged
		return nil, fmt.Errorf("%s: %w: the list of deleted traces is missing", r.key(), ErrDamaged)
	}
	return b, err
}

func (r run) readHead(ctx context.Context, store backend.Store) (*head, error) {
	b, err := r.readRange(ctx, store, 0, r.headBytes())
	if err == nil {
		b, err = r.checkCRC(b)
	}
	if err != nil {
		return nil, err
	}
	if string(b[:len(runMagic)]) != runMagic {
		return nil, fmt.Errorf("%s: %w: it does not begin with %s", r.key(), ErrDamaged, runMagic)
	}
	b = b[len(runMagic):]
	return &head{decodeIDs(b[:r.pages()*idBytes]), b[r.pages()*idBytes:]}, nil
}

// maxPagesPerRead makes a request read at most 1 MiB.
const maxPagesPerRead = 16

// readPages reads the pages [from, to) with one request.
func (r run) readPages(ctx context.Context, store backend.Store, from, to int) (pages [][]trace.ID, err error) {
	length := (min(to*pageIDs, r.Count)-from*pageIDs)*idBytes + (to-from)*crcBytes
	b, err := r.readRange(ctx, store, r.headBytes()+from*pageBytes, length)
	if err != nil {
		return nil, err
	}
	for page := range slices.Chunk(b, pageBytes) {
		if page, err = r.checkCRC(page); err != nil {
			return nil, err
		}
		pages = append(pages, decodeIDs(page))
	}
	return pages, nil
}

// appendAll appends all IDs of the run to ids.
func (r run) appendAll(ctx context.Context, store backend.Store, ids []trace.ID) ([]trace.ID, error) {
	for from := 0; from < r.pages(); from += maxPagesPerRead {
		pages, err := r.readPages(ctx, store, from, min(from+maxPagesPerRead, r.pages()))
		if err != nil {
			return nil, err
		}
		for _, page := range pages {
			ids = append(ids, page...)
		}
	}
	return ids, nil
}

// DeleteIDs deletes the runs of a deletion and the backup of its tombstone. No manifest that a query still
// uses may have the tombstone.
func DeleteIDs(ctx context.Context, store backend.Store, id tenant.ID, deletion ulid.ULID) error {
	// The backup goes first, so that a rebuild never restores a tombstone without its runs.
	if err := store.Delete(ctx, manifest.TombstoneBackupKey(id, deletion)); err != nil {
		return err
	}
	var keys []string
	err := store.List(ctx, idsPrefix(id, deletion), func(o backend.Object) error {
		keys = append(keys, o.Key)
		return nil
	})
	if err != nil || len(keys) == 0 {
		return err
	}
	return store.Delete(ctx, keys...)
}

// DeleteRuns deletes runs of a deletion that nothing refers to any more.
func DeleteRuns(ctx context.Context, store backend.Store, id tenant.ID, deletion ulid.ULID, runs []manifest.Run) error {
	if len(runs) == 0 {
		return nil
	}
	keys := make([]string, len(runs))
	for i, r := range runs {
		keys[i] = run{r, id, deletion}.key()
	}
	return store.Delete(ctx, keys...)
}
