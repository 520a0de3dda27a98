package blocklist

import (
	"context"
	"errors"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/tenant"
)

// CorrectionRange passes a part of the summary of a day to decode. It returns false if the summary is missing, or
// if reading or decoding fails.
func (l *List) CorrectionRange(ctx context.Context, id tenant.ID, n corrections.Name, offset, length int64, decode func([]byte) error) bool {
	b, err := corrections.ReadRange(ctx, l.store, id, n, offset, length)
	block.Count(ctx, len(b))
	if err == nil {
		err = decode(b)
	}
	if err != nil && !errors.Is(err, backend.ErrNotFound) && ctx.Err() == nil && l.logLimit.Allow("day") {
		l.opts.Logger.Warn("cannot read the summary of a day: queries read its blocks instead, which is slower. If the object is damaged, delete it", "tenant", id, "object", n.Key(id), "err", err)
	}
	return err == nil
}
