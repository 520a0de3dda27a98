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

// A file has the bytes of a part in pieces of pieceBytes, the last one shorter, and behind each its
// checksum. It covers the key and the place in the object too, so that a file that somebody has
// moved or renamed is not taken for another one.
const (
	pieceBytes  = 4 << 10 // about a page of a column
	sumBytes    = 4
	storedPiece = pieceBytes + sumBytes
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// errDamaged reports a file that is not as it was written.
var errDamaged = errors.New("checksum mismatch")

// keySum is what the checksums of the pieces of an object begin with.
type keySum uint32

func sumOf(key string) keySum { return keySum(crc32.Checksum([]byte(key), castagnoli)) }

func (k keySum) piece(off int64, data []byte) uint32 {
	return crc32.Update(uint32(k)^uint32(off)^uint32(off>>32), castagnoli, data)
}

// storedBytes is the size of the file of a part, partBytes the opposite: 0 if there is no such file.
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

// buffer has so few pieces that they stay in the cache of the processor until they are checked and copied.
type buffer [64 * storedPiece]byte

var buffers = sync.Pool{New: func() any { return new(buffer) }}

// readPart reads the bytes of the object at from into dst, from the file of a part that has them.
func readPart(f io.ReaderAt, p *part, from int64, dst []byte) error {
	sum, off, to := sumOf(p.key), p.off, from+int64(len(dst))
	begin := from - (from-off)%pieceBytes // of the pieces that are read, in the object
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

// offsetMark stands between key and offset in the name of a file. Another layout needs another one: files
// with "@" have larger pieces, and are removed.
const offsetMark = "+"

// fileName is where the part of an object lies that begins at off.
func (c *Cache) fileName(key string, off int64) string {
	return filepath.Join(c.dir, filepath.FromSlash(key)+offsetMark+strconv.FormatInt(off, 10))
}

// writePart writes the file of a part that begins at off of an object. Only who runs the process can read it.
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
		_ = os.Remove(file) // a part of it takes space, and is of no use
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

// parseName is the opposite of fileName, for a path below the folder of the cache.
func parseName(path string) (key string, off int64, err error) {
	key, at, _ := strings.Cut(filepath.ToSlash(path), offsetMark)
	if off, err = strconv.ParseInt(at, 10, 64); err == nil && (off < 0 || !isPart(key)) {
		err = fmt.Errorf("%s is no part of a block", path)
	}
	return key, off, err
}
