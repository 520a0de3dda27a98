package archive

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/clewtrace/clew/internal/failpoint"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/shorten"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// maxName limits the names of the root span in an entry, in bytes.
const maxName = 200

// compress returns one zstd frame with a checksum. Encoders are not kept, because writes are rare.
func compress(raw []byte) []byte {
	z, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20), zstd.WithLowerEncoderMem(true))
	if err != nil {
		panic(err) // the options are constant
	}
	return z.EncodeAll(raw, nil)
}

// BytesOf returns the size that a trace would have in the archive, or 0 if it is nil or too large.
func BytesOf(t *trace.Trace) int64 {
	if t == nil || t.WireSize() > MaxTraceBytes {
		return 0
	}
	return int64(len(compress(t.Wire())))
}

func decompress(stored []byte, limit int64) ([]byte, error) {
	z, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(uint64(limit)))
	if err != nil {
		return nil, err
	}
	defer z.Close()
	if len(stored) == 0 {
		return nil, io.ErrUnexpectedEOF
	}
	return z.DecodeAll(stored, nil)
}

func objectName(traceID string, epoch uint64) string {
	return fmt.Sprintf("%s-%d-%s.otlp.zst", traceID, epoch, strings.ToLower(rand.Text()[:12]))
}

// epochOf returns the epoch in the name of a trace's object.
func epochOf(name string) (epoch uint64, ok bool) {
	parts := strings.Split(name, "-")
	if len(parts) != 3 || !strings.HasSuffix(name, ".otlp.zst") {
		return 0, false
	}
	epoch, err := strconv.ParseUint(parts[1], 10, 64)
	return epoch, err == nil
}

// readObject returns the spans of an entry as they were stored.
func (s *Store) readObject(ctx context.Context, t tenant.ID, e *Entry) ([]byte, error) {
	if err := memory.Of(ctx).Charge(e.Bytes + e.RawBytes); err != nil {
		return nil, err
	}
	defer memory.Of(ctx).Release(e.Bytes)
	key := prefix(t) + e.Object
	stored, _, err := s.store.Read(ctx, key, "")
	if err != nil {
		return nil, err
	}
	raw, err := decompress(stored, MaxTraceBytes)
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %w", key, ErrDamaged, err)
	}
	return raw, nil
}

// lost reports whether an error of readObject means that the entry's spans cannot be recovered. It returns
// errStale if the object was merely replaced.
func (s *Store) lost(ctx context.Context, t tenant.ID, e *Entry, err error) (bool, error) {
	if !errors.Is(err, backend.ErrNotFound) {
		return errors.Is(err, ErrDamaged), err
	}
	x, failed := s.readIndex(ctx, t, nil)
	if failed != nil {
		return false, failed
	}
	if now := x.entry(e.TraceID); now == nil || now.Object != e.Object {
		return false, errStale
	}
	return true, err
}

// rewrite is one attempt to store a new version of a trace.
type rewrite struct {
	id        trace.ID
	epoch     uint64
	old       *Entry // nil for a new trace
	more      []byte // spans to add, as OTLP TracesData
	deletions *deletions
	// note is set if a user asked for the change. Only such changes are refused at a limit.
	note     *Note
	keepNote bool // an existing note stays
	// recordBytes is the size of the tenant's archived log records and of the new trace's. It counts toward Config.MaxBytes.
	recordBytes int64
}

// rewrite stores the union of the archived and the new spans, without deleted data. It writes no object if
// the trace is unchanged. It returns errStale if it has to be repeated with a newer index.
func (s *Store) rewrite(ctx context.Context, t tenant.ID, r *rewrite) (Entry, error) {
	ctx, done := memory.Step(ctx)
	defer done()
	base, stored, err := s.base(ctx, t, r)
	if err != nil {
		return Entry{}, err
	}
	all, err := r.deletions.redactions.Strip(ctx, append(stored[:len(stored):len(stored)], r.more...))
	if err != nil {
		return Entry{}, err
	}
	whole, err := trace.AssembleFor(ctx, all)
	if err != nil {
		return Entry{}, err
	} else if whole == nil {
		return Entry{}, ErrNoTrace
	}
	e := base
	if r.note != nil && (base.TraceID == "" || r.note.Reason != "" && !r.keepNote) {
		e.Note, e.After = *r.note, max(e.After, r.deletions.tenant.StoredBefore)
		if base.TraceID != "" {
			e.Note = base.withReasonOf(*r.note)
		}
	}
	switch raw := whole.Wire(); {
	case len(raw) > MaxTraceBytes && r.note != nil:
		return Entry{}, tooLarge(len(raw))
	case len(raw) > MaxTraceBytes:
		e.Truncated = true
	case !bytes.Equal(raw, stored):
		packed := compress(raw)
		e.describe(whole)
		e.Bytes, e.RawBytes, e.Object = int64(len(packed)), int64(len(raw)), objectName(e.TraceID, r.epoch)
		if err := s.writeObject(ctx, prefix(t)+e.Object, packed); err != nil {
			return Entry{}, err
		}
	}
	if r.old != nil && e == *r.old {
		return e, nil
	}
	return e, s.commit(ctx, t, r, e)
}

// base returns the entry and the spans that a rewrite starts from. The entry is zero for a new trace. If its object is
// missing, base adds the spans of the trace's other objects to r.more.
func (s *Store) base(ctx context.Context, t tenant.ID, r *rewrite) (Entry, []byte, error) {
	if r.old == nil {
		return Entry{}, nil, nil
	}
	if hidden, err := r.deletions.hides(ctx, r.old); hidden {
		return Entry{}, nil, err
	}
	stored, err := s.readObject(ctx, t, r.old)
	if err != nil {
		lost, err := s.lost(ctx, t, r.old, err)
		if lost && errors.Is(err, backend.ErrNotFound) {
			var replaced []byte
			if replaced, err = s.readReplaced(ctx, t, r.old, err); err == nil {
				r.more = append(replaced, r.more...)
				return *r.old, nil, nil
			}
			lost = errors.Is(err, backend.ErrNotFound) || errors.Is(err, ErrDamaged)
		}
		if !lost || r.note == nil || len(r.more) == 0 { // a user repairs an entry by archiving the trace again
			return Entry{}, nil, err
		}
	}
	return *r.old, stored, nil
}

func (e *Entry) describe(t *trace.Trace) {
	s := storage.Summarize(t)
	short := func(name string) string { return shorten.Prefix(name, maxName) }
	e.TraceID, e.Service, e.Name = t.ID.String(), short(s.RootService), short(s.RootName)
	e.Start, e.Duration = int64(s.Start/uint64(time.Millisecond)), float64(s.End-s.Start)/float64(time.Second)
	e.Spans, e.Errors = s.Spans, s.Errors
}

func (s *Store) writeObject(ctx context.Context, key string, data []byte) error {
	w, err := s.store.Create(ctx, key)
	if err != nil {
		return err
	}
	defer w.Abort()
	if _, err := w.Write(data); err != nil {
		return err
	}
	return w.Commit()
}

// commit puts an entry into the index, and deletes the object that is no longer needed.
func (s *Store) commit(ctx context.Context, t tenant.ID, r *rewrite, e Entry) error {
	var before Entry
	if r.old != nil {
		before = *r.old
	}
	failpoint.Reach("archive-commit")
	err := s.change(ctx, t, func(x *index) error {
		var now Entry
		if found := x.entry(e.TraceID); found != nil {
			now = *found
		}
		switch {
		case now.Object == e.Object && e.Object != before.Object: // the response to an earlier write was lost
			return nil
		case x.Epoch != r.epoch || now != before:
			return errStale
		case t.IsLogs():
		case r.old == nil && len(x.Traces) >= s.cfg.MaxTraces:
			return s.errTooMany()
		case r.old == nil && x.bytes()+r.recordBytes+e.Bytes > int64(s.cfg.MaxBytes):
			return fmt.Errorf("%w: it holds %s at most: release a trace, or raise archive.max_bytes", ErrFull, s.cfg.MaxBytes)
		}
		x.put(e)
		return nil
	})
	failpoint.Reach("archive-committed")
	// What is not deleted here stays until the next sweep. After other errors the outcome is unknown, so that is both objects.
	switch {
	case e.Object == before.Object:
	case errors.Is(err, errStale), errors.Is(err, ErrFull):
		_ = s.store.Delete(ctx, prefix(t)+e.Object)
	case err == nil && before.Object != "":
		if pinned, unknown := s.isPinned(ctx, t); !pinned && unknown == nil {
			_ = s.store.Delete(ctx, prefix(t)+before.Object)
		}
	}
	return err
}

// sweep deletes the objects of other epochs that the index does not name. It lists them before it reads the
// index, so it sees no object of a later epoch. The objects of an archived trace stay if its own is missing, and
// during a backup. held reports the latter.
func (s *Store) sweep(ctx context.Context, t tenant.ID) (held bool, err error) {
	failpoint.Reach("archive-sweep")
	var names []string
	err = s.store.List(ctx, prefix(t), func(o backend.Object) error {
		names = append(names, strings.TrimPrefix(o.Key, prefix(t)))
		return nil
	})
	if err != nil {
		return false, err
	}
	x, err := s.readIndex(ctx, t, nil)
	if err != nil {
		return false, err
	}
	pinned, err := s.isPinned(ctx, t)
	if err != nil {
		return false, err
	}
	var keys []string
	for _, name := range names {
		traceID, _, _ := strings.Cut(name, "-")
		epoch, isTrace := epochOf(name)
		switch e := x.entry(traceID); {
		case !isTrace, x.tag != "" && epoch == x.Epoch:
		case e == nil:
			keys = append(keys, prefix(t)+name)
		case e.Object == name:
		case pinned:
			held = true
		default:
			_, err := s.store.Stat(ctx, prefix(t)+e.Object) // it may be newer than the listing
			if err == nil {
				keys = append(keys, prefix(t)+name)
			} else if !errors.Is(err, backend.ErrNotFound) {
				return false, err
			}
		}
	}
	if len(keys) == 0 {
		return held, nil
	}
	return held, s.store.Delete(ctx, keys...)
}
