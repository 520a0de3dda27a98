package roster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/storage/backend"
)

// Key is the object that has the roster.
const Key = "roster.json"

// CopyKey is the object that has the roster as it was written last. If the other one vanishes, it
// is made anew from this: what the processes know may be older, and would bring those back that
// have left since.
const CopyKey = "roster-copy.json"

// format is the version of the object.
const format = 1

// stored is the content of the object.
type stored struct {
	Format    int     `json:"format"`
	Version   uint64  `json:"version"`
	Ingesters []entry `json:"ingesters"`
	// Gone is lost when an ingester changes the roster that does not know it. Then answers
	// may name those that have left for some minutes more.
	Gone []identity `json:"gone,omitempty"`
}

type identity struct {
	Name        string    `json:"name"`
	Incarnation uuid.UUID `json:"incarnation"`
}

// Roster reads and changes the list. It is safe for concurrent use.
type Roster struct {
	store backend.Store // nil: the list never changes
	log   *slog.Logger

	// Who puts something into reading reads, or changes, until he takes it out.
	busy   chan struct{}
	mu     sync.Mutex // guards what follows
	list   *List
	tag    backend.Tag
	readAt time.Time // before the read of list began
	newest uint64    // version that was ever read: one that was written anew goes on from there
}

// New returns the roster that is in a store.
func New(store backend.Store, log *slog.Logger) *Roster {
	return &Roster{store: store, log: log, list: &List{}, busy: make(chan struct{}, 1)}
}

// Alone is the roster of a process that has the only ingester. It is in no store.
func Alone(id portion.Identity) *Roster {
	return &Roster{list: &List{Version: 1, Entries: []Entry{{Identity: id, State: Serving}}}}
}

// String names the store of the roster.
func (r *Roster) String() string { return fmt.Sprint(r.store) }

// Known returns the last list that was read, and reads nothing.
func (r *Roster) Known() *List {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.list
}

// Read returns a list that was the roster at some time since maxAge ago; 0 reads it
// now. If it cannot be read, the last known list comes with the error.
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
	if l := r.knownSince(since); l != nil { // another one has read it meanwhile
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

// refresh reads the object, if it is not the one that is known. The caller holds
// reading.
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
			return fmt.Errorf("read the roster of ingesters: %w: the ingesters write it anew within seconds", ErrGone)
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

// ErrGone says that the object was there, and is no more.
var ErrGone = errors.New(Key + " is gone")

// errDamaged is what a flipped bit comes to: a roster without an ingester would have its
// spans left out of answers, and nobody told.
var errDamaged = errors.New("it is damaged")

func parse(raw []byte) (*List, error) {
	var s stored
	err := json.Unmarshal(raw, &s)
	if err == nil && s.Format <= format && !backend.Sealed(raw) && !backend.KnowsAllFields(new(stored), raw) {
		err = errDamaged
	}
	if err != nil {
		return nil, fmt.Errorf("%w: delete it, and the ingesters write it anew within seconds", err)
	}
	if s.Format > format {
		return nil, fmt.Errorf("format %d, and this version knows %d: use a newer clew", s.Format, format)
	}
	l := &List{Version: s.Version}
	for _, e := range s.Ingesters {
		l.Entries = append(l.Entries, Entry{portion.Identity{Name: e.Name, Incarnation: e.Incarnation}, e.Zone, e.State, e.Since, e.LostAt, e.Clear, e.Reads, e.Position})
	}
	for _, id := range s.Gone {
		l.Gone = append(l.Gone, portion.Identity(id))
	}
	return l, nil
}

func encode(l *List) []byte {
	s := stored{Format: format, Version: l.Version, Ingesters: []entry{}}
	for _, e := range l.Entries {
		s.Ingesters = append(s.Ingesters, entry{e.Name, e.Incarnation, e.Zone, e.State, e.Since, e.LostAt, e.Clear, e.Reads, e.Position})
	}
	for _, id := range l.Gone {
		s.Gone = append(s.Gone, identity(id))
	}
	raw, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		panic(err) // it has text and numbers alone
	}
	return backend.Seal(raw)
}
