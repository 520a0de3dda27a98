package simulation

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/ingester/portionlog"
	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// state is what a cluster has at a moment when nothing moves.
type state struct {
	at       int64                // in ns of the bubble
	portions map[portion.ID]*sent // all that were ever sent
	logs     []*logged            // one for each disk
	lostLog  *logged              // of the last disk that was lost, since then; nil: none
	list     *manifest.State      // the newest
	blocks   map[ulid.ULID]*content
	lacking  []string // objects of blocks in the manifest that the store does not have
	roster   *roster.List
	dropped  map[portion.Identity]uint64 // up to which version of the manifest, at least
	told     []answer                    // to queries, since the state before
	recent   []liveAnswer                // likewise, by ingesters
}

// logged is what would be in the log of an ingester after a power cut.
type logged struct {
	portion.Identity
	has   map[portion.ID]uint32 // checksums of the records
	roles map[portion.ID]bool   // it builds them in place of another one
	// since is when the process began that has the log; builds asks it whether it builds a
	// portion. nil: there is none.
	since  int64
	builds func(portion.ID) bool
}

// mayBuild reports whether the log says that its owner builds a portion.
func (l *logged) mayBuild(id portion.ID) bool { return id.Builder == l.Identity || l.roles[id] }

// content is what a block has.
type content struct {
	spans map[span]bool
	// covers are its portions. It is nil for a merged block, whose portions the manifest records.
	covers []block.Coverage
}

// answer is what a query was told of a trace.
type answer struct {
	by          string
	began       time.Duration // since the start of the cluster
	trace       int
	want, found []int // spans that were acknowledged before it began, and all that came
	whole       bool  // nothing says that it lacks something
}

// liveAnswer is what an ingester had for a query.
type liveAnswer struct {
	by      portion.Identity
	version uint64 // of the manifest with which the query was planned
	dropped uint64 // up to which version it had dropped something before
	whole   bool   // it says neither that the query is too old, nor that it lacks something
}

// covered reports whether a version of the manifest has a portion.
func covered(s *manifest.State, id portion.ID) bool {
	return s.Covered(&block.Coverage{Boot: id.Boot, Builder: id.Builder.Name, Incarnation: id.Builder.Incarnation}, id.Seq)
}

func streamOf(c *block.Coverage) portion.Stream {
	return portion.Stream{Tenant: tenant.Single, Boot: c.Boot, Builder: portion.Identity{Name: c.Builder, Incarnation: c.Incarnation}}
}

// observer reads the state of a cluster, past all its trouble. One goroutine uses it.
type observer struct {
	*world
	lists  *manifest.Manifests
	roster *roster.Roster
	logs   map[*node]*look
	blocks map[ulid.ULID]*content
	lost   *logged // see state.lostLog
	last   *state
}

// look is the log of a node as it was read last.
type look struct {
	disk    *vfs.Memory
	changes int64
	*logged
}

func (w *world) newObserver() *observer {
	store := w.store.Client(nil)
	lists, err := manifest.Open(store, manifest.Options{})
	if err != nil {
		w.Fatal(err)
	}
	return &observer{world: w, lists: lists, roster: roster.New(store, w.logger("observer")), logs: map[*node]*look{}, blocks: map[ulid.ULID]*content{},
		last: &state{list: new(manifest.State), roster: new(roster.List)}}
}

// observe returns the present state. Nothing may move.
func (o *observer) observe() (*state, error) {
	ctx := context.Background()
	list, err := o.lists.Read(ctx, tenant.Single, 0)
	if err != nil {
		return nil, err
	}
	members, err := o.roster.Read(ctx, 0)
	if err != nil {
		return nil, err
	}
	s := &state{at: time.Now().UnixNano(), portions: o.portions.all(), lostLog: o.lost, list: list, blocks: map[ulid.ULID]*content{}, roster: members, dropped: map[portion.Identity]uint64{}}
	for _, e := range list.Blocks {
		c := o.blocks[e.ID]
		if c == nil {
			if c, err = o.read(ctx, e); err != nil {
				return nil, err
			}
			o.blocks[e.ID] = c
		}
		s.blocks[e.ID] = c
		for _, name := range e.Objects() {
			if _, err := o.store.Stat(ctx, backend.BlockPrefix(tenant.Single, e.ID)+name); err != nil {
				s.lacking = append(s.lacking, err.Error())
			}
		}
	}
	for _, n := range o.nodes {
		l, err := o.log(ctx, n)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", n.name, err)
		}
		s.logs = append(s.logs, l)
		if p := o.processOf(n.name); p != nil {
			l.since, l.builds = p.began, func(id portion.ID) bool { return builds(ctx, p.peer, id) }
			s.dropped[p.peer.Identity()] = p.peer.Dropped(tenant.Single)
		}
	}
	s.told, s.recent = o.seen.take(s.dropped)
	return s, nil
}

// loseDisk notes what a node that was killed has in its log, and gives it an empty disk.
func (o *observer) loseDisk(n *node) {
	l, err := o.log(context.Background(), n)
	if err != nil {
		o.failed("the log of %s cannot be read: %v", n.name, err)
		return
	}
	l.since, o.lost, n.disk = time.Now().UnixNano(), l, vfs.NewMemory()
}

// seen is what processes were told since the last state.
type seen struct {
	mu      sync.Mutex
	told    []answer
	recent  []liveAnswer
	dropped map[portion.Identity]uint64 // as of the last state, also by those that are gone
}

func (s *seen) take(dropped map[portion.Identity]uint64) (told []answer, all []liveAnswer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.dropped == nil {
		s.dropped = map[portion.Identity]uint64{}
	}
	for id, d := range dropped {
		s.dropped[id] = max(s.dropped[id], d)
	}
	told, all = s.told, s.recent
	s.told, s.recent = nil, nil
	return told, all
}

func (s *seen) tell(a answer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.told = append(s.told, a)
}

// droppedBy returns up to which version an ingester has dropped something, in this life or
// one before.
func (s *seen) droppedBy(i *ingester.Ingester) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(s.dropped[i.Identity()], i.Dropped(tenant.Single))
}

func (s *seen) answered(r liveAnswer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recent = append(s.recent, r)
}

// builds asks an ingester whether it builds a portion.
func builds(ctx context.Context, i *ingester.Ingester, id portion.ID) bool {
	held, err := i.Holds(ctx, []portion.Set{{Stream: id.Stream, Seqs: block.Intervals{{From: id.Seq, To: id.Seq}}}})
	return err == nil && len(held[0].Building) > 0
}

// log reads what would be left of a log.
func (o *observer) log(ctx context.Context, n *node) (*logged, error) {
	if l := o.logs[n]; l != nil && l.disk == n.disk && l.changes == n.changes.Load() {
		l.builds = nil
		return l.logged, nil
	}
	l := &look{disk: n.disk, changes: n.changes.Load(), logged: &logged{}}
	at := map[wal.Position]portion.ID{}
	var roles []wal.Position
	look, err := wal.Inspect(ctx, n.disk.Crash(nil), "data/ingester/log", func() {
		l.has, l.roles, roles = map[portion.ID]uint32{}, map[portion.ID]bool{}, nil
	}, func(r wal.Record) error {
		if r.Kind == portionlog.KindRole {
			roles = append(roles, wal.Position(binary.LittleEndian.Uint64(r.Data)))
			return nil
		}
		p, err := portion.Parse(r.Data)
		if err == nil {
			at[r.Position], l.has[p.ID()] = p.ID(), sumOf(p)
		}
		return err
	})
	if errors.Is(err, fs.ErrNotExist) {
		return l.logged, nil // nobody has written to it
	}
	if err != nil {
		return nil, err
	}
	for _, pos := range roles {
		if id, ok := at[pos]; ok {
			l.roles[id] = true
		}
	}
	l.Identity = portion.Identity{Name: look.Header.Name, Incarnation: look.Header.Incarnation}
	o.logs[n] = l
	return l.logged, nil
}

// read returns what is in a block.
func (o *observer) read(ctx context.Context, e *manifest.Entry) (*content, error) {
	store, c := o.store.Client(nil), &content{spans: map[span]bool{}}
	raw, _, err := store.Read(ctx, backend.BlockPrefix(tenant.Single, e.ID)+block.MetaObject, "")
	if err != nil {
		return nil, err
	}
	meta, err := block.ParseMeta(raw)
	if err != nil {
		return nil, err
	}
	c.covers = meta.Coverage
	b, err := block.Open(ctx, backend.BlockObjects(store, tenant.Single, e.ID), meta, nil)
	if err != nil {
		return nil, err
	}
	parts, err := b.Parts(ctx)
	if err != nil {
		return nil, err
	}
	for _, p := range parts {
		found, err := p.Search(ctx, &storage.Query{})
		if err != nil {
			return nil, err
		}
		var all []byte
		for _, m := range found {
			if all, _, err = p.Fragment(ctx, all, m.ID); err != nil {
				return nil, err
			}
		}
		spans, err := spansOf(all)
		if err != nil {
			return nil, err
		}
		for _, s := range spans {
			c.spans[s] = true
		}
	}
	return c, nil
}
