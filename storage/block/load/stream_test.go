package load

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
)

var errDisk = errors.New("the disk has failed")

// localFiles fails one read of a stream, if failIn counts down to it.
type localFiles struct {
	blocktest.LocalMemory
	failIn, longest int
}

func (f *localFiles) ReadRanges(_ context.Context, name string, ranges []object.Range) error {
	if f.failIn--; f.failIn == 0 {
		return errDisk
	}
	for _, r := range ranges {
		f.longest = max(f.longest, copy(r.Into, f.Memory[name][r.Off:]))
	}
	return nil
}

// TestStreamedSection checks that a large trace table is read in small pieces, and that damage and failed reads are
// told apart, also behind the part that is needed.
func TestStreamedSection(t *testing.T) {
	raw := append([]byte{3, 3, 0, 0, 3}, 2, 1, 4) // three traces, without texts, and their rows
	rng := rand.New(rand.NewPCG(1, 2))
	for len(raw) < 3*minStreamed {
		raw = binary.LittleEndian.AppendUint64(raw, rng.Uint64()&0x0f0f0f0f0f0f0f0f)
	}
	packed := index.Pack(index.SectionTraces, raw)
	const offset = 100
	s := &index.SectionPlace{ID: packed.ID, Codec: packed.Codec, Offset: offset, Length: uint64(len(packed.Stored)), RawLength: packed.Raw,
		CRC: crc32.Checksum(packed.Stored, object.Castagnoli)}
	whole := append(make([]byte, offset), packed.Stored...)
	damaged := bytes.Clone(whole)
	damaged[len(damaged)-1]++

	for _, c := range []struct {
		file   []byte
		failIn int
		want   error
	}{{whole, 0, nil}, {damaged, 0, object.ErrChecksum}, {whole, 1, errDisk}, {whole, 5, errDisk}} {
		files := &localFiles{LocalMemory: blocktest.LocalMemory{Memory: blocktest.Memory{object.Index: c.file}}, failIn: c.failIn}
		first, err := s.UnpackRows(New(files, &meta.Meta{}, nil).stream(t.Context(), s.Offset, s.Length), 3)
		if !errors.Is(err, c.want) || err == nil && !slices.Equal(first, []uint32{0, 2, 3, 7}) {
			t.Errorf("with read %d failing: rows %v and error %v, want %v", c.failIn, first, err, c.want)
		}
		if files.longest > streamBuffer {
			t.Errorf("%d bytes were read at once, want at most %d", files.longest, streamBuffer)
		}
	}
}
