package harness

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
)

// Files holds every file and object of an installation, by path or key, each with all of its decoded forms.
// It trusts no index, manifest or checksum, so it also sees dropped records, stale tails and orphans.
type Files map[string][][]byte

// ReadFiles reads all files below some directories, and all objects of a bucket, which may be nil. The names
// of objects start with "bucket/".
func ReadFiles(t *testing.T, bucket backend.Store, dirs ...string) Files {
	t.Helper()
	raw := map[string][]byte{}
	for _, dir := range dirs {
		err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
			if err == nil && e.Type().IsRegular() {
				raw[filepath.ToSlash(path)], err = os.ReadFile(path)
			}
			if errors.Is(err, fs.ErrNotExist) {
				return nil // it was deleted meanwhile
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if bucket != nil {
		err := bucket.List(t.Context(), "", func(o backend.Object) (err error) {
			if raw["bucket/"+o.Key], _, err = bucket.Read(t.Context(), o.Key, ""); errors.Is(err, backend.ErrNotFound) {
				return nil
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	if err != nil {
		t.Fatal(err)
	}
	defer decoder.Close()
	files := Files{}
	for name, data := range raw {
		if cachedPart.MatchString(name) {
			data = withoutPieceSums(data)
		}
		files[name] = slices.Concat([][]byte{[]byte(name), data}, zstdFrames(decoder, data), s2Blocks(data))
		if dir, ok := strings.CutSuffix(name, block.MetaObject); ok {
			files[name] = append(files[name], tracesOfBlock(t.Context(), folder{raw, dir}, data))
		}
	}
	return files
}

// With returns the sorted names of the files that contain a marker in any form.
func (f Files) With(marker string) (names []string) {
	for name, forms := range f {
		if slices.ContainsFunc(forms, func(b []byte) bool { return bytes.Contains(b, []byte(marker)) }) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// cachedPart matches the files of the disk cache, which have a checksum after every 4 KiB.
var cachedPart = regexp.MustCompile(`\+\d+$`)

func withoutPieceSums(data []byte) (out []byte) {
	for piece := range slices.Chunk(data, 4<<10+4) {
		out = append(out, piece[:max(len(piece)-4, 0)]...)
	}
	return out
}

// zstdFrames decodes as much as possible after every zstd magic number.
func zstdFrames(decoder *zstd.Decoder, data []byte) (out [][]byte) {
	magic := []byte{0x28, 0xb5, 0x2f, 0xfd}
	for ; bytes.Contains(data, magic); data = data[len(magic):] {
		data = data[bytes.Index(data, magic):]
		if decoder.Reset(bytes.NewReader(data)) == nil {
			frame, _ := io.ReadAll(decoder) // what follows the frame is an error
			out = append(append(out, frame), zstdFrames(decoder, bytes.TrimPrefix(frame, magic))...)
		}
	}
	return out
}

// s2Blocks decodes the s2 block at the end of a whole file, and of everything that looks like a WAL record.
func s2Blocks(data []byte) (out [][]byte) {
	const recordHeader, longestPrefix = 44, 400
	candidates := [][]byte{data, data[:max(len(data)-4, 0)]} // a CRC may follow
	for rest := data; bytes.Contains(rest, []byte("CREC")); rest = rest[1:] {
		if rest = rest[bytes.Index(rest, []byte("CREC")):]; len(rest) >= recordHeader {
			if end := recordHeader + int(binary.LittleEndian.Uint32(rest[8:])); end <= len(rest) {
				candidates = append(candidates, rest[recordHeader:end])
			}
		}
	}
	for _, c := range candidates {
		for at := range min(len(c), longestPrefix) { // s2 has no magic number
			if n, err := s2.DecodedLen(c[at:]); err == nil && n > len(c)/4 && n <= min(100*len(c), 4<<20) {
				if decoded, err := s2.Decode(nil, c[at:]); err == nil {
					out = append(out, decoded)
				}
			}
		}
	}
	return out
}

// tracesOfBlock returns the readable traces of a block as OTLP, which undoes all page encodings.
func tracesOfBlock(ctx context.Context, objects folder, meta []byte) (out []byte) {
	m, err := block.ParseMeta(meta)
	if err != nil {
		return nil
	}
	b, err := block.Open(ctx, objects, m, nil)
	if err != nil {
		return nil
	}
	for _, outOfWindow := range []bool{false, true} {
		if p, ok := b.Part(outOfWindow); ok {
			ids, _, _ := p.TraceIDs(ctx) // the other forms cover damaged blocks
			for _, id := range ids {
				if more, _, err := p.Fragment(ctx, out, id); err == nil {
					out = more
				}
			}
		}
	}
	return out
}

// folder implements block.Objects for files in memory.
type folder struct {
	files  map[string][]byte
	prefix string
}

func (f folder) ReadRange(_ context.Context, object string, off, length int64) ([]byte, error) {
	data := f.files[f.prefix+object]
	if off+length > int64(len(data)) {
		return nil, fs.ErrNotExist
	}
	return data[off : off+length], nil
}
