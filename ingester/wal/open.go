package wal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"path"
	"slices"

	"github.com/clewtrace/clew/internal/vfs"
)

// Open opens or creates the WAL in dir, and locks it against other processes. It reads all segment headers
// and the records of the newest segment, and truncates a torn tail. Unreadable data does not prevent the
// WAL from opening.
//
// The name and incarnation in existing segments override Options.Header. A new WAL creates its first
// segment immediately, so that its identity is durable before another process learns it. In an existing
// WAL, new records go to a new segment.
func Open(fs vfs.FS, dir string, opts Options) (*Log, error) {
	opts.setDefaults()
	if err := fs.MkdirAll(dir); err != nil {
		return nil, fmt.Errorf("open WAL %s: %w", dir, err)
	}
	lock, err := Lock(fs, dir)
	if err != nil {
		return nil, fmt.Errorf("open WAL %s: is another clew running on this data directory? %w", dir, err)
	}
	l := newLog(fs, dir, opts, lock)
	err = l.load()
	l.adoptCluster(opts.Header.ClusterID)
	if err == nil && len(l.segs)+len(l.lost) == 0 {
		_, err = l.startSegment(l.next)
	}
	if err != nil {
		lock.Close()
		return nil, fmt.Errorf("open WAL %s: %w", dir, err)
	}
	l.start()
	return l, nil
}

// Lock keeps other processes from opening the WAL in dir. It returns vfs.ErrLocked if a process has it
// open.
func Lock(fs vfs.FS, dir string) (io.Closer, error) { return fs.Lock(path.Join(dir, "LOCK")) }

// segmentFile is a segment file that Open has found.
type segmentFile struct {
	*segment
	header segmentHead // valid unless noHeader is set
}

// load finds the segments that belong to the WAL, and the end of the newest segment.
func (l *Log) load() error {
	files, err := l.findSegments()
	if err != nil {
		return err
	}
	if len(files) == 0 {
		l.next, l.synced, l.replayed = 1, 1, true
		return nil
	}
	// The newest readable header lists all earlier segments. The records after it say which were deleted
	// since. It is almost always the header of the last segment.
	first := len(files) - 1
	for first > 0 && files[first].noHeader {
		first--
	}
	scans := make([]endScan, len(files))
	deleted := map[Position]bool{}
	for i := first; i < len(files); i++ {
		scans[i] = l.scanEnd(files[i].segment)
		for _, base := range scans[i].deleted {
			deleted[base] = true
		}
	}
	ends := map[Position]Position{}
	for _, k := range files[first].header.before {
		if !deleted[k.base] {
			ends[k.base] = k.end
		}
	}
	for i, f := range files {
		end, listed := ends[f.base]
		delete(ends, f.base)
		known := listed || i >= first && !deleted[f.base] || files[first].noHeader
		if !known {
			// The segment was deleted, but a power failure undid the removal of its file.
			l.removeLeftover(f.name)
			continue
		}
		f.end = end
		switch {
		case listed && end == 0:
			f.end, f.endUnproven = f.at(f.size), true
		case !listed && i < len(files)-1:
			// The header that would prove its end is damaged.
			f.end = files[i+1].base
		}
		l.segs = append(l.segs, f.segment)
	}
	for base, end := range ends {
		l.lost = append(l.lost, link{base, end})
		l.next = max(l.next, end)
	}
	slices.SortFunc(l.lost, byBase)
	if last := len(files) - 1; !deleted[files[last].base] {
		if err := l.recoverEnd(files[last].segment, scans[last]); err != nil {
			return err
		}
	}
	for _, s := range l.segs {
		l.next = max(l.next, s.end, s.base+1) // two segments must never have the same name
		l.bytes += s.disk
	}
	l.segsAtOpen, l.synced, l.replayed = len(l.segs), l.next, len(l.segs)+len(l.lost) == 0
	l.m.bytes.Set(float64(l.bytes))
	l.m.segments.Set(float64(len(l.segs)))
	return nil
}

func byBase(a, b link) int { return cmp.Compare(a.base, b.base) }

// findSegments returns the segment files, oldest first, and adopts their identity. It removes temporary
// files.
func (l *Log) findSegments() ([]segmentFile, error) {
	names, err := l.fs.ReadDir(l.dir)
	if err != nil {
		return nil, err
	}
	var files []segmentFile
	for _, n := range names {
		base, ok := parseSegmentName(n)
		if !ok {
			if n == nextName || n == spareName {
				l.removeLeftover(path.Join(l.dir, n))
			}
			continue
		}
		f := segmentFile{segment: &segment{name: path.Join(l.dir, n), base: base, sealed: true}}
		if err := l.readHead(&f); err != nil {
			return nil, fmt.Errorf("segment %s: %w", f.name, err)
		}
		files = append(files, f)
	}
	slices.SortFunc(files, func(a, b segmentFile) int { return cmp.Compare(a.base, b.base) })
	known := false
	for _, f := range slices.Backward(files) {
		switch {
		case f.noHeader:
		case !known:
			l.opts.Header, known = f.header.Header, true
		case f.header.Incarnation != l.opts.Header.Incarnation:
			return nil, fmt.Errorf("segment %s belongs to another WAL (incarnation %s, not %s): the folder holds files of two ingesters; move the files of one of them away", f.name, f.header.Incarnation, l.opts.Header.Incarnation)
		}
	}
	return files, nil
}

func (l *Log) removeLeftover(name string) {
	if l.readOnly {
		return
	}
	if err := l.fs.Remove(name); err != nil {
		l.opts.Logger.Warn("cannot delete a leftover WAL file", "file", name, "err", err)
		return
	}
	l.opts.Logger.Info("deleted a leftover WAL file", "file", name)
}

// readHead reads the size and header of a segment. It sets noHeader if the header is unreadable. It
// returns an error only if the segment has an unsupported version.
func (l *Log) readHead(f *segmentFile) error {
	f.head, f.noHeader = -1, true
	st, err := l.fs.Stat(f.name)
	if err != nil {
		f.statErr = err
		return nil
	}
	f.size, f.disk = st.Size, st.Size
	file, err := l.fs.Open(f.name)
	if err != nil {
		return nil // Replay tries again and reports the failure
	}
	defer file.Close()
	for _, n := range []int64{readPage, maxHeader + 12} {
		b := make([]byte, min(st.Size, n))
		if got, err := file.ReadAt(b, 0); err != nil && !errors.Is(err, io.EOF) {
			b = b[:got]
		}
		h, head, err := decodeSegmentHeader(b)
		if err == nil && h.base == f.base {
			f.header, f.head, f.noHeader = h, head, false
			return nil
		}
		if err != nil && !errors.Is(err, errHeader) {
			return err
		}
	}
	return nil
}

// endScan is what Open learns from the records of a segment.
type endScan struct {
	bad     []badRange
	end     int64      // offset after the last valid record
	synced  Position   // highest synced position; everything below it was durable
	deleted []Position // segments that were being deleted
}

func (l *Log) scanEnd(s *segment) endScan {
	scan := endScan{end: int64(max(s.head, 0)), synced: s.base}
	sc := scanner{fs: l.fs}
	// Neither ctx nor the callback ends this walk.
	scan.bad, _ = sc.walk(context.Background(), s, s.size, func(r record) error {
		scan.end = r.off + r.size()
		scan.synced = max(scan.synced, r.synced)
		if r.kind == kindDeletion {
			scan.deleted = append(scan.deleted, parseDeletion(r.data)...)
		}
		return nil
	})
	return scan
}

// recoverEnd determines the end of the newest segment and makes it durable. Invalid bytes above the synced
// position are a torn write from a crash. After the last valid record they are truncated. Before it they
// are turned into a void record, so that a later replay does not report them as damage. Invalid bytes
// below the synced position stay for Replay to report. A segment that is partly unreadable or has no
// header is left unchanged.
func (l *Log) recoverEnd(s *segment, scan endScan) error {
	s.end = s.base + Position(s.size-int64(max(s.head, 0)))
	s.endUnproven = s.head < 0
	if s.statErr != nil {
		s.end = s.base + 1<<40 // none of its positions may be reused
	}
	unreadable := slices.ContainsFunc(scan.bad, func(b badRange) bool { return b.err != nil })
	if s.noHeader || unreadable {
		return nil
	}
	if l.readOnly {
		s.size, s.end, s.syncedEnd = scan.end, s.at(scan.end), scan.synced
		return nil
	}
	f, err := l.fs.Open(s.name)
	if err != nil {
		return err
	}
	defer f.Close()
	for _, b := range scan.bad {
		from := s.at(b.off)
		if b.off >= scan.end || from < scan.synced {
			continue
		}
		if err := voidRange(f, s, b, scan.synced); err != nil {
			return fmt.Errorf("void a torn range of %s: %w", s.name, err)
		}
		d := Damage{Segment: s.name, Offset: b.off, Bytes: b.end - b.off, From: from, To: s.at(b.end), Reason: "half written when the process ended"}
		l.torn = append(l.torn, d)
		l.opts.Logger.Warn("discarded a torn range of the WAL; nothing in it was acknowledged", "segment", d.Segment, "offset", d.Offset, "bytes", d.Bytes)
	}
	if scan.end < s.size {
		if err := f.Truncate(scan.end); err != nil {
			return fmt.Errorf("cut the torn tail of %s: %w", s.name, err)
		}
		l.opts.Logger.Info("truncated the unwritten tail of the WAL", "segment", s.name, "bytes", s.size-scan.end)
	}
	// Sync even if nothing was truncated. The records that a killed process left will be replayed, so a
	// later power failure must not lose them. The next header will also prove this segment's end.
	if err := f.Sync(); err != nil {
		return fmt.Errorf("fsync %s: %w", s.name, err)
	}
	s.size, s.disk = scan.end, scan.end
	s.end = s.at(s.size)
	return nil
}

// voidRange overwrites the start of a torn range with a header that turns the range into a void record.
func voidRange(f vfs.File, s *segment, b badRange, synced Position) error {
	h := recordHead{kind: kindVoid, length: int(b.end - b.off - recordHeader), pos: s.at(b.off), origin: s.at(b.off)}
	if h.length < 0 || h.length > maxData {
		return nil // the range cannot be a record, so Replay will report it
	}
	r := io.NewSectionReader(f, b.off+recordHeader, int64(h.length))
	buf := make([]byte, 64<<10)
	for {
		n, err := r.Read(buf)
		h.dataCRC = crc32.Update(h.dataCRC, castagnoli, buf[:n])
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
	}
	var head [recordHeader]byte
	h.put(head[:])
	finishHead(head[:], s.base, synced)
	_, err := f.WriteAt(head[:], b.off)
	return err
}
