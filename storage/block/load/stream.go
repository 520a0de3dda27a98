package load

import (
	"bufio"
	"context"
	"io"

	"github.com/clewtrace/clew/storage/block/object"
)

const (
	// streamBuffer is how much of a local file a stream reads at a time.
	streamBuffer = 128 << 10
	// minStreamed is the size of the smallest range that is streamed.
	minStreamed = 1 << 20
)

// stream returns a reader of a range of the index. It returns nil if the range should be read at once, because it is
// small or remote. New memory for a large range takes several times as long as reading it from the page cache.
func (b *Block) stream(ctx context.Context, off, length uint64) io.Reader {
	files, ok := b.objects.(object.RangeReader)
	if !ok || !b.Local() || length < minStreamed {
		return nil
	}
	return bufio.NewReaderSize(io.NewSectionReader(indexFile{ctx, files}, int64(off), int64(length)), streamBuffer)
}

// indexFile is the index of a local block, as one query reads it.
type indexFile struct {
	ctx   context.Context
	files object.RangeReader
}

func (f indexFile) ReadAt(p []byte, off int64) (int, error) {
	if err := f.files.ReadRanges(f.ctx, object.Index, []object.Range{{Off: off, Into: p}}); err != nil {
		return 0, err
	}
	usageOf(f.ctx).read(len(p))
	usageOf(f.ctx).localRead()
	return len(p), nil
}
