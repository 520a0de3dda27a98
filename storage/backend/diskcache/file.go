package diskcache

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
)

// A file has the bytes of a part in pieces of pieceBytes, the last one shorter, and behind each its
// checksum. It covers the key and the place in the object too, so that a file that somebody has
// moved or renamed is not taken for another one.
const (
	pieceBytes  = 64 << 10
	sumBytes    = 4
	storedPiece = pieceBytes + sumBytes
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// errDamaged reports a file that is not as it was written.
var errDamaged = errors.New("checksum mismatch")

func checksum(key string, off int64, piece []byte) uint32 {
	var at [8]byte
	binary.LittleEndian.PutUint64(at[:], uint64(off))
	sum := crc32.Update(0, castagnoli, []byte(key))
	return crc32.Update(crc32.Update(sum, castagnoli, at[:]), castagnoli, piece)
}

// encode returns what the file of a part has, which begins at off of the object.
func encode(key string, off int64, data []byte) []byte {
	out := make([]byte, 0, storedBytes(int64(len(data))))
	for len(data) > 0 {
		piece := data[:min(pieceBytes, len(data))]
		out = append(out, piece...)
		out = binary.LittleEndian.AppendUint32(out, checksum(key, off, piece))
		data, off = data[len(piece):], off+int64(len(piece))
	}
	return out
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

// readBuffer has so few pieces that they stay in the cache of the processor until they are checked and copied.
type readBuffer [4 * storedPiece]byte

var readBuffers = sync.Pool{New: func() any { return new(readBuffer) }}

// readPart reads bytes [from, to) of the object into dst, from the file of a part that has them and
// begins at off.
func readPart(file, key string, off, length, from, to int64, dst []byte) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	begin := from - (from-off)%pieceBytes // of the pieces that are read, in the object
	end := min(off+length, begin+(to-begin+pieceBytes-1)/pieceBytes*pieceBytes)
	buf := readBuffers.Get().(*readBuffer)
	defer readBuffers.Put(buf)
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
		if binary.LittleEndian.Uint32(stored[n:]) != checksum(key, at, piece) {
			return errDamaged
		}
		stored = stored[n+sumBytes:]
		lo, hi := max(from, at), min(to, at+n)
		copy(dst[lo-from:], piece[lo-at:hi-at])
	}
	return nil
}

// fileName is where the part of an object lies that begins at off.
func (c *Cache) fileName(key string, off int64) string {
	return filepath.Join(c.dir, filepath.FromSlash(key)+"@"+strconv.FormatInt(off, 10))
}

// writePart writes the file of a part. Only who runs the process can read it.
func writePart(file string, stored []byte) error {
	err := os.WriteFile(file, stored, 0o600)
	if errors.Is(err, fs.ErrNotExist) {
		if err = os.MkdirAll(filepath.Dir(file), 0o700); err == nil {
			err = os.WriteFile(file, stored, 0o600)
		}
	}
	if err != nil {
		_ = os.Remove(file) // a part of it takes space, and is of no use
	}
	return err
}

// parseName is the opposite of fileName, for a path below the folder of the cache.
func parseName(path string) (key string, off int64, err error) {
	key, at, _ := strings.Cut(filepath.ToSlash(path), "@")
	if off, err = strconv.ParseInt(at, 10, 64); err == nil && (off < 0 || !isPart(key)) {
		err = fmt.Errorf("%s is no part of a block", path)
	}
	return key, off, err
}
