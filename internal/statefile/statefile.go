// Package statefile reads and replaces the small files that a process keeps in its data directory.
package statefile

import (
	"errors"
	"io"
	"io/fs"
	"path"

	"github.com/clewtrace/clew/internal/vfs"
)

// Read returns the content of a file. The error is fs.ErrNotExist if there is none.
func Read(disk vfs.FS, name string) ([]byte, error) {
	f, err := disk.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.NewSectionReader(f, 0, size))
}

// Replace writes a file durably. After a crash it has either its old content or the new one.
func Replace(disk vfs.FS, name string, content []byte) error {
	tmp := name + ".tmp"
	if err := disk.Remove(tmp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := disk.Create(tmp)
	if err != nil {
		return err
	}
	if err := writeAndClose(f, content); err != nil {
		return errors.Join(err, disk.Remove(tmp)) // it may be what fills the disk
	}
	if err := disk.Rename(tmp, name); err != nil {
		return err
	}
	return disk.SyncDir(path.Dir(name))
}

// Append adds to the end of a file durably. After an error any part of content may be there.
func Append(disk vfs.FS, name string, content []byte) error {
	f, err := disk.Open(name)
	if err != nil {
		return err
	}
	return writeAndClose(f, content)
}

func writeAndClose(f vfs.File, content []byte) error {
	end, err := f.Size()
	if err == nil {
		_, err = f.WriteAt(content, end)
	}
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
