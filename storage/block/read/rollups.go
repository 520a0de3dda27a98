package read

import (
	"context"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

var _ rollups.Block = (*Part)(nil)

// hasSection reports whether the index has a section. The manifest does not record a block's format.
func (b *Block) hasSection(ctx context.Context, section index.Section) (bool, error) {
	h, err := b.Header(ctx)
	if err != nil {
		return false, b.IndexError(err)
	}
	return load.SectionOf(h, section) != nil, nil
}

// RollupInfo says how the block's rollups were counted. It returns nil for a block before format 4.
func (b *Block) RollupInfo(ctx context.Context) (*rollups.Info, error) {
	if ok, err := b.hasSection(ctx, index.SectionRollupInfo); !ok {
		return nil, err
	}
	info, err := cache.Load(ctx, b.Cache, b.Key(cache.RollupInfo, 0, 0), func() (*rollups.Info, int64, error) {
		x, bytes, err := b.DecodeSections(ctx, 1<<index.SectionRollupInfo)
		if err != nil {
			return nil, 0, err
		}
		return x.RollupInfo, 128 + 2*bytes, nil
	})
	if err != nil {
		return nil, b.IndexError(err)
	}
	return info, nil
}

// storedRollup is a section of rollups with the block's Info, which one request fetches together.
type storedRollup struct {
	info  *rollups.Info
	parts index.Rollup
}

// Rollup implements rollups.Block.
func (p *Part) Rollup(ctx context.Context, subject rollups.Subject, v rollups.View) (r rollups.Stored, ok bool, err error) {
	tier := v.Tier()
	section := index.RollupSection(subject, tier)
	if ok, err := p.b.hasSection(ctx, section); !ok {
		return r, false, err
	}
	s, err := cache.Load(ctx, p.b.Cache, p.b.Key(cache.Rollup, 0, int(section)), func() (*storedRollup, int64, error) {
		x, bytes, err := p.b.DecodeSections(ctx, 1<<index.SectionRollupInfo|1<<section)
		if err != nil {
			return nil, 0, err
		}
		return &storedRollup{x.RollupInfo, x.Rollups[subject][tier]}, 256 + bytes, nil
	})
	if err != nil {
		return r, false, p.b.IndexError(err)
	}
	rules, err := derived.FromContext(ctx)
	if err != nil {
		return r, false, err
	}
	if s.info == nil || !s.info.IsCurrent(rules) {
		return r, false, nil
	}
	r, ok = s.info.Serves(rules, subject, &v, s.parts[index.PartNumber(p.outOfWindow)])
	if !ok {
		return r, false, nil
	}
	return r.WithEnvironments(ctx, p, subject, &v)
}

// EachResource implements rollups.Block.
func (p *Part) EachResource(ctx context.Context, attributes []storage.Field, yield func(service string, values []storage.Value)) error {
	x, err := p.b.Index(ctx)
	if err != nil {
		return err
	}
	values, check := make([]storage.Value, len(attributes)), storage.NewCancelCheck(ctx)
	for _, r := range x.Tables.Resources {
		if err := check.Step(len(attributes)); err != nil {
			return err
		}
		for i, f := range attributes {
			values[i], _ = columns.ResourceValue(r.Raw, f.Key)
		}
		yield(r.Service, values)
	}
	return nil
}
