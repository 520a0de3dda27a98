package deletion

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"

	"github.com/oklog/ulid/v2"
	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/document"
	"github.com/clewtrace/clew/storage/tenant"
)

// The folders under TENANT/deletions/.
const (
	recordsFolder = "records"
	dryRunsFolder = "dry-runs"
	// matchingFolder has an empty object for each record that may be in the state Matching, so that
	// queriers find their work without reading all records.
	matchingFolder = "matching"
	idsFolder      = "ids"
)

const recordVersion = 1

// recordRetry backs off exponentially, because all compactors write the record of a large tenant.
var recordRetry = document.Retry{Attempts: 10, MaxPause: func(attempt int) time.Duration {
	return 10 * time.Millisecond << min(attempt, 6)
}}

// ErrDamaged reports a corrupt object.
var ErrDamaged = errors.New("it is damaged")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func prefixOf(id tenant.ID, folder string) string { return string(id) + "/deletions/" + folder + "/" }

func keyOf(id tenant.ID, folder string, name ulid.ULID) string {
	return prefixOf(id, folder) + name.String()
}

func (r *Record) key() string {
	if r.DryRun {
		return keyOf(r.Tenant, dryRunsFolder, r.ID)
	}
	return keyOf(r.Tenant, recordsFolder, r.ID)
}

// envelope is the stored form of a record. The checksum covers the bytes of Record.
type envelope struct {
	Version int             `json:"version"`
	CRC     uint32          `json:"crc32c"`
	Record  json.RawMessage `json:"record"`
}

func (r *Record) encode() ([]byte, error) {
	b, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	return json.Marshal(envelope{recordVersion, crc32.Checksum(b, castagnoli), b})
}

func decodeRecord(b []byte) (*Record, error) {
	var e envelope
	r := new(Record)
	// The errors of package json are dropped, because they may quote the query.
	if json.Unmarshal(b, &e) != nil || crc32.Checksum(e.Record, castagnoli) != e.CRC {
		return nil, ErrDamaged
	}
	if e.Version > recordVersion {
		return nil, fmt.Errorf("a later release wrote it (version %d): upgrade this process", e.Version)
	}
	if json.Unmarshal(e.Record, r) != nil {
		return nil, ErrDamaged
	}
	return r, nil
}

// Create stores a new record in the state Matching.
func Create(ctx context.Context, store backend.Store, r *Record) error {
	r.State = Matching
	b, err := r.encode()
	if err == nil {
		err = store.Put(ctx, keyOf(r.Tenant, matchingFolder, r.ID), nil)
	}
	if err == nil {
		err = store.Put(ctx, r.key(), b)
	}
	if err != nil {
		return fmt.Errorf("store deletion %s: %w", r.ID, err)
	}
	return nil
}

// Get returns a record. The error is backend.ErrNotFound if there is none.
func Get(ctx context.Context, store backend.Store, id tenant.ID, deletion ulid.ULID) (*Record, error) {
	return withRecord(id, deletion, func(d document.Doc[*Record]) (document.Version[*Record], error) {
		return d.Read(ctx, store)
	})
}

func recordDoc(id tenant.ID, folder string, deletion ulid.ULID) document.Doc[*Record] {
	decode := func(b []byte) (*Record, error) {
		r, err := decodeRecord(b)
		if err == nil && (r.Tenant != id || r.ID != deletion) {
			err = fmt.Errorf("%w: it is the record of deletion %s of tenant %s", ErrDamaged, r.ID, r.Tenant)
		}
		if err != nil {
			return nil, fmt.Errorf("record of deletion %s: %w", deletion, err)
		}
		return r, nil
	}
	return document.Doc[*Record]{Key: keyOf(id, folder, deletion), Encode: (*Record).encode, Decode: decode, Retry: recordRetry}
}

// withRecord calls use for each place where a record can be, until it exists there.
func withRecord(id tenant.ID, deletion ulid.ULID, use func(document.Doc[*Record]) (document.Version[*Record], error)) (*Record, error) {
	for _, folder := range []string{recordsFolder, dryRunsFolder} {
		v, err := use(recordDoc(id, folder, deletion))
		if err != nil || v.Exists {
			return v.Value, err
		}
	}
	return nil, fmt.Errorf("record of deletion %s: %w", deletion, backend.ErrNotFound)
}

// Modified returns when the record was last written, by the store's clock.
func Modified(ctx context.Context, store backend.Store, r *Record) (time.Time, error) {
	o, err := store.Stat(ctx, r.key())
	return o.Modified, err
}

// Update changes a record atomically, and returns the result. change may be called several times, also with
// a record that already has its change. If it returns an error, Update stores nothing and returns that error.
func Update(ctx context.Context, store backend.Store, id tenant.ID, deletion ulid.ULID, change func(*Record) error) (*Record, error) {
	edit := func(r *Record) (*Record, bool, error) {
		if r == nil {
			return nil, false, nil
		}
		before, err := r.encode()
		if err != nil {
			return nil, false, err
		}
		if err := change(r); err != nil {
			return nil, false, err
		}
		after, err := r.encode()
		return r, !bytes.Equal(before, after), err
	}
	return withRecord(id, deletion, func(d document.Doc[*Record]) (document.Version[*Record], error) {
		return d.Update(ctx, store, edit)
	})
}

// namesIn returns the IDs that name the objects of a folder, oldest first.
func namesIn(ctx context.Context, store backend.Store, id tenant.ID, folder string) (names []ulid.ULID, err error) {
	prefix := prefixOf(id, folder)
	err = store.List(ctx, prefix, func(o backend.Object) error {
		if name, err := ulid.ParseStrict(strings.TrimPrefix(o.Key, prefix)); err == nil {
			names = append(names, name)
		}
		return nil
	})
	slices.SortFunc(names, ulid.ULID.Compare)
	return names, err
}

// List returns at most limit records, newest first, without dry runs. If before is not zero, it returns only
// records older than that one. more reports whether older records exist. A damaged record is returned with
// its ID, the state Failed and the error.
func List(ctx context.Context, store backend.Store, id tenant.ID, before ulid.ULID, limit int) (list []*Record, more bool, err error) {
	names, err := namesIn(ctx, store, id, recordsFolder)
	if err != nil {
		return nil, false, fmt.Errorf("list deletions: %w", err)
	}
	if !before.IsZero() {
		n, _ := slices.BinarySearchFunc(names, before, ulid.ULID.Compare)
		names = names[:n]
	}
	slices.Reverse(names)
	list = make([]*Record, min(limit, len(names)))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(8)
	for i := range list {
		g.Go(func() (err error) {
			if list[i], err = Get(ctx, store, id, names[i]); errors.Is(err, ErrDamaged) {
				list[i], err = &Record{ID: names[i], Tenant: id, State: Failed, Created: names[i].Timestamp().UTC(), Error: err.Error()}, nil
			}
			return err
		})
	}
	return list, len(names) > limit, g.Wait()
}

// Unmatched returns the IDs of the records that may be in the state Matching, oldest first. A record may not
// exist yet, or never, if Create was interrupted.
func Unmatched(ctx context.Context, store backend.Store, id tenant.ID) ([]ulid.ULID, error) {
	return namesIn(ctx, store, id, matchingFolder)
}

// UnmatchedSince returns when Create has added a record to the result of Unmatched, by the store's clock. The error is
// backend.ErrNotFound if it is not in that result.
func UnmatchedSince(ctx context.Context, store backend.Store, id tenant.ID, deletion ulid.ULID) (time.Time, error) {
	o, err := store.Stat(ctx, keyOf(id, matchingFolder, deletion))
	return o.Modified, err
}

// MarkMatched removes a record from the result of Unmatched.
func MarkMatched(ctx context.Context, store backend.Store, id tenant.ID, deletion ulid.ULID) error {
	return store.Delete(ctx, keyOf(id, matchingFolder, deletion))
}

// DeleteDryRuns deletes the oldest dry runs, as long as isOld is true of them.
func DeleteDryRuns(ctx context.Context, store backend.Store, id tenant.ID, isOld func(ulid.ULID) bool) error {
	names, err := namesIn(ctx, store, id, dryRunsFolder)
	for i := 0; i < len(names) && err == nil && isOld(names[i]); i++ {
		if err = DeleteIDs(ctx, store, id, names[i]); err == nil {
			err = store.Delete(ctx, keyOf(id, dryRunsFolder, names[i]))
		}
	}
	return err
}
