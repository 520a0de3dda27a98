package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// A new segment is prepared under one of these names and then renamed, so that a file with a segment's
// name always has a header.
const (
	nextName  = "next.tmp"
	spareName = "spare.tmp"
)

// cut durably truncates a segment after its last record.
func (l *Log) cut(s *segment) error {
	if err := s.file.Truncate(s.size); err != nil {
		return fmt.Errorf("truncate: %w", err)
	}
	if err := s.file.Sync(); err != nil {
		return fmt.Errorf("fsync: %w", err)
	}
	l.mu.Lock()
	l.bytes -= s.disk - s.size
	s.disk, l.reusedBase = s.size, 0
	l.mu.Unlock()
	return nil
}

// seal closes the active segment. It truncates the file after the last record, so that the next header can
// prove the segment's end.
func (l *Log) seal() error {
	s := l.active
	if s == nil {
		return nil
	}
	if max(s.disk, vfs.Padded(s.file, s.size)) > s.size {
		if err := l.cut(s); err != nil {
			return fmt.Errorf("seal %s: %w", s.name, err)
		}
	}
	if err := s.file.Close(); err != nil {
		l.opts.Logger.Warn("cannot close a sealed WAL segment", "segment", s.name, "err", err)
	}
	l.mu.Lock()
	s.sealed, s.file, l.active, l.reusedBase = true, nil, nil, 0
	l.mu.Unlock()
	l.wakeCleaner()
	return nil
}

// startSegment seals the active segment and starts one at base.
func (l *Log) startSegment(base Position) (*segment, error) {
	if err := l.seal(); err != nil {
		return nil, err
	}
	h := segmentHead{Header: l.opts.Header, version: l.opts.Version(), base: base}
	l.mu.Lock()
	h.before = slices.Clone(l.lost)
	for _, s := range l.segs {
		switch {
		case s.deleted:
		case s.endUnproven:
			h.before = append(h.before, link{s.base, 0})
		default:
			h.before = append(h.before, link{s.base, s.end})
		}
	}
	l.mu.Unlock()
	slices.SortFunc(h.before, byBase)
	head, err := encodeSegmentHeader(h)
	if err != nil {
		return nil, &Full{reasons.LogSegments, err.Error()}
	}
	s := &segment{name: path.Join(l.dir, segmentName(base)), base: base, end: base, head: len(head), size: int64(len(head)), complete: true}
	if err := l.createFile(s, head); err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.segs = append(l.segs, s)
	l.active = s
	l.m.segments.Set(float64(len(l.segs)))
	return s, nil
}

// createFile creates the file of s. It reuses the spare file if there is one, because an fsync after
// overwriting costs half as much as an fsync after extending a file. The header is durable before the file
// gets its final name.
func (l *Log) createFile(s *segment, head []byte) error {
	l.mu.Lock()
	spare := l.spare
	if spare > 0 {
		l.spare, l.reusedBase = -1, l.spareBase
	}
	l.mu.Unlock()
	tmp := path.Join(l.dir, nextName)
	open := l.createNext
	if spare > 0 {
		tmp, open = path.Join(l.dir, spareName), l.fs.Open
		defer func(size int64) {
			l.mu.Lock()
			l.spare = 0
			l.bytes -= size
			l.mu.Unlock()
		}(spare)
	}
	f, err := open(tmp)
	if err != nil && spare > 0 { // the spare file was removed externally
		spare, tmp = 0, path.Join(l.dir, nextName)
		f, err = l.createNext(tmp)
	}
	if err != nil {
		return err
	}
	if _, err = f.WriteAt(head, 0); err == nil {
		err = f.Sync()
	}
	if err == nil {
		err = l.fs.Rename(tmp, s.name)
	}
	if err == nil {
		tmp = s.name
		err = l.fs.SyncDir(l.dir)
	}
	if err != nil {
		f.Close()
		if again := l.fs.Remove(tmp); again != nil {
			return errors.Join(err, again)
		}
		l.mu.Lock()
		l.reusedBase = 0
		l.mu.Unlock()
		return err
	}
	s.file, s.disk = vfs.Uncached(f), max(s.size, spare)
	l.mu.Lock()
	l.bytes += s.disk
	l.mu.Unlock()
	return nil
}

func (l *Log) createNext(name string) (vfs.File, error) {
	f, err := l.fs.Create(name)
	if errors.Is(err, fs.ErrExist) { // left by an attempt that failed
		if err = l.fs.Remove(name); err == nil {
			f, err = l.fs.Create(name)
		}
	}
	return f, err
}
