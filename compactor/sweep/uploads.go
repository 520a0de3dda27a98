package sweep

import (
	"context"
	"time"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/storeclock"
)

// DropAbandonedUploads aborts the incomplete uploads that no writer can still be working on.
func DropAbandonedUploads(ctx context.Context, e *job.Env) {
	dropUploads(ctx, e, "", func(r storeclock.Reading) time.Time { return r.Due.Add(-orphanAge) })
}

// DropUploads aborts the tenant's incomplete uploads of at least some age, whatever the machine's clock says.
func (sw *Sweeper) DropUploads(ctx context.Context, age time.Duration) {
	dropUploads(ctx, sw.Env, string(sw.ID)+"/", func(r storeclock.Reading) time.Time { return r.Store.Add(-age) })
}

// dropUploads aborts the incomplete uploads below a prefix that began before a time. If the credentials do not
// allow that, the bucket's own lifecycle rule may still do it.
func dropUploads(ctx context.Context, e *job.Env, prefix string, before func(storeclock.Reading) time.Time) {
	u, ok := e.Store.(backend.Uploads)
	if !ok {
		return
	}
	clock, err := e.Clock.Read(ctx)
	var n int
	if err == nil {
		n, err = u.DropUploads(ctx, prefix, before(clock))
	}
	if err != nil {
		e.Logger.Warn("cannot abort incomplete uploads", "err", err)
	} else if n > 0 {
		e.Logger.Info("aborted incomplete uploads", "uploads", n)
	}
}
