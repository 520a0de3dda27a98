package tempo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/apache/arrow-go/v18/parquet/file"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"

	"github.com/clewtrace/clew/internal/transfer/importer"
)

const (
	// maxRowGroupBytes limits the columns of a row group, which are in memory together, as they are stored.
	// Tempo aims at 100 MB.
	maxRowGroupBytes = 1 << 30
	// readBytes is the size of one request.
	readBytes = 16 << 20
	// batchBytes is how much OTLP is passed on at a time.
	batchBytes = 512 << 10
)

// object reads data.parquet for the Parquet library.
type object struct {
	ctx context.Context
	*block
	// chunks is set once the footer has been read. From then on, each read is one column chunk.
	chunks bool
	err    error // of the store, because the library does not wrap all errors
}

// ReadAt implements io.ReaderAt.
func (o *object) ReadAt(p []byte, off int64) (int, error) {
	for at := 0; at < len(p); at += readBytes {
		b, err := o.store.ReadRange(o.ctx, o.folder+"/"+dataObject, off+int64(at), int64(min(len(p)-at, readBytes)))
		if err != nil {
			o.err = o.readError(err)
			return at, o.err
		}
		copy(p[at:], b)
	}
	if o.chunks {
		if err := checkPages(p); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

// checkPages verifies the checksums in the page headers of a column chunk, which arrow-go ignores. Without
// that, a flipped bit in an ID or a time would be imported.
func checkPages(chunk []byte) error {
	for r := bytes.NewReader(chunk); r.Len() > 0; {
		var h format.PageHeader
		if err := thrift.NewDecoder(new(thrift.CompactProtocol).NewReader(r)).Decode(&h); err != nil {
			return fmt.Errorf("a page header is damaged: %w", err)
		}
		rest := chunk[len(chunk)-r.Len():]
		if h.CompressedPageSize < 0 || int(h.CompressedPageSize) > len(rest) {
			return errors.New("a page is longer than its column")
		}
		if h.CRC != 0 && uint32(h.CRC) != crc32.ChecksumIEEE(rest[:h.CompressedPageSize]) {
			return errors.New("a page has a wrong checksum")
		}
		r.Reset(rest[h.CompressedPageSize:])
	}
	return nil
}

// guarded runs a function that decodes the file. The library, and the cursors of this package, panic on damage.
func (o *object) guarded(decode func() error) (err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case error:
			err = p
		default:
			err = fmt.Errorf("%v", p)
		}
		if o.err != nil {
			err, o.err = o.err, nil
		}
	}()
	return decode()
}

func (b *block) open(ctx context.Context) (o *object, r *file.Reader, err error) {
	if b.err != nil {
		return nil, nil, b.err
	}
	o = &object{ctx: ctx, block: b}
	err = o.guarded(func() (err error) {
		r, err = file.NewParquetReader(io.NewSectionReader(o, 0, b.size))
		return err
	})
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", dataObject, err)
	}
	o.chunks = true
	return o, r, nil
}

// countSpans reads the number of spans from the footer.
func (b *block) countSpans(ctx context.Context) (spans int64, err error) {
	o, r, err := b.open(ctx)
	if err != nil {
		return 0, err
	}
	err = o.guarded(func() error {
		ids := layoutOf(r.MetaData().Schema).leaf(spansPath + ".SpanID")
		for n := range r.NumRowGroups() {
			chunk, err := r.MetaData().RowGroup(n).ColumnChunk(ids)
			if err != nil {
				return err
			}
			spans += chunk.NumValues()
			if stats, err := chunk.Statistics(); err == nil && stats != nil {
				spans -= stats.NullCount() // the marks of scopes without spans
			}
		}
		return nil
	})
	return spans, err
}

// read implements importer.Unit.Read. Each row group is a part.
func (b *block) read(ctx context.Context, _ importer.Range, out importer.Output) error {
	o, r, err := b.open(ctx)
	if err != nil {
		return err
	}
	for n := range r.NumRowGroups() {
		if done, err := out.Part(n); err != nil {
			return err
		} else if done {
			continue
		}
		batches, stop := make(chan []byte, 4), make(chan struct{})
		var readErr error
		go func() { // decodes on a second core while out builds columns
			defer close(batches)
			readErr = o.guarded(func() error { return b.readRowGroup(r, n, batches, stop) })
		}()
		for batch := range batches {
			if err == nil {
				if err = out.Spans(batch); err != nil {
					close(stop)
				}
			}
		}
		switch {
		case err != nil:
			return err
		case errors.Is(readErr, importer.ErrSourceDown), errors.Is(readErr, errSchema), ctx.Err() != nil:
			return fmt.Errorf("%s: %w", dataObject, errors.Join(readErr, ctx.Err()))
		case readErr != nil:
			out.Problem(fmt.Errorf("%s: row group %d of %d: %w", dataObject, n+1, r.NumRowGroups(), readErr))
		}
	}
	return nil
}

func (b *block) readRowGroup(r *file.Reader, n int, batches chan<- []byte, stop <-chan struct{}) error {
	g := &rowGroup{layout: layoutOf(r.MetaData().Schema), reader: r.RowGroup(n), fileBytes: b.size}
	traces := newTraces(g, b.meta.Dedicated)
	var w wire
	for left := g.reader.NumRows(); left > 0; left-- {
		if w.b == nil {
			w.b = make([]byte, 0, batchBytes+batchBytes/4)
		}
		if traces.next(&w); len(w.b) >= batchBytes || left == 1 {
			select {
			case batches <- w.b:
				w.b = nil
			case <-stop:
				return nil
			}
		}
	}
	return g.checkEnd()
}
