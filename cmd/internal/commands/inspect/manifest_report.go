package inspect

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"github.com/oklog/ulid/v2"
	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// ManifestsReport is what clew inspect manifest prints, by tenant.
type ManifestsReport []*manifestReport

type manifestReport struct {
	Tenant     tenant.ID         `json:"tenant"`
	Version    uint64            `json:"version"`
	RootBytes  int64             `json:"root_bytes"`
	Chunks     int               `json:"chunks"`
	ChunkBytes int64             `json:"chunk_bytes"`
	Spans      uint64            `json:"spans"`
	Bytes      uint64            `json:"bytes"`
	Levels     []levelReport     `json:"levels"`
	Blocks     []listedBlock     `json:"blocks"` // newest first
	Removed    []removedBlock    `json:"removed"`
	Coverage   []coverReport     `json:"coverage"`
	Marks      []tombstoneReport `json:"marks"`
	Pins       []pinReport       `json:"pins"`
	Damage     []string          `json:"damage"`
}

type levelReport struct {
	Level  uint8     `json:"level"`
	Blocks int       `json:"blocks"`
	Spans  uint64    `json:"spans"`
	Bytes  uint64    `json:"bytes"`
	Start  time.Time `json:"start,omitzero"` // excludes out-of-window traces
	End    time.Time `json:"end,omitzero"`
}

type listedBlock struct {
	Block ulid.ULID `json:"block"`
	levelReport
	Stored time.Time `json:"stored"` // when its newest data was stored, by the store's clock
}

type removedBlock struct {
	Block   ulid.ULID `json:"block"`
	Why     string    `json:"why"`
	Version uint64    `json:"version"`      // the first manifest version without the block
	Job     ulid.ULID `json:"job,omitzero"` // the job that removed the block
}

type coverReport struct {
	Boot        string      `json:"boot"`
	Builder     string      `json:"builder"`
	Incarnation string      `json:"incarnation"`
	Portions    uint64      `json:"portions"`
	Intervals   [][2]uint64 `json:"intervals"`
}

type tombstoneReport struct {
	Seq    uint64 `json:"seq"`
	Traces int    `json:"traces"`
}

type pinReport struct {
	Name    string `json:"name"`
	Version uint64 `json:"version"`
}

// readManifests reads the manifest of one tenant, or of all tenants. It reports an unreadable manifest as
// damage.
func readManifests(ctx context.Context, store backend.Store, of string, verify bool) (ManifestsReport, error) {
	manifests, err := manifest.OpenReadOnly(store)
	if err != nil {
		return nil, err
	}
	ids, err := tenants(ctx, store, manifests, of)
	if err != nil {
		return nil, err
	}
	out := ManifestsReport{}
	for _, id := range ids {
		s, err := manifests.Read(ctx, id, 0)
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		r := newManifestReport(id, s)
		if err != nil {
			r.Damage = append(r.Damage, err.Error())
		} else if err := r.sizes(ctx, store); err != nil {
			return nil, err
		} else if verify {
			if err := r.verify(ctx, store, s); err != nil {
				return nil, err
			}
		}
		out = append(out, r)
	}
	return out, nil
}

func newManifestReport(id tenant.ID, s *manifest.State) *manifestReport {
	r := &manifestReport{Tenant: id, Version: s.Version, Chunks: len(s.Chunks()), Levels: []levelReport{}, Blocks: []listedBlock{}, Removed: []removedBlock{},
		Coverage: []coverReport{}, Marks: []tombstoneReport{}, Pins: []pinReport{}, Damage: []string{}}
	levels := map[uint8]*levelReport{}
	for _, e := range slices.Backward(s.Blocks) {
		b := levelReport{Level: e.Level, Blocks: 1, Spans: e.Rows(), Bytes: e.Bytes()}
		if e.Normal.Rows > 0 {
			b.Start, b.End = time.Unix(0, int64(e.Normal.MinStart)).UTC(), time.Unix(0, int64(e.Normal.MaxEnd)).UTC()
		}
		r.Blocks = append(r.Blocks, listedBlock{e.ID, b, time.Unix(0, e.Committed).UTC()})
		r.Spans, r.Bytes = r.Spans+b.Spans, r.Bytes+b.Bytes
		if levels[b.Level] == nil {
			levels[b.Level] = &levelReport{Level: b.Level}
		}
		levels[b.Level].add(&b)
	}
	for _, l := range levels {
		r.Levels = append(r.Levels, *l)
	}
	sort.Slice(r.Levels, func(i, j int) bool { return r.Levels[i].Level < r.Levels[j].Level })
	for _, b := range slices.Concat(s.Removed, s.Aborted) {
		r.Removed = append(r.Removed, removedBlock{b.ID, reasonText(b.Why), b.Version, b.Job})
	}
	for i := range s.Coverage {
		c := &s.Coverage[i]
		v := coverReport{Boot: c.Boot.String(), Builder: c.Builder, Incarnation: c.Incarnation.String(), Portions: c.Intervals.Count()}
		for _, n := range c.Intervals {
			v.Intervals = append(v.Intervals, [2]uint64{n.From, n.To})
		}
		r.Coverage = append(r.Coverage, v)
	}
	for _, m := range s.Tombstones {
		r.Marks = append(r.Marks, tombstoneReport{m.Seq, m.Count()})
	}
	for _, p := range s.Pins {
		r.Pins = append(r.Pins, pinReport(p))
	}
	return r
}

func (l *levelReport) add(b *levelReport) {
	l.Blocks, l.Spans, l.Bytes = l.Blocks+b.Blocks, l.Spans+b.Spans, l.Bytes+b.Bytes
	if !b.Start.IsZero() && (l.Start.IsZero() || b.Start.Before(l.Start)) {
		l.Start = b.Start
	}
	if b.End.After(l.End) {
		l.End = b.End
	}
}

func reasonText(r manifest.Reason) string {
	switch r {
	case manifest.Merged:
		return "merged"
	case manifest.Expired:
		return "expired"
	case manifest.Dropped:
		return "all traces deleted"
	case manifest.Orphan:
		return "never added"
	}
	return fmt.Sprintf("reason %d", r)
}

// sizes records the sizes of the manifest's root and chunks.
func (r *manifestReport) sizes(ctx context.Context, store backend.Store) error {
	prefix := string(r.Tenant) + "/manifest/"
	return store.List(ctx, prefix, func(o backend.Object) error {
		if strings.HasPrefix(o.Key, prefix+"root") {
			r.RootBytes = o.Size
		} else {
			r.ChunkBytes += o.Size
		}
		return nil
	})
}

func (r ManifestsReport) damaged() bool {
	return slices.ContainsFunc(r, func(m *manifestReport) bool { return len(m.Damage) > 0 })
}

// verifyReads is the number of meta.json objects that are read concurrently.
const verifyReads = 16

// verify compares each manifest entry with the block's meta.json.
func (r *manifestReport) verify(ctx context.Context, store backend.Store, s *manifest.State) error {
	var mu sync.Mutex // guards r.Damage
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(verifyReads)
	for _, e := range s.Blocks {
		g.Go(func() error {
			raw, _, err := store.Read(ctx, backend.BlockPrefix(r.Tenant, e.ID)+block.MetaObject, "")
			if ctx.Err() != nil {
				return ctx.Err()
			}
			var m *block.Meta
			if err == nil {
				m, err = block.ParseMeta(raw)
			}
			if err == nil {
				want := manifest.NewEntry(m, time.Unix(0, e.Committed))
				if e.Thinning != nil && e.Share() == want.Share() && e.Weight() == want.Weight() {
					want.Thinning = e.Thinning // retention rules judge a block again without rewriting it
				}
				if e.Assembly == 0 {
					want.Assembly = 0 // 0.6.0 drops the field when it writes the manifest
				}
				if want.AppliedTombstones = e.AppliedTombstones; !reflect.DeepEqual(e, want) {
					err = fmt.Errorf("%s disagrees with the manifest", block.MetaObject)
				}
			}
			if err != nil {
				mu.Lock()
				r.Damage = append(r.Damage, fmt.Sprintf("block %s: %v", e.ID, err))
				mu.Unlock()
			}
			return nil
		})
	}
	err := g.Wait()
	slices.Sort(r.Damage)
	return err
}
