package diskcache

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// A file stores a part in pieces of pieceBytes, each followed by its checksum. The last piece may be
// shorter. The checksum also covers the object's key and the piece's offset, so a moved or renamed file is
// never mistaken for another part.
const (
	pieceBytes  = 4 << 10 // about a page of a column
	sumBytes    = 4
	storedPiece = pieceBytes + sumBytes
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// errDamaged reports a damaged file.
var errDamaged = errors.New("checksum mismatch")

// keySum is the checksum of an object's key. It seeds the checksums of the object's pieces.
type keySum uint32

func sumOf(key string) keySum { return keySum(crc32.Checksum([]byte(key), castagnoli)) }

func (k keySum) piece(off int64, data []byte) uint32 {
	return crc32.Update(uint32(k)^uint32(off)^uint32(off>>32), castagnoli, data)
}

// storedBytes returns the file size for a part of the given length. partBytes is its inverse, and returns
// 0 for an impossible size.
func storedBytes(length int64) int64 {
	return length + sumBytes*((length+pieceBytes-1)/pieceBytes)
}

func partBytes(size int64) int64 {
	length := size - sumBytes*((size+storedPiece-1)/storedPiece)
	if length <= 0 || storedBytes(length) != size {
		return 0
	}
	return length
}

// buffer is small enough to stay in the CPU cache while its pieces are verified and copied.
type buffer [64 * storedPiece]byte

var buffers = sync.Pool{New: func() any { return new(buffer) }}

// readPart fills dst with the object's bytes at offset from. The part p must contain them, and f is its
// file.
func readPart(f io.ReaderAt, p *part, from int64, dst []byte) error {
	sum, off, to := sumOf(p.key), p.off, from+int64(len(dst))
	begin := from - (from-off)%pieceBytes // object offset of the first piece to read
	end := min(off+p.length, begin+(to-begin+pieceBytes-1)/pieceBytes*pieceBytes)
	buf := buffers.Get().(*buffer)
	defer buffers.Put(buf)
	var stored []byte
	for at := begin; at < end; at += pieceBytes {
		if len(stored) == 0 {
			stored = buf[:min(int64(len(buf)), storedBytes(end-at))]
			if _, err := f.ReadAt(stored, storedBytes(at-off)); err != nil {
				return err
			}
		}
		n := min(pieceBytes, end-at)
		piece := stored[:n]
		if binary.LittleEndian.Uint32(stored[n:]) != sum.piece(at, piece) {
			return errDamaged
		}
		stored = stored[n+sumBytes:]
		lo, hi := max(from, at), min(to, at+n)
		copy(dst[lo-from:], piece[lo-at:hi-at])
	}
	return nil
}

// offsetMark separates the key from the offset in a file name. Change it whenever the file layout changes.
// Files with "@" have an older layout with larger pieces, and are removed.
const offsetMark = "+"

// fileName returns the path of the part of an object that starts at off.
func (c *Cache) fileName(key string, off int64) string {
	return filepath.Join(c.dir, filepath.FromSlash(key)+offsetMark+strconv.FormatInt(off, 10))
}

// writePart writes the file of a part that starts at offset off of an object. Only the process's user can
// read the file.
func writePart(file, key string, off int64, data []byte) error {
	create := func() (*os.File, error) { return os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600) }
	f, err := create()
	if errors.Is(err, fs.ErrNotExist) {
		if err = os.MkdirAll(filepath.Dir(file), 0o700); err == nil {
			f, err = create()
		}
	}
	if err != nil {
		return err
	}
	if err = errors.Join(writePieces(f, sumOf(key), off, data), f.Close()); err != nil {
		_ = os.Remove(file) // a partial file would only waste space
	}
	return err
}

func writePieces(w io.Writer, sum keySum, off int64, data []byte) error {
	buf := buffers.Get().(*buffer)
	defer buffers.Put(buf)
	for some := range slices.Chunk(data, len(buf)/storedPiece*pieceBytes) {
		out := buf[:0]
		for piece := range slices.Chunk(some, pieceBytes) {
			out = binary.LittleEndian.AppendUint32(append(out, piece...), sum.piece(off, piece))
			off += pieceBytes
		}
		if _, err := w.Write(out); err != nil {
			return err
		}
	}
	return nil
}

// parseName is the inverse of fileName, for a path relative to the cache's folder.
func parseName(path string) (key string, off int64, err error) {
	key, at, _ := strings.Cut(filepath.ToSlash(path), offsetMark)
	if off, err = strconv.ParseInt(at, 10, 64); err == nil && (off < 0 || !isPart(key)) {
		err = fmt.Errorf("%s is not a part of a block", path)
	}
	return key, off, err
}
