package load

import (
	"context"
	"math/bits"
	"slices"
	"sync"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
)

// The raw bytes of a page are not needed after decoding, because no vector or dictionary aliases them.
// Pages on the local disk are therefore read into pooled buffers, which the next row group reuses.

// Pooled buffers have 2^smallestBuffer to 2^largestBuffer bytes. Larger reads allocate their own memory.
const smallestBuffer, largestBuffer = 14, 22

var buffers [largestBuffer + 1]sync.Pool // of *[]byte, by the power of two

func bufferClass(bytes int) int { return max(bits.Len(uint(bytes-1)), smallestBuffer) }

// PooledGroup is like Group, but reads into pooled buffers. The caller must not retain the results of
// Bytes and must call Release.
func (b *Block) PooledGroup(x *index.Index, g int) *RowGroupReader { return b.Group(x, g, 0).Pooled() }

// Pooled makes r a reader like that of PooledGroup, and returns it.
func (r *RowGroupReader) Pooled() *RowGroupReader {
	r.pooled, _ = r.Block.objects.(object.RangeReader)
	return r
}

// usedBuffer is the memory behind the ranges that start in [from, to).
type usedBuffer struct {
	bytes    *[]byte // pooled; nil if the ranges are remote and were charged to payer
	payer    *memory.Account
	from, to uint64
}

// Release drops all pages that were read and releases the memory charged for them. The reader remains
// usable.
func (r *RowGroupReader) Release() {
	r.ranges = nil
	r.releaseUnused()
}

// releaseUnused releases the buffers that no range uses any more.
func (r *RowGroupReader) releaseUnused() {
	r.buffers = slices.DeleteFunc(r.buffers, func(b usedBuffer) bool {
		if slices.ContainsFunc(r.ranges, func(s ByteRange) bool { return b.from <= s.Off && s.Off < b.to }) {
			return false
		}
		if b.bytes != nil {
			buffers[bufferClass(len(*b.bytes))].Put(b.bytes)
		}
		b.payer.Release(int64(b.to - b.from))
		return true
	})
}

// readSpans reads ascending ranges of data.parquet into the reader.
func (r *RowGroupReader) readSpans(ctx context.Context, list []Span) error {
	if n := lengthOf(list); r.pooled != nil && n > 0 && n <= 1<<largestBuffer && r.Block.allOnDisk(ctx, list) {
		return r.readPooled(ctx, list, int(n))
	}
	for _, s := range list {
		if err := r.readSpan(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// readSpan reads a range into newly allocated memory. A remote read is charged to the query before the
// request is sent, because many requests are in flight at once and each also returns the gaps between
// columns.
func (r *RowGroupReader) readSpan(ctx context.Context, s Span) error {
	if payer := memory.Of(ctx); payer != nil && !r.Block.Local() && r.Block.prefetched.find(object.Data, s.From, s.To) == nil {
		if err := payer.Charge(int64(s.To - s.From)); err != nil {
			return err
		}
		r.buffers = append(r.buffers, usedBuffer{payer: payer, from: s.From, to: s.To})
	}
	data, err := r.Block.Read(ctx, object.Data, s.From, s.To-s.From)
	if err != nil {
		return err
	}
	r.ranges = append(r.ranges, ByteRange{s.From, data})
	return nil
}

func (r *RowGroupReader) readPooled(ctx context.Context, list []Span, bytes int) error {
	class := bufferClass(bytes)
	buf, _ := buffers[class].Get().(*[]byte)
	if buf == nil {
		buf = new(make([]byte, 1<<class))
	}
	r.buffers = append(r.buffers, usedBuffer{bytes: buf, from: list[0].From, to: list[len(list)-1].To})
	ranges, free := make([]object.Range, len(list)), *buf
	for i, s := range list {
		n := s.To - s.From
		ranges[i], free = object.Range{Off: int64(s.From), Into: free[:n:n]}, free[n:]
	}
	if err := r.pooled.ReadRanges(ctx, object.Data, ranges); err != nil {
		return err
	}
	usage := usageOf(ctx)
	for _, read := range ranges {
		usage.read(len(read.Into))
		if r.Block.Local() {
			usage.localRead()
		}
		r.ranges = append(r.ranges, ByteRange{uint64(read.Off), read.Into})
	}
	return nil
}

// KeepWanted releases the ranges that have no wanted column besides those in done.
func (r *RowGroupReader) KeepWanted(done []int) {
	r.ranges = slices.DeleteFunc(r.ranges, func(s ByteRange) bool {
		return !slices.ContainsFunc(r.Want, func(c int) bool {
			from, to := r.Group.Chunks[c].Extent()
			return from < to && from >= s.Off && to <= s.Off+uint64(len(s.Data)) && !slices.Contains(done, c)
		})
	})
	r.releaseUnused()
}

// Hold gives the reader bytes that the caller has read, in place of all others.
func (r *RowGroupReader) Hold(off uint64, data []byte) { r.ranges = []ByteRange{{off, data}} }

// HasBytes reports whether the reader holds any stored bytes.
func (r *RowGroupReader) HasBytes() bool { return len(r.ranges) > 0 }
