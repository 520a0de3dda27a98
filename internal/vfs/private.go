package vfs

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// The modes of what Clew creates. Other users have no access, whatever the umask. The group may read,
// because backup programs and the containers of a pod share a volume by its group.
const (
	FileMode fs.FileMode = 0o640
	DirMode  fs.FileMode = 0o750
)

// others are the permissions of users who are neither the owner nor in the group.
const others fs.FileMode = 0o007

// CreatePrivate is os.Create with FileMode.
func CreatePrivate(name string) (*os.File, error) {
	return os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, FileMode)
}

// MakePrivate takes away the access of other users from a file or folder, and keeps that of its group. It
// leaves alone what belongs to another user, and a folder that is meant to be shared, such as /tmp.
func MakePrivate(name string) error {
	info, err := os.Stat(name)
	if err != nil {
		return unlessGone(err)
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	if !ok || int(owner.Uid) != os.Geteuid() || info.Mode()&others == 0 || info.Mode()&fs.ModeSticky != 0 {
		return nil
	}
	return unlessGone(os.Chmod(name, info.Mode()&^others))
}

// MakeTreePrivate is MakePrivate for a folder and all that is in it. It follows no symbolic link but name
// itself. It changes a folder after its contents, and skips one that is private. So a second call costs
// little, and completes an interrupted one. It goes on after an error, and returns the first.
func MakeTreePrivate(name string) error {
	info, err := os.Stat(name)
	if err != nil || info.Mode()&others == 0 {
		return unlessGone(err)
	}
	if !info.IsDir() {
		return MakePrivate(name)
	}
	entries, err := os.ReadDir(name)
	err = unlessGone(err)
	for _, e := range entries {
		if e.Type()&fs.ModeSymlink == 0 {
			err = cmp.Or(err, MakeTreePrivate(filepath.Join(name, e.Name())))
		}
	}
	return cmp.Or(err, MakePrivate(name))
}

// unlessGone drops the error for a file that was removed meanwhile.
func unlessGone(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
