package compactor

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
	"uuid"

	"github.com/oklog/ulid/v2"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/trace/tracetest"
)

// lab is a store with blocks of real spans, and the ground truth about them.
type lab struct {
	earlier   bool // new blocks have the rows and trees of 0.6.0
	t         testing.TB
	now       time.Time // everyone's, and the store's if it is in memory
	store     backend.Store
	manifests *manifest.Manifests
	rng       *rand.Rand
	age       time.Duration // of blocks when they are added
	reg       prometheus.Registerer
	boot      uuid.UUID
	seq       uint64
	counted   *derived.Rules // by which the blocks that are added are counted
	// stored says of the identity of each span when it was stored last.
	stored map[tenant.ID]map[[32]byte]time.Time
}

func newLab(t testing.TB, store backend.Store, seed uint64) *lab {
	l := &lab{t: t, now: time.Now(), store: store, rng: rand.New(rand.NewPCG(seed, 0)), boot: uuid.New(), stored: map[tenant.ID]map[[32]byte]time.Time{}}
	l.restart(store)
	return l
}

// restart continues as a new process on the same store.
func (l *lab) restart(store backend.Store) {
	lists, err := manifest.Open(store, manifest.Options{})
	if err != nil {
		l.t.Fatal(err)
	}
	l.store, l.manifests = store, lists
}

func (l *lab) compactor(cfg Config) *Compactor {
	l.t.Helper()
	c, err := New(l.manifests, l.store, cfg, Options{ClusterID: "lab", Scratch: l.t.TempDir(), Registerer: l.reg})
	if err != nil {
		l.t.Fatal(err)
	}
	c.env.Now = func() time.Time { return l.now }
	return c
}

// build writes a block of random spans, some of which duplicate spans of earlier blocks. It returns the
// operation that adds the block to the manifest, and the spans.
func (l *lab) build(id tenant.ID, requests int) (manifest.Add, map[[32]byte]int) {
	l.t.Helper()
	return l.buildOf(id, l.randomRequests(requests))
}

func (l *lab) randomRequests(n int) (out [][]byte) {
	hour := l.now.Truncate(time.Hour)
	gen := tracetest.New(rand.New(rand.NewPCG(l.rng.Uint64N(50), 1)), tracetest.Config{Traces: 20, Now: uint64(hour.UnixNano()), Margin: uint64(hour.Unix())})
	for range n {
		out = append(out, slices.Clone(gen.Request()))
	}
	return out
}

// buildOf is build for the spans of some requests.
func (l *lab) buildOf(id tenant.ID, requests [][]byte) (manifest.Add, map[[32]byte]int) {
	l.t.Helper()
	ctx, now := l.t.Context(), uint64(l.now.UnixNano())
	set, spans := columns.New("lab", columns.DefaultOptions()), map[[32]byte]int{}
	for _, b := range requests {
		if _, err := set.Append(b, now); err != nil {
			l.t.Fatal(err)
		}
		if err := tracetest.Identities(spans, b); err != nil {
			l.t.Fatal(err)
		}
	}
	set.Seal()
	order := set.Order()
	if l.earlier {
		set, order = blocktest.AssembledEarlier(l.t, now, requests...)
	}
	l.seq++
	o := block.WriteOptions{ID: ulid.Make(), Tenant: id, ClusterID: "lab", Created: l.now, Rules: l.counted,
		Coverage: []block.Coverage{{Boot: l.boot, Builder: "lab", Intervals: block.Intervals{{From: l.seq, To: l.seq}}}}}
	s, err := l.manifests.Commit(ctx, id)
	if err != nil {
		l.t.Fatal(err)
	}
	m, err := block.Write(ctx, backend.BlockOutput(ctx, l.store, id, o.ID), set, order, o)
	if err != nil {
		l.t.Fatal(err)
	}
	if l.earlier {
		m.Assembly = 0
	}
	st, err := l.store.Stat(ctx, backend.BlockPrefix(id, o.ID)+block.MetaObject)
	if err != nil {
		l.t.Fatal(err)
	}
	return manifest.Add{Block: manifest.NewEntry(m, st.Modified.Add(-l.age)), Coverage: m.Coverage, BegunAt: s.Version}, spans
}

// commit changes a tenant's manifest.
func (l *lab) commit(id tenant.ID, ops ...manifest.Op) error {
	_, err := l.manifests.Commit(l.t.Context(), id, ops...)
	return err
}

// add adds a block of random spans to the manifest.
func (l *lab) add(id tenant.ID, requests int) ulid.ULID {
	l.t.Helper()
	return l.addRequests(id, l.randomRequests(requests)...)
}

// addRequests adds a block with the spans of the requests to the manifest.
func (l *lab) addRequests(id tenant.ID, requests ...[]byte) ulid.ULID {
	l.t.Helper()
	a, spans := l.buildOf(id, requests)
	if err := l.commit(id, a); err != nil {
		l.t.Fatal(err)
	}
	if l.stored[id] == nil {
		l.stored[id] = map[[32]byte]time.Time{}
	}
	for s := range spans {
		l.stored[id][s] = l.now
	}
	return a.Block.ID
}

// each calls fn for every trace of a block.
func (l *lab) each(id tenant.ID, e *manifest.Entry, fn func(storage.Source, trace.ID)) {
	l.t.Helper()
	b, err := block.Open(l.t.Context(), backend.BlockObjects(l.store, id, e.ID), e.Meta(id), nil)
	if err != nil {
		l.t.Fatal(err)
	}
	parts, err := b.Parts(l.t.Context())
	if err != nil {
		l.t.Fatal(err)
	}
	for _, p := range parts {
		ids, _, err := p.(*block.Part).TraceIDs(l.t.Context())
		if err != nil {
			l.t.Fatal(err)
		}
		for _, t := range ids {
			fn(p, t)
		}
	}
}

// read returns the spans of a tenant's blocks, and how often each is there.
func (l *lab) read(id tenant.ID, blocks []*manifest.Entry) map[[32]byte]int {
	l.t.Helper()
	got := map[[32]byte]int{}
	for _, e := range blocks {
		l.each(id, e, func(p storage.Source, t trace.ID) {
			raw, _, err := p.Fragment(l.t.Context(), nil, t)
			if err == nil {
				err = tracetest.Identities(got, raw)
			}
			if err != nil {
				l.t.Fatalf("trace %s in block %s: %v", t, e.ID, err)
			}
		})
	}
	return got
}

// readable checks that every object of the blocks exists.
func (l *lab) readable(id tenant.ID, blocks []*manifest.Entry) {
	l.t.Helper()
	for _, e := range blocks {
		for _, o := range e.Objects() {
			if _, err := l.store.Stat(l.t.Context(), backend.BlockPrefix(id, e.ID)+o); err != nil {
				l.t.Fatal(err)
			}
		}
	}
}

// check compares the blocks of all tenants with the ground truth. Spans stored within the retention must
// be present, and spans that are two hours older must be gone. No retention means forever.
func (l *lab) check(retentions map[tenant.ID]time.Duration) {
	l.t.Helper()
	for id, stored := range l.stored {
		retention := retentions[id]
		got := l.read(id, l.blocks(id))
		for span, at := range stored {
			age, there := l.now.Sub(at), got[span] > 0
			if !there && (retention == 0 || age < retention) {
				l.t.Fatalf("tenant %s: span %x is lost, %v after it was stored", id, span[:4], age)
			}
			if there && retention > 0 && age > retention+2*time.Hour {
				l.t.Fatalf("tenant %s: span %x is still there, %v after it was stored", id, span[:4], age)
			}
			delete(got, span)
		}
		if len(got) > 0 {
			l.t.Fatalf("tenant %s: %d spans that nobody has stored", id, len(got))
		}
	}
}

// blocks returns the live blocks of a tenant.
func (l *lab) blocks(id tenant.ID) []*manifest.Entry {
	l.t.Helper()
	s, err := l.manifests.Read(l.t.Context(), id, 0)
	if err != nil {
		l.t.Fatal(err)
	}
	return s.Blocks
}

func openStore(t testing.TB, fs vfs.FS) *local.Store {
	t.Helper()
	s, err := local.Open(fs, "store")
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// folders returns the blocks that have objects.
func (l *lab) folders(id tenant.ID) map[ulid.ULID]bool {
	l.t.Helper()
	out, prefix := map[ulid.ULID]bool{}, string(id)+"/blocks/"
	if err := l.store.List(l.t.Context(), prefix, func(o backend.Object) error {
		out[ulid.MustParse(o.Key[len(prefix):len(prefix)+ulid.EncodedSize])] = true
		return nil
	}); err != nil {
		l.t.Fatal(err)
	}
	return out
}
