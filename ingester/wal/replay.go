package wal

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
)

// Record is one record of the WAL. Data is valid only during the callback. Position is the one that Append
// returned, even if cleaning has moved the record since.
type Record struct {
	Position Position
	Kind     Kind
	Data     []byte
}

// Damage is a range of the WAL that could not be read.
type Damage struct {
	Segment  string
	Offset   int64    // offset of the first bad byte
	Bytes    int64    // bytes skipped; 0 if the whole segment is missing
	From, To Position // the range held records with positions in [From, To)
	Reason   string
}

func (d Damage) String() string {
	return fmt.Sprintf("WAL segment %s: offset %d: %s: %d bytes skipped, positions %d to %d", d.Segment, d.Offset, d.Reason, d.Bytes, d.From, d.To)
}

// Report says what a replay found.
type Report struct {
	Records int
	Bytes   int64
	// Damaged lists ranges that were or may have been durable. Acknowledged records may be lost.
	Damaged []Damage
	// Torn lists ranges between valid records that a crash left half written. They were above the synced
	// position, so nothing in them was acknowledged. They are reported only once.
	Torn []Damage
}

// Replay calls fn once for every record that existed at Open, oldest first. A record that cleaning has
// moved is replayed at its new location. Replay may run concurrently with Append, and holds one read block
// and one record in memory. It stops when fn returns an error or ctx ends. Damage does not stop it, and is
// listed in the Report. Call Replay once. No segment is deleted until it has finished.
func (l *Log) Replay(ctx context.Context, fn func(Record) error) (Report, error) {
	l.mu.Lock()
	segs, lost := slices.Clone(l.segs[:l.segsAtOpen]), l.lost
	rep := Report{Torn: l.torn}
	l.mu.Unlock()
	for _, k := range lost {
		l.damaged(&rep, Damage{Segment: path.Join(l.dir, segmentName(k.base)), From: k.base, To: max(k.base, k.end),
			Reason: "the segment is missing"})
	}
	sc := scanner{fs: l.fs}
	for _, s := range segs {
		if err := l.replaySegment(ctx, &sc, s, &rep, fn); err != nil {
			return rep, fmt.Errorf("replay WAL %s: %w", l.dir, err)
		}
	}
	slices.SortStableFunc(rep.Damaged, func(a, b Damage) int { return cmp.Compare(a.From, b.From) })
	l.mu.Lock()
	l.replayed, l.segsAtOpen, l.replayedMoved, l.torn = true, 0, nil, nil
	l.lost = nil // now reported, so the next header no longer links them
	maps.DeleteFunc(l.droppedEarly, func(pos Position, _ bool) bool { return pos < l.synced })
	l.mu.Unlock()
	l.wakeCleaner()
	return rep, nil
}

// replaySegment replays one segment up to its proven end.
func (l *Log) replaySegment(ctx context.Context, sc *scanner, s *segment, rep *Report, fn func(Record) error) error {
	before := len(rep.Damaged)
	if s.statErr != nil {
		l.damaged(rep, Damage{Segment: s.name, From: s.base, To: s.end, Reason: s.statErr.Error()})
	}
	end := s.size
	if !s.noHeader && !s.endUnproven {
		end = min(end, s.offset(s.end))
	}
	bad, err := sc.walk(ctx, s, end, func(r record) error {
		if !l.registerReplayed(s, r) {
			return nil
		}
		rep.Records++
		rep.Bytes += int64(r.length)
		return fn(Record{r.origin, r.kind, r.data})
	})
	for _, b := range bad {
		d := Damage{Segment: s.name, Offset: b.off, Bytes: b.end - b.off, From: s.at(b.off), To: min(s.at(b.end), s.end), Reason: "no valid entry"}
		switch {
		case b.err != nil:
			d.Reason = b.err.Error()
		case s.syncedEnd > 0 && d.From >= s.syncedEnd:
			rep.Torn = append(rep.Torn, d)
			continue
		}
		l.damaged(rep, d)
	}
	if err != nil {
		return err
	}
	if want := s.offset(s.end); s.head >= 0 && !s.endUnproven {
		d := Damage{Segment: s.name, Offset: min(s.size, want), From: s.at(s.size), To: s.end}
		if s.size < want {
			d.Bytes, d.Reason = want-s.size, "the file is cut"
			l.damaged(rep, d)
		} else if s.size > want {
			d.Bytes, d.From, d.Reason = s.size-want, s.end, "bytes after the sealed end"
			l.damaged(rep, d)
		}
	}
	l.mu.Lock()
	// A damaged segment is kept for inspection until the operator removes it. Its valid records are
	// replayed at every start.
	s.complete, s.damaged = true, len(rep.Damaged) > before
	l.mu.Unlock()
	return nil
}

// registerReplayed registers a record that replay has reached, and reports whether to pass it to fn. A crash
// during cleaning can leave a record in two places, and fn must see it only once.
func (l *Log) registerReplayed(s *segment, r record) bool {
	if r.kind >= kindInternal {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.origin == r.pos {
		s.add(r.pos, r.size(), !l.takeDroppedEarly(r.pos))
		return true
	}
	_, first := l.findOriginalLocked(r.origin)
	if first != nil || l.replayedMoved[r.origin] {
		s.add(r.pos, r.size(), false)
		return false
	}
	if l.replayedMoved == nil {
		l.replayedMoved = map[Position]bool{}
	}
	l.replayedMoved[r.origin] = true
	if live := !l.takeDroppedEarly(r.origin); live {
		l.moved[r.origin] = location{s, r.pos}
		s.add(r.pos, r.size(), true)
	} else {
		s.add(r.pos, r.size(), false)
	}
	return true
}

// damaged adds d to the report and logs it.
func (l *Log) damaged(rep *Report, d Damage) {
	rep.Damaged = append(rep.Damaged, d)
	l.m.damaged.Inc()
	l.opts.Logger.Error("WAL is damaged", "segment", d.Segment, "offset", d.Offset, "bytes", d.Bytes, "from", d.From, "to", d.To, "reason", d.Reason)
}
