package read

import (
	"context"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
)

var _ storage.LinkEndLister = (*batch)(nil)

// LinkEnds implements storage.LinkEndLister.
func (b *batch) LinkEnds(ctx context.Context) (list []storage.LinkEnd, ok bool, err error) {
	if len(b.groups) > 1 { // shared span IDs are only detected within a row group
		return nil, false, nil
	}
	all, err := whileInMemory(b.columnReader, &b.lastLinkEnds, func() (*index.LinkEnds, error) { return b.b.linkEnds(ctx, len(b.x.RowGroups)) })
	g := b.groups[0]
	if err != nil || all == nil || !all.Listed(g.number) {
		return nil, false, err
	}
	if list, ok = all.Of(g.number, g.group.Rows); !ok {
		return nil, false, b.b.IndexError(object.Corruptf("section %s: row group %d", index.SectionLinkEnds, g.number))
	}
	return list, true, nil
}

// linkEnds returns the link ends of a block with the given number of row groups, or nil if the block lacks
// the section.
func (b *Block) linkEnds(ctx context.Context, groups int) (*index.LinkEnds, error) {
	all, err := load(ctx, b.cache, b.key(partLinkEnds, 0, 0), func() (*index.LinkEnds, int64, error) {
		raw, err := b.Sections(ctx, 1<<index.SectionLinkEnds)
		if err != nil || raw[index.SectionLinkEnds] == nil {
			return nil, 0, err
		}
		section := raw[index.SectionLinkEnds]
		all := index.OpenLinkEnds(section, groups)
		if all == nil {
			return nil, 0, object.Corruptf("section %s", index.SectionLinkEnds)
		}
		return all, int64(cap(section)) + all.Cost(), nil
	})
	if err != nil {
		return nil, b.IndexError(err)
	}
	return all, nil
}
