package index

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"runtime"

	"github.com/klauspost/compress/zstd"

	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
)

// frontDecoders decompress a prefix of a section. Unlike page.Decoder, they can stop early. There is one
// per processor. They are created at startup because a decoder contains a channel, and a channel created
// in a testing/synctest bubble cannot be used outside it.
var frontDecoders = func() chan *zstd.Decoder {
	all := make(chan *zstd.Decoder, runtime.GOMAXPROCS(0))
	for range cap(all) {
		all <- newFrontDecoder()
	}
	return all
}()

func newFrontDecoder() *zstd.Decoder {
	d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxMemory(page.MaxBytes))
	if err != nil {
		panic(err) // options are constants
	}
	return d
}

// extraDecoders limits the decoders that are made for one use, because the users of all frontDecoders may be waiting for a disk.
var extraDecoders = make(chan struct{}, 2*cap(frontDecoders))

func takeFrontDecoder() (z *zstd.Decoder, done func()) {
	select {
	case z = <-frontDecoders:
	default:
		select {
		case z = <-frontDecoders:
		case extraDecoders <- struct{}{}:
			z = newFrontDecoder()
			return z, func() {
				z.Close()
				<-extraDecoders
			}
		}
	}
	return z, func() {
		_ = z.Reset(nil) // release the reference to the input
		frontDecoders <- z
	}
}

// UnpackRows returns the first row of each trace, followed by the total number of rows. It reads
// SectionTraces as it is stored, and decompresses only the prefix that it needs, about a thirtieth. traces is
// the number of traces in the block.
func (s *SectionPlace) UnpackRows(stored io.Reader, traces int) (first []uint32, err error) {
	err = s.unpackFront(stored, uint64(traces)+uint64(traces)/16, func(front []byte) (whole, ok bool) {
		first, whole, ok = parseRows(front, traces)
		return whole, ok
	})
	return first, err
}

// unpackFront is parseFront, and then verifies the checksum of the whole section. A failed read is not taken for damage.
func (s *SectionPlace) unpackFront(stored io.Reader, guess uint64, parse func(front []byte) (whole, ok bool)) error {
	checked := &checkedReader{from: stored}
	err := s.parseFront(checked, guess, parse)
	if _, err := io.Copy(io.Discard, checked); err != nil {
		return err
	}
	if checked.crc != s.CRC {
		return fmt.Errorf("section %d: %w", s.ID, object.ErrChecksum)
	}
	return err
}

// checkedReader computes the checksum of what it reads, and keeps returning its first error.
type checkedReader struct {
	from io.Reader
	crc  uint32
	err  error
}

func (r *checkedReader) Read(p []byte) (n int, _ error) {
	if r.err == nil {
		n, r.err = r.from.Read(p)
		r.crc = crc32.Update(r.crc, object.Castagnoli, p[:n])
	}
	return n, r.err
}

// parseFront calls parse with growing prefixes of the section until parse has all it needs. The first
// prefix has about guess bytes.
func (s *SectionPlace) parseFront(from io.Reader, guess uint64, parse func(front []byte) (whole, ok bool)) error {
	switch s.Codec {
	case codecRaw:
	case CodecZstd:
		if s.RawLength > MaxRaw(s.Length) {
			return object.Corruptf("section %d: %d bytes claim to hold %d", s.ID, s.Length, s.RawLength)
		}
		z, done := takeFrontDecoder()
		defer done()
		if err := z.Reset(from); err != nil {
			return object.Corruptf("section %d: decompress: %v", s.ID, err)
		}
		from = z
	default:
		return object.Corruptf("section %d: codec %d", s.ID, s.Codec)
	}
	front := page.NewBuffer(int(min(s.RawLength, guess+4<<10)))
	for {
		n, err := io.ReadFull(from, front[len(front):cap(front)])
		front = front[:len(front)+n]
		if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
			return object.Corruptf("section %d: decompress: %v", s.ID, err)
		}
		whole, ok := parse(front)
		if ok {
			return nil
		}
		if whole || err != nil || uint64(len(front)) >= s.RawLength {
			return object.Corruptf("section %d: rows or times of traces", s.ID)
		}
		front = append(make([]byte, 0, min(s.RawLength, 2*uint64(cap(front)))), front...)
	}
}

// parseRows parses a prefix of SectionTraces up to the row counts of the traces. whole reports that the
// prefix contains all row counts, and ok that they are valid.
func parseRows(front []byte, traces int) (first []uint32, whole, ok bool) {
	p := Parser{B: front}
	n, _, _ := p.Uvarint(), p.Uvarint(), p.Uvarint()
	for range p.Count(1) {
		p.bytes()
	}
	rows := p.bytes()
	if p.bad {
		return nil, false, false
	}
	if n != uint64(traces) {
		return nil, true, false
	}
	first = make([]uint32, traces+1)
	sum, at, count := uint64(0), 0, uint64(0)
	for i := range traces {
		first[i] = uint32(sum)
		if count, at = uvarintAt(rows, at); at < 0 || count == 0 {
			return nil, true, false
		}
		if sum += count; sum > uint64(NoRow) {
			return nil, true, false
		}
	}
	first[traces] = uint32(sum)
	return first, true, at == len(rows)
}
