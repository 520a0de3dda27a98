package wal

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"path"
	"slices"

	"github.com/clewtrace/clew/internal/failpoint"
)

// deleteSegments deletes the segments that have no needed records. It first records the deletion in the
// active segment, because the next replay would otherwise report them as missing. If the disk is too full
// for that record, it deletes one segment first. A crash at that moment makes replay report a missing
// segment that had no needed records.
func (l *Log) deleteSegments() error {
	for {
		l.mu.Lock()
		if !l.replayed {
			l.mu.Unlock()
			return nil
		}
		bases := slices.Clone(l.unrecorded)
		var one *segment
		for i, s := range l.segs {
			if s.removable() {
				bases = append(bases, s.base)
				if i < len(l.segs)-1 { // the newest segment determines the next position
					one = s
				}
			}
		}
		var data []byte
		for _, b := range bases {
			data = binary.LittleEndian.AppendUint64(data, uint64(b))
		}
		l.mu.Unlock()
		if len(bases) == 0 {
			return l.removeDeleted()
		}
		failpoint.Reach("truncate")
		err := l.appendInternal(func() {
			l.queueLocked(recordHead{kind: kindDeletion, length: len(data), dataCRC: crc32.Checksum(data, castagnoli)}, data)
		})
		if full := (*Full)(nil); errors.As(err, &full) && one != nil {
			l.mu.Lock()
			one.deleted = true
			l.unrecorded = append(l.unrecorded, one.base)
			l.mu.Unlock()
			err = nil
		}
		if err != nil {
			return err
		}
		if err := l.removeDeleted(); err != nil {
			return err
		}
	}
}

// deletionRecordedLocked marks a segment whose deletion record has been written.
func (l *Log) deletionRecordedLocked(base Position) {
	for _, s := range l.segs {
		if s.base == base {
			s.deleted = true
		}
	}
	l.unrecorded = slices.DeleteFunc(l.unrecorded, func(b Position) bool { return b == base })
}

// removeDeleted removes the files of segments whose deletion is recorded. One of them may
// become the spare file.
func (l *Log) removeDeleted() error {
	l.mu.Lock()
	var deleted []*segment
	for _, s := range l.segs {
		if s.deleted {
			deleted = append(deleted, s)
		}
	}
	l.mu.Unlock()
	var failed error
	for _, s := range deleted {
		failpoint.Reach("remove-segment")
		spare, err := l.removeFile(s)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			l.opts.Logger.Warn("cannot delete a WAL segment", "segment", s.name, "err", err)
			failed = err
			continue
		}
		l.mu.Lock()
		l.segs = slices.DeleteFunc(l.segs, func(o *segment) bool { return o == s })
		if spare {
			l.spare, l.spareBase = s.disk, s.base
		} else {
			l.bytes -= s.disk
		}
		l.m.bytes.Set(float64(l.bytes))
		l.m.segments.Set(float64(len(l.segs)))
		l.mu.Unlock()
		l.m.dropped.Inc()
		l.opts.Logger.Debug("WAL segment deleted", "segment", s.name, "bytes", s.size)
	}
	return failed
}

// removeFile removes the file of s, or keeps it as the spare file. The file is kept if there is no spare
// yet, it has the full segment size, and the disk budget allows it. A segment of an earlier process is never
// kept, because its spans may have been deleted while this ingester was down.
func (l *Log) removeFile(s *segment) (spare bool, err error) {
	l.mu.Lock()
	spare = l.spare == 0 && s.disk >= l.opts.SegmentBytes && s.disk <= l.opts.MaxBytes/4 && l.bytes <= l.opts.MaxBytes/4*3 &&
		!slices.Contains(l.unrecorded, s.base) && s.base >= max(l.eraseBelow, l.openedAt)
	l.mu.Unlock()
	if spare {
		return true, l.fs.Rename(s.name, path.Join(l.dir, spareName))
	}
	return false, l.fs.Remove(s.name)
}
