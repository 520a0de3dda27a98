package wal

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/clewtrace/clew/internal/vfs"
)

// ReadHeader returns the identity of the WAL in dir, as Open would find it. It takes no lock and changes
// nothing. The Header is zero if there is no WAL, or no segment has a readable header.
func ReadHeader(disk vfs.FS, dir string) (Header, error) {
	l := &Log{fs: disk, dir: dir, readOnly: true}
	if _, err := l.findSegments(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Header{}, fmt.Errorf("open WAL %s: %w", dir, err)
	}
	return l.opts.Header, nil
}

// adoptCluster makes new segments name the cluster that has opened the WAL. A WAL outlives its cluster ID
// when the store beside it is deleted, so a different ID is no reason to refuse the WAL.
func (l *Log) adoptCluster(id string) {
	if stored := l.opts.Header.ClusterID; id != "" && stored != id {
		l.opts.Logger.Warn("the WAL was written under another cluster ID; its unflushed spans go to this cluster's store", "dir", l.dir, "wal_cluster", stored, "cluster", id)
		l.opts.Header.ClusterID = id
	}
}
