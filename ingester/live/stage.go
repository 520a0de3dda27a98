package live

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
)

// stagedBlock is a block that is durable and queryable on the local disk, but not yet in the manifest. Its
// portions stay in the WAL until it is. Staged blocks accumulate while the store is unavailable, and the
// WAL's disk budget limits them.
type stagedBlock struct {
	tenant *tenantState
	meta   *block.Meta
	parts  []storage.Source
	opened uint64 // manifest version before the first object was written to the store

	listedIn atomic.Uint64 // first manifest version known to have the block, or 0
	listedAt time.Time     // when listedIn was set; guarded by the tenant's lock

	mu      sync.Mutex
	records []wal.Position // WAL positions of the portions
	closed  bool           // records found from now on can be dropped immediately
}

// covers reports whether a portion is in the block.
func (b *stagedBlock) covers(c *block.Coverage, seq uint64) bool {
	for k := range b.meta.Coverage {
		if m := &b.meta.Coverage[k]; block.CompareStreams(m, c) == 0 {
			return m.Intervals.Contains(seq)
		}
	}
	return false
}

// addRecord keeps a WAL record until the block is in the manifest. It returns false if the record is no
// longer needed.
func (b *stagedBlock) addRecord(pos wal.Position) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.closed {
		b.records = append(b.records, pos)
	}
	return !b.closed
}

// close returns the block's WAL records and stops tracking them, because their portions are now stored
// elsewhere.
func (b *stagedBlock) close() []wal.Position {
	b.mu.Lock()
	defer b.mu.Unlock()
	records := b.records
	b.records, b.closed = nil, true
	return records
}

// openStaged opens a newly built block for queries.
func (s *Spans) openStaged(b *stagedBlock, m *block.Meta) error {
	b.meta = m
	objects := backend.BlockObjects(s.stage, m.Tenant, m.Block)
	if store := s.blocks.Store(); s.stage != store {
		objects = movingBlock{objects, backend.BlockObjects(store, m.Tenant, m.Block)}
	}
	opened, err := block.Open(context.Background(), objects, m, s.blocks.Cache())
	if err == nil {
		b.parts, err = opened.Parts(context.Background())
	}
	return err
}

// movingBlock reads a block from its local copy, and falls back to the store. A slow query may outlast the
// local copy, which is deleted some time after the upload.
type movingBlock struct{ local, store block.Objects }

// ReadRange implements block.Objects.
func (m movingBlock) ReadRange(ctx context.Context, object string, off, length int64) ([]byte, error) {
	b, err := m.local.ReadRange(ctx, object, off, length)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, local.ErrGone) {
		return m.store.ReadRange(ctx, object, off, length)
	}
	return b, err
}

// Local implements block.LocalObjects.
func (movingBlock) Local() bool { return true }

// loadStaged loads the blocks that the previous process left in a separate stage directory. It removes
// incomplete blocks, whose portions are still in the WAL.
func (s *Spans) loadStaged(ctx context.Context) error {
	if s.stage == s.blocks.Store() {
		return nil
	}
	tenants, err := s.stage.Folders(ctx, "")
	if err != nil {
		return err
	}
	for _, name := range tenants {
		id, err := tenant.ParseStored(name)
		if err != nil {
			continue
		}
		blocks, err := s.stage.Folders(ctx, name+"/blocks/")
		if err != nil {
			return err
		}
		for _, name := range blocks {
			if err := s.loadStagedBlock(ctx, id, name); err != nil {
				return err
			}
		}
	}
	return nil
}

// loadStagedBlock loads the block in one directory of the stage, or removes the directory if the block is
// unusable.
func (s *Spans) loadStagedBlock(ctx context.Context, id tenant.ID, name string) error {
	bid, err := ulid.ParseStrict(name)
	if err != nil {
		return nil // not ours
	}
	raw, _, err := s.stage.Read(ctx, backend.BlockPrefix(id, bid)+block.MetaObject, "")
	var m *block.Meta
	if err == nil {
		m, err = block.ParseMeta(raw)
	}
	if err == nil && (m.Tenant != id || m.Block != bid) {
		err = fmt.Errorf("%s belongs to block %s of tenant %s", block.MetaObject, m.Block, m.Tenant)
	}
	if err == nil && s.isFlushed(m) { // adding it again would undo its removal from the store
		return s.blocks.Discard(s.stage, id, bid)
	}
	b := &stagedBlock{tenant: s.tenant(id)}
	if err == nil {
		err = s.openStaged(b, m)
	}
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			s.logger.Warn("cannot read a staged block; rebuilding it from the WAL", "tenant", id, "block", bid, "err", err)
		}
		return s.blocks.Discard(s.stage, id, bid)
	}
	b.tenant.addStaged(b)
	for k := range m.Coverage {
		of := portion.Covered(id, &m.Coverage[k])
		s.ledger.AddBuilding(of.Stream, of.Seqs)
	}
	s.adds.add(id, b)
	return nil
}
