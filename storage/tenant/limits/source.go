package limits

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/internal/configfile"
	"github.com/clewtrace/clew/internal/reload"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/prices"
)

// Options are the dependencies of a Source.
type Options struct {
	// Store holds the overrides that were set through the API. It may be nil.
	Store backend.Store
	// CopyFile keeps those of the store's overrides that hide attributes, for a start while the store is down.
	// It may be empty.
	CopyFile string
	// Ratios says what the Source does with the histories of sampling ratios. It has no effect without Store.
	Ratios RatioRole
	// AllPeersNotify reports whether every other process that can change limits notifies this one through
	// Changed. While it returns false, the Source polls the store for each active tenant. Nil means that
	// there are no other processes. It may be called at any time.
	AllPeersNotify func() bool
	// Notify tells the other processes that the limits of a tenant were changed; it may be
	// nil, and does not block.
	Notify     func(tenant.ID)
	Logger     *slog.Logger          // may be nil
	Registerer prometheus.Registerer // may be nil
}

// Source knows the limits of every tenant. It is safe for concurrent use. A nil Source
// limits nothing.
type Source struct {
	cfg  Config
	opts Options
	m    *metrics

	tenants   any         // see entriesOf
	storeDown atomic.Bool // the last request to the store failed
	polling   bool        // notifications are incomplete, so Run polls for all active tenants

	prices reload.Value[prices.List]
	file   reload.Value[overridesFile]

	mu         sync.Mutex        // held while limits change
	lastErrors map[string]string // the last logged error, by file or object key
	// configuredAt is when the configuration or the file was last taken. An idle tenant's ratios have changed then.
	configuredAt time.Time
	// histories has those that are not empty, so that an idle tenant can return while the store is slow.
	histories map[tenant.ID]*ratioHistory
	// defaults are shared by the tenants without overrides and ratios, of which there may be many thousands.
	defaults *Limits

	hiding hiding
}

// entriesOf returns the map from tenant.ID to *entry, for recently used tenants. Source does not name its type,
// because every package that uses a Source would compile the generic map inside sync.Map again.
func entriesOf(s *Source) *sync.Map { return s.tenants.(*sync.Map) }

// overridesFile is the content of limits.file.
type overridesFile struct {
	tenants map[tenant.ID][]layer
	listed  []tenant.ID // the tenants that the file names
	doubts  []error     // about the values that were replaced by safe ones

	aliasWarnings []string
}

// of returns the layers of a tenant, followed by further ones.
func (f *overridesFile) of(id tenant.ID, further ...layer) []layer {
	return slices.Concat(f.tenants[allTenants], f.tenants[id], further)
}

// entry is a tenant that is in use.
type entry struct {
	id         tenant.ID
	limits     atomic.Pointer[Limits]
	used       atomic.Bool // since the last round of Run
	lastUsed   time.Time   // as Run has seen it
	lastPolled time.Time   // when Run last asked the store

	changes       atomic.Uint64 // counts notifications of changes in the store
	loadedChanges atomic.Uint64 // changes when the store was last asked
	failed        atomic.Bool   // to read the store
	loading       chan struct{} // a lock, held while reading the store

	// Source.mu guards the rest.
	storedLayer
	ratios ratioState
}

// storedLayer is what the store has for a tenant.
type storedLayer struct {
	tag    backend.Tag
	stored layer
}

// New returns a Source, or an error if the overrides file is invalid. Run reloads the file and the stored
// overrides.
func New(cfg Config, o Options) (*Source, error) {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if bad := append(setting.CheckAll(&cfg), cfg.Check()...); len(bad) > 0 {
		return nil, fmt.Errorf("limits.%w", bad[0])
	}
	s := &Source{cfg: cfg, opts: o, m: newMetrics(o.Registerer), tenants: new(sync.Map), lastErrors: map[string]string{}, configuredAt: time.Now(),
		histories: map[tenant.ID]*ratioHistory{}}
	s.hiding.file = o.CopyFile
	if err := s.hiding.read(); err != nil {
		return nil, err
	}
	if err := cfg.Metrics.checkGroups(); err != nil {
		o.Logger.Warn(missingGroup, "err", err)
	}
	s.file.Store(&overridesFile{})
	if _, err := s.readFile(); err != nil {
		return nil, err
	}
	if _, err := s.readPrices(); err != nil {
		return nil, err
	}
	return s, nil
}

const missingGroup = "a pattern names a group that it lacks, which is taken as text"

var none = &Limits{Ingest: Ingest{RateStrategy: "local"}}

// Derived returns the Limits.Derived of a tenant.
func (s *Source) Derived(id tenant.ID) *derived.Rules { return s.Of(id).Derived() }

// Of returns a tenant's limits. For a multi-tenant ID it returns the strictest value of each limit. If the
// limits may have changed since the tenant was last active, it waits up to one second for the store.
func (s *Source) Of(id tenant.ID) *Limits { return s.of(id, true) }

// Known is Of with the cached limits. It does not wait for the store.
func (s *Source) Known(id tenant.ID) *Limits { return s.of(id, false) }

func (s *Source) of(id tenant.ID, refresh bool) *Limits {
	if s == nil {
		return none
	}
	if id.Many() {
		all := id.Each()
		l := *s.of(all[0], refresh)
		for _, one := range all[1:] {
			l.strictest(s.of(one, refresh))
		}
		return &l
	}
	if id.IsLogs() {
		return s.of(id.Owner(), refresh).companion
	}
	e := s.entry(id)
	if refresh {
		s.refreshIfStale(e)
	}
	return e.limits.Load()
}

// InUse yields the tenants whose limits were used in the last minutes, and does not count as a use.
func (s *Source) InUse() iter.Seq2[tenant.ID, *Limits] {
	return func(yield func(tenant.ID, *Limits) bool) {
		entriesOf(s).Range(func(_, v any) bool {
			e := v.(*entry)
			return yield(e.id, e.limits.Load())
		})
	}
}

func (s *Source) entry(id tenant.ID) *entry {
	v, ok := entriesOf(s).Load(id)
	if !ok {
		return s.addEntry(id)
	}
	e := v.(*entry)
	if !e.used.Load() {
		e.used.Store(true)
	}
	return e
}

// addEntry begins to keep the limits of a tenant.
func (s *Source) addEntry(id tenant.ID) *entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := &entry{id: id, lastUsed: time.Now(), loading: make(chan struct{}, 1)}
	e.storedLayer = s.hiding.of(id)
	e.ratios.history = s.histories[id]
	e.changes.Add(1)
	e.used.Store(true)
	s.compute(e, s.configuredAt)
	if old, loaded := entriesOf(s).LoadOrStore(id, e); loaded {
		return old.(*entry)
	}
	return e
}

// compute puts the limits of a tenant together, from settings that have applied since some time. The caller holds mu.
func (s *Source) compute(e *entry, since time.Time) {
	layers := s.file.Load().of(e.id, e.stored)
	l, err := s.merged(layers...)
	if err != nil { // each document was validated on its own when it was loaded
		s.opts.Logger.Error("a tenant's overrides are invalid in combination; the previous limits stay in effect", "tenant", e.id, "err", err)
		if e.limits.Load() != nil {
			return
		}
		l, _ = s.merged(s.file.Load().of(e.id)...)
	}
	if len(l.misread) > 0 {
		s.opts.Logger.Warn("a tenant's stored lists of attributes cannot be used as they are written",
			"tenant", e.id, "err", errors.Join(l.misread...))
	}
	s.noteRatios(e, l.derived.Config().SamplingRatios, since)
	if l.weighBy(e.ratios.history); e.ratios.history == nil && len(e.ratios.configured) > 0 && s.opts.Store != nil {
		l.derived = l.derived.WithoutHistory()
	}
	hasRatios := len(e.ratios.configured) > 0 || e.ratios.history != nil && !e.ratios.history.isEmpty()
	if !hasRatios && !slices.ContainsFunc(layers, func(d layer) bool { return d.root != nil }) {
		s.defaults = cmp.Or(s.defaults, l)
		l = s.defaults
	}
	e.limits.Store(l)
}

// merged returns the default limits with the documents applied in order.
func (s *Source) merged(documents ...layer) (*Limits, error) {
	l := &Limits{Ingest: s.cfg.Ingest, Query: s.cfg.Query, Metrics: s.cfg.Metrics, Links: s.cfg.Links, Findings: s.cfg.Findings, Logs: s.cfg.Logs}
	l.addLists(&Ingest{})
	for _, d := range documents {
		if err := apply(l, d); err != nil {
			return nil, err
		}
		if d.origin == fromStore && s.cfg.HashKey == "" {
			l.dropHashed()
		}
	}
	rules, bad := newRules(&l.Ingest, l.allowlists, s.cfg.HashKey)
	if bad != nil {
		return nil, bad
	}
	if l.derived, bad = l.Metrics.compile(); bad != nil {
		return nil, bad
	}
	if l.usage, bad = parseUsageDimensions(l.Ingest.UsageDimensions); bad != nil {
		return nil, bad
	}
	if bad := l.Links.check(); bad != nil {
		return nil, bad
	}
	if bad := l.Findings.check(); bad != nil {
		return nil, bad
	}
	if bad := l.Logs.check(); bad != nil {
		return nil, bad
	}
	l.rules = rules
	l.companion = l.forCompanion()
	return l, nil
}

// readFile applies the overrides file if it has changed and is entirely valid.
func (s *Source) readFile() (changed bool, err error) {
	if s.cfg.File == "" {
		return false, nil
	}
	text, err := os.ReadFile(s.cfg.File)
	if err != nil {
		return false, fmt.Errorf("limits.file: %w", err)
	}
	aliases := s.cfg.aliases.Of(tenant.Single)
	parse := func() (*overridesFile, error) { return s.parseOverridesFile(text, aliases) }
	changed, err = s.file.Update(parse, text, fmt.Append(nil, aliases))
	if err != nil {
		return false, configfile.In("limits.file: "+s.cfg.File, err)
	}
	if !changed {
		return false, nil
	}
	file := s.file.Load()
	if len(file.doubts) > 0 {
		s.opts.Logger.Warn("some limits are likely mistakes, and are not used as they are written", "err", errors.Join(file.doubts...))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.configuredAt = time.Now()
	entriesOf(s).Range(func(_, e any) bool { s.compute(e.(*entry), s.configuredAt); return true })
	s.opts.Logger.Info("limits read", "file", s.cfg.File, "tenants", len(file.listed))
	return true, nil
}

func (s *Source) parseOverridesFile(text []byte, aliases []tenant.ID) (*overridesFile, error) {
	if len(s.file.Load().tenants) > 0 && len(bytes.TrimSpace(text)) == 0 { // as while it is being written
		return nil, errors.New("the file is empty: to remove the overrides of all tenants, write {}")
	}
	tenants, err := parseFile(text)
	if err != nil {
		return nil, err
	}
	file := &overridesFile{tenants: tenants, listed: slices.Sorted(maps.Keys(tenants))}
	file.listed = slices.DeleteFunc(file.listed, func(id tenant.ID) bool { return id == allTenants })
	for _, id := range slices.Concat([]tenant.ID{allTenants}, file.listed) {
		l, err := s.merged(tenants[id]...)
		if err != nil {
			return nil, configfile.In("tenant "+string(id), err)
		}
		if err := l.Metrics.checkGroups(); err != nil && !slices.Equal(l.Metrics.OperationPatterns, s.cfg.Metrics.OperationPatterns) {
			s.opts.Logger.Warn(missingGroup, "tenant", id, "err", err)
		}
		for _, doubt := range l.doubts {
			file.doubts = append(file.doubts, fmt.Errorf("limits.file: %s: tenant %s: %w", s.cfg.File, id, doubt))
		}
	}
	for _, alias := range aliases {
		s.joinAlias(file, alias)
	}
	return file, nil
}

// Doubts describes the values in the overrides file that were replaced by safe ones: see setting.Field.Doubt.
func (s *Source) Doubts() []error {
	if s == nil {
		return nil
	}
	return s.file.Load().doubts
}

// report counts and logs the result of reading a file or an object. It reports a repeated error only once.
func (s *Source) report(from, name string, changed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err != nil && s.lastErrors[name] != err.Error():
		s.lastErrors[name] = err.Error()
		s.m.reloads.WithLabelValues(from, "error").Inc()
		s.opts.Logger.Error("cannot reload limits; the previous limits stay in effect", "from", name, "err", err)
	case err == nil:
		delete(s.lastErrors, name)
		if changed {
			s.m.reloads.WithLabelValues(from, "ok").Inc()
		}
	}
	s.m.stale.Set(float64(len(s.lastErrors)))
}
