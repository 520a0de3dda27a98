package purge

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/klauspost/compress/s2"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/trace"
)

// eraseQuarantine deletes the quarantined portions that may hold the data. They cannot be decoded, so they
// can neither be matched against a query nor be rewritten.
func (r *round) eraseQuarantine(ctx context.Context) error {
	pg, clean := r.pg, r.leftovers.cleanQuarantine
	var keys, due []string
	err := pg.Store.List(ctx, string(r.pg.ID)+"/quarantine/", func(o backend.Object) error {
		if !clean[o.Key] {
			keys = append(keys, o.Key)
		}
		return nil
	})
	if err != nil || len(keys) == 0 {
		return err
	}
	s, err := pg.Manifests.Read(ctx, r.pg.ID, job.PurgeInterval)
	if err != nil {
		return err
	}
	for _, key := range keys {
		found, err := r.mayHoldData(ctx, s, key)
		if err != nil {
			return fmt.Errorf("quarantine: %w", err)
		}
		clean[key] = !found
		if found {
			due = append(due, key)
		}
	}
	if len(due) == 0 {
		return nil
	}
	if err := r.note(ctx, "Quarantined portions that may have held the data were deleted whole."); err != nil {
		return err
	}
	return pg.Store.Delete(ctx, due...)
}

// maxQuarantinedBytes limits the memory for searching a quarantined portion. A larger one is deleted unread.
const maxQuarantinedBytes = 64 << 20

// mayHoldData reports whether a quarantined portion may hold data of the round's deletions. Only a deletion
// by trace IDs can rule that out.
func (r *round) mayHoldData(ctx context.Context, s *manifest.State, key string) (bool, error) {
	if r.any(func(record *deletion.Record) bool { return record.Kind != deletion.ByIDs }) {
		return true, nil
	}
	defer r.pg.Decoding.Hold()()
	record, _, err := r.pg.Store.Read(ctx, key, "")
	if errors.Is(err, backend.ErrNotFound) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	p, err := portion.Parse(record)
	if err != nil {
		return true, nil
	}
	if n, err := s2.DecodedLen(p.Payload); err != nil || n > maxQuarantinedBytes {
		return true, nil
	}
	otlp, err := s2.Decode(nil, p.Payload)
	if err != nil {
		return true, nil
	}
	ids := traceIDsIn(otlp)
	for _, d := range r.deletions {
		if t := s.Tombstone(d.record.ID); t != nil {
			if found, err := deletion.Of(r.pg.Store, r.pg.Tombstones, r.pg.ID, t).Has(ctx, ids); err != nil || found != nil {
				return true, err
			}
		}
	}
	return false, nil
}

// traceIDsIn returns everything in malformed OTLP that looks like the first field of a span, which is its
// trace ID, with 16 or 8 bytes.
func traceIDsIn(otlp []byte) (ids []trace.ID) {
	for _, size := range []int{16, 8} {
		field := []byte{1<<3 | 2, byte(size)}
		for rest := otlp; ; {
			var found bool
			if _, rest, found = bytes.Cut(rest, field); !found || len(rest) < size {
				break
			}
			var id trace.ID
			copy(id[len(id)-size:], rest)
			ids = append(ids, id)
		}
	}
	return ids
}
