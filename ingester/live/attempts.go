package live

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"sync"

	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/vfs"
)

// maxAttempts is how many times a portion may crash the process before it is no longer decoded.
const maxAttempts = 2

// attempts records on disk which portion is being decoded, and which are being built. A panic that can be
// recovered does not need this. But a portion that kills the process would also kill it after a restart, and then
// kill the next owner (R8). The file is not fsynced, because it only has to survive a process crash.
type attempts struct {
	mu    sync.Mutex // held while a portion is decoded
	file  vfs.File
	pos   wal.Position // the portion being decoded when the last process ended, or 0
	tries uint64       // attempts to decode that portion

	// crash is the last build that has ended a process, until its first portion is in a block. Only the goroutine
	// that builds uses it.
	crash buildCrash
}

// buildCrash is a build that has ended the process some times in a row. The zero value is none.
type buildCrash struct {
	first, last wal.Position // of its portions
	crashes     uint64
}

func (c buildCrash) has(pos wal.Position) bool { return c.first <= pos && pos <= c.last }

// The file has two numbers for decoding, and then three for a buildCrash.
const (
	decodeBytes = 16
	crashBytes  = 24
)

func openAttempts(fsys vfs.FS, name string) (*attempts, error) {
	f, err := fsys.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		f, err = fsys.Create(name)
	}
	if err != nil {
		return nil, err
	}
	a := &attempts{file: f}
	var b [decodeBytes + crashBytes]byte // what the file lacks stays zero
	if _, err := f.ReadAt(b[:], 0); err != nil && !errors.Is(err, io.EOF) {
		return nil, errors.Join(fmt.Errorf("read %s: %w", name, err), f.Close())
	}
	number := func(i int) uint64 { return binary.LittleEndian.Uint64(b[8*i:]) }
	a.pos = wal.Position(number(0))
	a.tries = number(1)
	a.crash = buildCrash{wal.Position(number(2)), wal.Position(number(3)), number(4)}
	return a, nil
}

// decode calls fn for the portion at pos, unless that portion has crashed the process too often.
func (a *attempts) decode(pos wal.Position, fn func()) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	tries := uint64(1)
	if pos == a.pos {
		if a.tries >= maxAttempts {
			return fmt.Errorf("the process has ended %d times while this portion was decoded", a.tries)
		}
		tries += a.tries
	}
	a.write(0, uint64(pos), tries)
	fn()
	a.write(0, 0, 0)
	return nil
}

// lastCrash returns the last build that has ended a process, if it began with one of some portions.
func (a *attempts) lastCrash(portions []wal.Position) buildCrash {
	if slices.Contains(portions, a.crash.first) {
		return a.crash
	}
	return buildCrash{}
}

// build calls fn to build some portions, whose builds have ended the process some times before. If fn does not
// return, the next process finds one crash more.
func (a *attempts) build(portions []wal.Position, crashes uint64, fn func()) {
	if len(portions) > 0 {
		a.writeCrash(buildCrash{slices.Min(portions), slices.Max(portions), crashes + 1})
	}
	defer func() { // also after a panic, which is recovered
		if slices.Contains(portions, a.crash.first) {
			a.crash = buildCrash{}
		}
		a.writeCrash(a.crash)
	}()
	fn()
}

// forgetCrash notes that the cause of the last crash was found.
func (a *attempts) forgetCrash() {
	a.crash = buildCrash{}
	a.writeCrash(a.crash)
}

func (a *attempts) writeCrash(c buildCrash) {
	a.write(decodeBytes, uint64(c.first), uint64(c.last), c.crashes)
}

func (a *attempts) write(at int64, numbers ...uint64) {
	var b []byte
	for _, n := range numbers {
		b = binary.LittleEndian.AppendUint64(b, n)
	}
	_, _ = a.file.WriteAt(b, at) // the work goes ahead even if this write fails
}
