package main

import (
	"context"
	"encoding/hex"
	"hash/fnv"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
)

// stamps are digests of this version's output for fixed spans: cut covers two small blocks, and merged
// also covers the result of merging them. A cached store has its stamp in its name, and is rebuilt when
// the stamp changes.
type stamps struct{ cut, merged string }

func (l *lab) newStamps() (s stamps, err error) {
	store, err := local.Open(vfs.NewMemory(), harness.StoreDir)
	if err != nil {
		return s, err
	}
	cfg := loadgen.DefaultConfig()
	cfg.Spans = 2000
	gen, err := loadgen.New(cfg)
	if err == nil {
		err = writeBlocks(l.Ctx, store, gen, blockPlan{least: 1000, most: 1000})
	}
	if err == nil {
		s.cut, err = digest(l.Ctx, store)
	}
	if err == nil {
		err = mergeAll(l.Ctx, store)
	}
	if err == nil {
		s.merged, err = digest(l.Ctx, store)
	}
	return s, err
}

// mergeAll adds a block with the spans of all others.
func mergeAll(ctx context.Context, store backend.Store) error {
	metas, err := readMetas(ctx, store)
	if err != nil {
		return err
	}
	var inputs []*block.Block
	for _, m := range metas {
		b, err := block.Open(ctx, backend.BlockObjects(store, tenant.Single, m.Block), m, nil)
		if err != nil {
			return err
		}
		inputs = append(inputs, b)
	}
	id := ulid.ULID{15: 1}
	_, err = block.Merge(ctx, inputs, func() (ulid.ULID, block.Output, error) {
		return id, backend.BlockOutput(ctx, store, tenant.Single, id), nil
	}, block.MergeOptions{Tenant: tenant.Single, Created: id.Timestamp()})
	return err
}

func digest(ctx context.Context, store backend.Store) (string, error) {
	sum := fnv.New32a()
	err := store.List(ctx, "", func(o backend.Object) error {
		b, _, err := store.Read(ctx, o.Key, "")
		sum.Write(b)
		return err
	})
	return hex.EncodeToString(sum.Sum(nil)), err
}
