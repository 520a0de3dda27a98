package distributor

import (
	"bytes"
	"compress/zlib"
	"io"
	"runtime"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"google.golang.org/grpc/encoding"
)

// decompressing is a semaphore that limits concurrent decompression across HTTP and gRPC. A request can
// expand a thousandfold, so only a few are decompressed at a time. They are CPU-bound and wait for nothing
// else.
var decompressing = make(chan struct{}, 2*runtime.GOMAXPROCS(0))

// decompressors decompress bodies, by their Content-Encoding.
var decompressors = map[string]func(packed []byte) (io.ReadCloser, error){
	"gzip": func(b []byte) (io.ReadCloser, error) { return gzip.NewReader(bytes.NewReader(b)) },
	"zstd": func(b []byte) (io.ReadCloser, error) {
		z, err := zstd.NewReader(bytes.NewReader(b), zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(maxZstdWindow))
		if err != nil {
			return nil, err
		}
		return z.IOReadCloser(), nil
	},
	"zlib":            newZlibReader,
	"deflate":         newZlibReader,
	"lz4":             func(b []byte) (io.ReadCloser, error) { return io.NopCloser(lz4.NewReader(bytes.NewReader(b))), nil },
	"x-snappy-framed": func(b []byte) (io.ReadCloser, error) { return io.NopCloser(snappy.NewReader(bytes.NewReader(b))), nil },
}

func newZlibReader(b []byte) (io.ReadCloser, error) { return zlib.NewReader(bytes.NewReader(b)) }

// decompress decompresses a whole body into a pooled buffer, up to limit+1 bytes.
func (d *Distributor) decompress(encoding string, packed []byte, limit int) (*[]byte, error) {
	decompressing <- struct{}{}
	defer func() { <-decompressing }()
	if encoding == "snappy" { // this format stores the decoded length
		n, err := snappy.DecodedLen(packed)
		if err != nil {
			return nil, err
		}
		b := d.buffers.Get(min(n, limit+1))
		if n <= limit {
			_, err = snappy.Decode(*b, packed)
		}
		if err != nil {
			d.buffers.Put(b)
			return nil, err
		}
		return b, nil
	}
	z, err := decompressors[encoding](packed)
	if err != nil {
		return nil, err
	}
	defer z.Close()
	return d.buffers.readAll(z, 4*len(packed), limit)
}

// limitedCompressor is a gRPC compressor that limits concurrent decompression. Its input has already been
// received, so it never waits for the network.
type limitedCompressor struct{ encoding.Compressor }

// Decompress implements encoding.Compressor. gRPC closes what it returns.
func (c limitedCompressor) Decompress(r io.Reader) (io.Reader, error) {
	decompressing <- struct{}{}
	z, err := c.Compressor.Decompress(r)
	if err != nil {
		<-decompressing
		return nil, err
	}
	return &limitedReader{z}, nil
}

type limitedReader struct{ io.Reader }

// Close implements io.Closer.
func (r *limitedReader) Close() error {
	<-decompressing
	if c, ok := r.Reader.(io.Closer); ok {
		return c.Close()
	}
	return nil
}
