package roster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"
	"uuid"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/backend"
)

// Key is the object key of the roster.
const Key = "roster.json"

// CopyKey is the object key of a backup of the last written roster. If the roster disappears, it is
// restored from this backup. The version that a process has in memory may be older, and would bring back
// ingesters that have left since.
const CopyKey = "roster-copy.json"

// format is the version of the object.
const format = 1

// stored is the content of the object.
type stored struct {
	Format    int     `json:"format"`
	Version   uint64  `json:"version"`
	Ingesters []entry `json:"ingesters"`

	Gone   []identity `json:"gone,omitempty"`
	Absent []string   `json:"absent,omitempty"`
}

type identity struct {
	Name        string    `json:"name"`
	Incarnation uuid.UUID `json:"incarnation"`
}

// Roster reads and updates the stored roster. It is safe for concurrent use.
type Roster struct {
	store backend.Store // nil if the roster never changes
	log   *slog.Logger

	// busy is a semaphore that serializes reads and changes of the object.
	busy   chan struct{}
	mu     sync.Mutex // guards what follows
	list   *List
	tag    backend.Tag
	readAt time.Time // when the read of list started
	newest uint64    // highest version ever read; a recreated roster continues from it
}

// New returns the roster that is in a store.
func New(store backend.Store, log *slog.Logger) *Roster {
	return &Roster{store: store, log: log, list: &List{}, busy: make(chan struct{}, 1)}
}

// Alone returns an in-memory roster for a process that has the only ingester.
func Alone(id portion.Identity) *Roster {
	return &Roster{list: &List{Version: 1, Entries: []Entry{{Identity: id, State: Serving}}}}
}

// String names the store of the roster.
func (r *Roster) String() string { return fmt.Sprint(r.store) }

// Known returns the last version that was read. It does no I/O.
func (r *Roster) Known() *List {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.list
}

// Read returns a version of the roster that was current at most maxAge ago. A maxAge of 0 forces a read.
// If the read fails, Read returns the last known version together with the error.
func (r *Roster) Read(ctx context.Context, maxAge time.Duration) (*List, error) {
	if r.store == nil {
		return r.list, nil
	}
	since := time.Now().Add(-maxAge)
	if l := r.knownSince(since); l != nil {
		return l, nil
	}
	select {
	case r.busy <- struct{}{}:
		defer func() { <-r.busy }()
	case <-ctx.Done():
		return r.Known(), fmt.Errorf("read the roster of ingesters: %w", context.Cause(ctx))
	}
	if l := r.knownSince(since); l != nil { // another goroutine has read it meanwhile
		return l, nil
	}
	err := r.refresh(ctx)
	return r.Known(), err
}

func (r *Roster) knownSince(t time.Time) *List {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.readAt.IsZero() || r.readAt.Before(t) {
		return nil
	}
	return r.list
}

// refresh reads the object if it has changed. The caller holds busy.
func (r *Roster) refresh(ctx context.Context) error {
	began := time.Now()
	r.mu.Lock()
	tag := r.tag
	r.mu.Unlock()
	raw, tag, err := r.store.Read(ctx, Key, tag)
	switch {
	case errors.Is(err, backend.ErrNotModified):
		r.mu.Lock()
		r.readAt = began
		r.mu.Unlock()
		return nil
	case errors.Is(err, backend.ErrNotFound):
		if r.Known().Version > 0 {
			return fmt.Errorf("read the roster of ingesters: %w: the ingesters recreate it within seconds", ErrGone)
		}
		r.set(&List{}, "", began)
		return nil
	case err != nil:
		return fmt.Errorf("read the roster of ingesters: %w", err)
	}
	l, err := parse(raw)
	if err != nil {
		return fmt.Errorf("%s in %s: %w", Key, r.store, err)
	}
	r.set(l, tag, began)
	return nil
}

func (r *Roster) set(l *List, tag backend.Tag, read time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list, r.tag, r.readAt, r.newest = l, tag, read, max(r.newest, l.Version)
}

// ErrGone reports that the roster object existed and has disappeared.
var ErrGone = errors.New(Key + " is gone")

// errDamaged reports a checksum mismatch. A corrupt roster that lacks an ingester would silently exclude
// that ingester's spans from query results.
var errDamaged = errors.New("it is damaged")

func parse(raw []byte) (*List, error) {
	var s stored
	err := json.Unmarshal(raw, &s)
	if err == nil && s.Format <= format && !backend.Sealed(raw) && !backend.KnowsAllFields(new(stored), raw) {
		err = errDamaged
	}
	if err != nil {
		return nil, fmt.Errorf("%w: delete it, and the ingesters recreate it within seconds", err)
	}
	if s.Format > format {
		return nil, fmt.Errorf("format %d, and this version knows %d: use a newer clew", s.Format, format)
	}
	l := &List{Version: s.Version, Absent: s.Absent}
	for _, e := range s.Ingesters {
		l.Entries = append(l.Entries, Entry{portion.Identity{Name: e.Name, Incarnation: e.Incarnation}, e.Zone, e.State, e.Since, e.LostAt, e.Clear, e.Reads, e.Position, e.Forgotten})
	}
	for _, id := range s.Gone {
		l.Gone = append(l.Gone, portion.Identity(id))
	}
	return l, nil
}

func encode(l *List) []byte {
	s := stored{Format: format, Version: l.Version, Ingesters: []entry{}, Absent: l.Absent}
	for _, e := range l.Entries {
		s.Ingesters = append(s.Ingesters, entry{e.Name, e.Incarnation, e.Zone, e.State, e.Since, e.LostAt, e.Clear, e.Reads, e.Position, e.Forgotten})
	}
	for _, id := range l.Gone {
		s.Gone = append(s.Gone, identity(id))
	}
	raw, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		panic(err) // it contains only strings and numbers
	}
	return backend.Seal(raw)
}
