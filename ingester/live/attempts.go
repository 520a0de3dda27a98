package live

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sync"

	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/vfs"
)

// maxAttempts is how many times a portion may crash the process before it is no longer decoded.
const maxAttempts = 2

// attempts records on disk which portion is being decoded. A panic that can be recovered does not need
// this. But a portion that kills the process would also kill it after a restart, and then kill the next
// owner (R8). The file is not fsynced, because it only has to survive a process crash.
type attempts struct {
	mu    sync.Mutex // held while a portion is decoded
	file  vfs.File
	pos   wal.Position // the portion being decoded when the last process ended, or 0
	tries uint64       // attempts to decode that portion
}

func openAttempts(fsys vfs.FS, name string) (*attempts, error) {
	f, err := fsys.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		f, err = fsys.Create(name)
	}
	if err != nil {
		return nil, err
	}
	a := &attempts{file: f}
	var b [16]byte
	switch n, err := f.ReadAt(b[:], 0); {
	case err != nil && !errors.Is(err, io.EOF):
		return nil, errors.Join(fmt.Errorf("read %s: %w", name, err), f.Close())
	case n == len(b):
		a.pos, a.tries = wal.Position(binary.LittleEndian.Uint64(b[:])), binary.LittleEndian.Uint64(b[8:])
	}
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
	a.record(pos, tries)
	fn()
	a.record(0, 0)
	return nil
}

func (a *attempts) record(pos wal.Position, tries uint64) {
	var b [16]byte
	binary.LittleEndian.PutUint64(b[:], uint64(pos))
	binary.LittleEndian.PutUint64(b[8:], tries)
	_, _ = a.file.WriteAt(b[:], 0) // decoding goes ahead even if this write fails
}
