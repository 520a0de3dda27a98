// Package archive keeps copies of single traces outside the blocks, where retention does not reach them.
//
// A tenant's archive is an index, which is replaced with conditional writes, and one immutable object for
// each trace. Frontends add and release traces, and merge the copies into lookups by ID. The compactor adds
// late spans before retention removes their blocks, and purges deleted data. storage/FORMAT.md specifies
// the objects.
package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// MaxTraceBytes is the largest trace that can be archived, as uncompressed OTLP.
const MaxTraceBytes = 60 << 20

// Config limits the archive of each tenant.
type Config struct {
	// MaxTraces is how many traces each tenant can have in its archive. 0 refuses new traces, and keeps
	// those that are archived already.
	MaxTraces int `yaml:"max_traces" min:"0" max:"10000"`
	// MaxBytes limits the compressed size of each tenant's archive. Late spans of archived traces are kept
	// even above it. Their log records count toward it.
	MaxBytes setting.Bytes `yaml:"max_bytes" min:"1"`
}

// DefaultConfig allows 1,000 traces and 1 GiB.
func DefaultConfig() Config { return Config{MaxTraces: 1000, MaxBytes: 1 << 30} }

var (
	// ErrNoTrace reports that a trace to archive does not exist.
	ErrNoTrace = errors.New("trace not found")
	// ErrFull reports that a limit of Config is reached.
	ErrFull = errors.New("the archive is full")
	// ErrTooLarge reports a trace above MaxTraceBytes.
	ErrTooLarge = errors.New("the trace is too large for the archive")
	// ErrDamaged reports an object that cannot be decoded.
	ErrDamaged = errors.New("the object is corrupt")
	// ErrBusy reports that other changes of the archive kept interfering.
	ErrBusy = errors.New("too many concurrent changes to the archive: try again")
)

// Note says who archived a trace, and why.
type Note struct {
	By     string `json:"by,omitempty"`
	Reason string `json:"reason,omitempty"`
	// At is the time of archiving, in Unix milliseconds.
	At int64 `json:"at"`
	// ReasonBy is who has changed the reason, if that was not By.
	ReasonBy string `json:"reasonBy,omitempty"`
}

// withReasonOf returns n with the reason of a later note. It still says who archived the trace, and when.
func (n Note) withReasonOf(later Note) Note {
	if later.Reason == n.Reason {
		return n
	}
	n.Reason, n.ReasonBy = later.Reason, later.By
	if n.ReasonBy == n.By {
		n.ReasonBy = ""
	}
	return n
}

// Entry describes an archived trace.
//
// Its JSON encoding is the stored format.
type Entry struct {
	TraceID string `json:"traceId"` // 32 hexadecimal digits
	Note
	// Service and Name are those of the root span, or empty if the trace has none.
	Service string `json:"service,omitempty"`
	Name    string `json:"name,omitempty"`
	// Start is in Unix milliseconds, and Duration in seconds.
	Start    int64   `json:"start"`
	Duration float64 `json:"duration"`
	Spans    int     `json:"spans"`
	Errors   int     `json:"errors,omitempty"`
	// Bytes is the size of the object, and RawBytes its size after decompression.
	Bytes    int64 `json:"bytes"`
	RawBytes int64 `json:"rawBytes"`
	// Truncated is set if late spans were left out because the trace became too large.
	Truncated bool `json:"truncated,omitempty"`

	// Object is the name of the trace's object.
	Object string `json:"object,omitempty" api:"-"`
	// After is the StoredBefore of the newest deletion of the tenant that preceded the archiving. A later
	// one deletes the entry, whatever the clocks say.
	After int64 `json:"after,omitempty" api:"-"`
}

// Store holds the archives of all tenants. It is safe for concurrent use.
type Store struct {
	store    backend.Store
	cfg      Config
	manifest ManifestFunc
	runs     *cache.Cache // what was read of the ID sets of tombstones
	purged   purgeProgress

	// writeMu keeps the changes of this process from conflicting with each other.
	writeMu   sync.Mutex
	indexes   indexCache
	refreshes refreshes
}

// New returns the archives in a store.
func New(store backend.Store, cfg Config, manifest ManifestFunc) *Store {
	return &Store{store: store, cfg: cfg, manifest: manifest, runs: cache.New(int64(memory.Fit(4<<20)), nil)}
}

// Config returns the limits.
func (s *Store) Config() Config { return s.cfg }

// List returns the archived traces that are not deleted, the most recently archived first.
func (s *Store) List(ctx context.Context, t tenant.ID) ([]Entry, error) {
	x, err := s.cachedIndex(ctx, t, 0)
	if err != nil || len(x.Traces) == 0 {
		return nil, err
	}
	d, err := s.deletions(ctx, t)
	if err != nil {
		return nil, err
	}
	out, _, err := d.split(ctx, x.Traces)
	slices.SortStableFunc(out, func(a, b Entry) int { return cmp.Compare(b.At, a.At) })
	return out, err
}

// Has reports which of some traces have an entry, as of a few seconds ago. A deleted trace has one until it
// is purged. Unless patient is set, it waits only briefly for the store. After an error, the result is from
// the last index that could be read, if any.
func (s *Store) Has(ctx context.Context, t tenant.ID, ids []trace.ID, patient bool) ([]bool, error) {
	x, err := s.indexWithoutHanging(ctx, t, patient)
	has := make([]bool, len(ids))
	for i := 0; x != nil && len(x.Traces) > 0 && i < len(ids); i++ {
		has[i] = x.entry(ids[i].String()) != nil
	}
	return has, err
}

// Entry returns the entry of a trace, or nil if the trace is not archived or is deleted.
func (s *Store) Entry(ctx context.Context, t tenant.ID, id trace.ID) (*Entry, error) {
	e, err := s.listedEntry(ctx, t, id, 0)
	if e == nil {
		return nil, err
	}
	if d, err := s.unlessDeleted(ctx, t, e); d == nil {
		return nil, err
	}
	return new(*e), nil
}

// listedEntry returns the entry of a trace, which may be deleted, or nil.
func (s *Store) listedEntry(ctx context.Context, t tenant.ID, id trace.ID, maxAge time.Duration) (*Entry, error) {
	x, err := s.cachedIndex(ctx, t, maxAge)
	if err != nil {
		return nil, err
	}
	return x.entry(id.String()), nil
}

// unlessDeleted returns the tenant's deletions, or nil if they hide an entry.
func (s *Store) unlessDeleted(ctx context.Context, t tenant.ID, e *Entry) (*deletions, error) {
	d, err := s.deletions(ctx, t)
	if err != nil {
		return nil, err
	}
	if hidden, err := d.hides(ctx, e); hidden {
		return nil, err
	}
	return d, nil
}

// Read returns an archived trace as OTLP TracesData, which may repeat spans, and the redactions that it has applied. It
// returns nil if the trace is not archived or is deleted. The bytes are charged to the memory account of ctx.
func (s *Store) Read(ctx context.Context, t tenant.ID, id trace.ID) ([]byte, redaction.List, error) {
	for maxAge, missing := cacheAge, ""; ; maxAge = 0 {
		e, err := s.listedEntry(ctx, t, id, maxAge)
		if e == nil {
			return nil, nil, err
		}
		var d *deletions
		var check errgroup.Group // both wait for the store
		check.Go(func() (err error) {
			d, err = s.unlessDeleted(ctx, t, e)
			return err
		})
		data, err := s.readObject(ctx, t, e)
		if failed := check.Wait(); d == nil {
			return nil, nil, failed
		}
		if errors.Is(err, backend.ErrNotFound) {
			if e.Object != missing { // the object may have been replaced
				missing = e.Object
				continue
			}
			data, err = s.readReplaced(ctx, t, e, err)
		}
		if err == nil {
			data, err = d.redactions.Strip(ctx, data)
		}
		return data, d.redactions, err
	}
}

// Add archives a trace. fetch returns its spans outside the archive, or nil, and may be called several
// times. If the trace is archived already, Add adds the new spans, and takes only the reason from the
// note, if it has one.
func (s *Store) Add(ctx context.Context, t tenant.ID, id trace.ID, note Note, fetch func(context.Context) (*trace.Trace, error)) (Entry, error) {
	return s.AddLeaving(ctx, t, id, note, 0, fetch)
}

// AddLeaving is Add that refuses a new trace unless it leaves some bytes free, for the log records that follow it.
func (s *Store) AddLeaving(ctx context.Context, t tenant.ID, id trace.ID, note Note, free int64, fetch func(context.Context) (*trace.Trace, error)) (out Entry, err error) {
	err = retry(ctx, func() error {
		x, err := s.readIndex(ctx, t, nil)
		if err != nil {
			return err
		}
		d, err := s.deletions(ctx, t)
		if err != nil {
			return err
		}
		if hidden, err := s.hidesLookup(ctx, t, d, id); err != nil || hidden {
			return cmp.Or(err, ErrNoTrace)
		}
		whole, err := fetch(ctx)
		if err != nil {
			return err
		}
		r := rewrite{id: id, epoch: x.Epoch, old: x.entry(id.String()), deletions: d, note: &note}
		switch {
		case whole == nil && r.old == nil:
			return ErrNoTrace
		case r.old == nil && !t.IsLogs() && len(x.Traces) >= s.cfg.MaxTraces:
			return s.errTooMany()
		case whole != nil && whole.WireSize() > MaxTraceBytes:
			return tooLarge(whole.WireSize())
		case x.tag == "": // Purge skips a tenant without an index, so the index must exist before fetch is called
			if err := s.change(ctx, t, func(*index) error { return nil }); err != nil {
				return err
			}
			return errStale
		case whole != nil:
			r.more = whole.Wire()
		}
		if r.old == nil && !t.IsLogs() {
			records, err := s.readIndex(ctx, t.Logs(), nil)
			if err != nil {
				return err
			}
			r.recordBytes = records.bytes() + free
		}
		out, err = s.rewrite(ctx, t, &r)
		return err
	})
	return out, err
}

func (s *Store) errTooMany() error {
	if s.cfg.MaxTraces == 0 {
		return fmt.Errorf("%w: archiving is disabled, because archive.max_traces is 0", ErrFull)
	}
	return fmt.Errorf("%w: it holds %d traces at most: release one, or raise archive.max_traces", ErrFull, s.cfg.MaxTraces)
}

func tooLarge(bytes int) error {
	return fmt.Errorf("%w: it has %d bytes, and the limit is %s: download it instead", ErrTooLarge, bytes, setting.Bytes(MaxTraceBytes))
}

// Release removes a trace and its log records from the archive, and reports whether it was there. Its spans in blocks stay
// until their retention ends.
func (s *Store) Release(ctx context.Context, t tenant.ID, id trace.ID) (found bool, err error) {
	e, err := s.Entry(ctx, t, id)
	if e == nil {
		return false, err
	}
	if err := s.remove(ctx, t, []Entry{*e}); err != nil {
		return true, err
	}
	_, err = s.sweep(ctx, t)
	return true, errors.Join(err, s.ReleaseRecords(ctx, t))
}

// remove drops entries and starts a new epoch, so that sweep can delete their objects.
func (s *Store) remove(ctx context.Context, t tenant.ID, entries []Entry) error {
	gone := map[string]bool{}
	for i := range entries {
		gone[entries[i].TraceID] = true
	}
	return s.change(ctx, t, func(x *index) error {
		x.Epoch++
		x.Traces = slices.DeleteFunc(x.Traces, func(e Entry) bool { return gone[e.TraceID] })
		return nil
	})
}
