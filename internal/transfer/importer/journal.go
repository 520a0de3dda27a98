package importer

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	journalFormat = 1
	// entriesPerRecord keeps a record at about 2 MB.
	entriesPerRecord = 10_000
	// maxRecords is the number of records above which a run merges them.
	maxRecords = 32
)

// journal records which units and parts are imported. It is a folder of immutable records, so imports can run
// side by side. A lost or damaged record only makes a later run read its units again.
type journal struct {
	store  backend.Store
	prefix string

	// What the folder had at the start.
	keys    []string
	done    map[string]progress // by hashKey
	pending []ulid.ULID

	unwritten []entry
}

// progress is what has been imported of a unit or a part.
type progress struct {
	ranges ranges // the start times that need not be read again
	spans  int64
	newest uint64 // when this time is past retention, the entry is dropped
}

// record is an object of the journal. storage/FORMAT.md describes it.
type record struct {
	Format  int         `json:"format"`
	Done    []entry     `json:"done,omitempty"`
	Pending []ulid.ULID `json:"pending,omitempty"`
}

type entry struct {
	Key    string `json:"key"`
	From   uint64 `json:"from"`
	To     uint64 `json:"to"`
	Spans  int64  `json:"spans"`
	Newest uint64 `json:"newest"`
}

// hashKey keeps the names of files and services out of the store.
func hashKey(key string) string {
	sum := sha256.Sum256([]byte(key))
	return hex.EncodeToString(sum[:16])
}

func readJournal(ctx context.Context, store backend.Store, id tenant.ID, retainedFrom uint64) (*journal, error) {
	j := &journal{store: store, prefix: string(id) + "/state/imports/", done: map[string]progress{}}
	err := store.List(ctx, j.prefix, func(o backend.Object) error {
		raw, _, err := store.Read(ctx, o.Key, "")
		if errors.Is(err, backend.ErrNotFound) {
			return nil
		} else if err != nil {
			return err
		}
		var r record
		if !backend.Sealed(raw) || json.Unmarshal(raw, &r) != nil {
			r = record{}
		} else if r.Format > journalFormat {
			return nil
		}
		j.keys, j.pending = append(j.keys, o.Key), append(j.pending, r.Pending...)
		for _, e := range r.Done {
			if p := j.done[e.Key]; e.Newest >= retainedFrom {
				j.done[e.Key] = progress{union(append(p.ranges, Range{e.From, e.To})...), max(p.spans, e.Spans), max(p.newest, e.Newest)}
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read the progress of earlier imports: %w", err)
	}
	return j, nil
}

// add notes progress for the next flush.
func (j *journal) add(key string, p progress) { j.addHashed(hashKey(key), p) }

func (j *journal) addHashed(key string, p progress) {
	for _, r := range p.ranges {
		j.unwritten = append(j.unwritten, entry{key, r.From, r.To, p.spans, p.newest})
	}
}

func (j *journal) flush(ctx context.Context) error {
	for entries := range slices.Chunk(j.unwritten, entriesPerRecord) {
		if _, err := j.write(ctx, &record{Done: entries}); err != nil {
			return err
		}
	}
	j.unwritten = nil
	return nil
}

func (j *journal) write(ctx context.Context, r *record) (key string, err error) {
	r.Format, key = journalFormat, j.prefix+ulid.Make().String()
	raw, err := json.Marshal(r)
	if err == nil {
		err = j.store.Put(ctx, key, backend.Seal(raw))
	}
	if err != nil {
		return "", fmt.Errorf("record the progress of the import: %w", err)
	}
	return key, nil
}

// compact replaces the records of earlier runs with fewer ones, which name no pending blocks.
func (j *journal) compact(ctx context.Context) error {
	if len(j.keys) <= maxRecords && len(j.pending) == 0 {
		return nil
	}
	for key, p := range j.done {
		j.addHashed(key, p)
	}
	if err := j.flush(ctx); err != nil {
		return err
	}
	return j.store.Delete(ctx, j.keys...)
}
