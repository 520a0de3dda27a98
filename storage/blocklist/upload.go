package blocklist

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/clewtrace/clew/internal/failpoint"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
)

// uploadPart is how much of an object is read at once.
const uploadPart = 1 << 20

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Upload copies a block's objects from another store, meta.json last, and verifies their checksums as it
// copies. block.ErrCorrupt means that the source is damaged.
func (l *List) Upload(ctx context.Context, from backend.Store, m *block.Meta) error {
	prefix := backend.BlockPrefix(m.Tenant, m.Block)
	for i := range m.Objects {
		if err := l.copyObject(ctx, from, prefix, &m.Objects[i]); err != nil {
			return fmt.Errorf("upload block %s: %s: %w", m.Block, m.Objects[i].Name, err)
		}
	}
	failpoint.Reach("upload-meta")
	b, err := m.Encode()
	if err == nil {
		err = l.store.Put(ctx, prefix+block.MetaObject, b)
	}
	if err != nil {
		return fmt.Errorf("upload block %s: %w", m.Block, err)
	}
	return nil
}

func (l *List) copyObject(ctx context.Context, from backend.Store, prefix string, o *block.ObjectMeta) error {
	w, err := l.store.Create(ctx, prefix+o.Name)
	if err != nil {
		return err
	}
	defer w.Abort()
	crc := uint32(0)
	for off := int64(0); off < int64(o.Size); off += uploadPart {
		b, err := from.ReadRange(ctx, prefix+o.Name, off, min(uploadPart, int64(o.Size)-off))
		if err != nil {
			return errors.Join(block.ErrCorrupt, err)
		}
		crc = crc32.Update(crc, castagnoli, b)
		if _, err := w.Write(b); err != nil {
			return err
		}
	}
	if crc != o.CRC {
		return fmt.Errorf("%w: checksum mismatch in the copy on the local disk", block.ErrCorrupt)
	}
	failpoint.Reach("upload-object")
	return w.Commit()
}
