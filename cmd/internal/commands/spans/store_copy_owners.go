package spans

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/internal/cluster/owner"
	"github.com/clewtrace/clew/internal/transfer/storecopy"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend/stores"
)

// holdersElsewhere returns the processes that have had the bucket of c, except those of the data directories of
// c and other. The copy locks these two, and accounts for the source's WAL itself.
func holdersElsewhere(ctx context.Context, c, other *config.Config) (h owner.Holders, err error) {
	if !c.Storage.Shared() {
		return h, nil
	}
	bucket, err := stores.OpenReadOnly(&c.Storage, c.DataDir)
	if err != nil {
		return h, err
	}
	defer bucket.Close()
	if h, err = owner.ReadHolders(ctx, bucket); err != nil {
		return h, err
	}
	for _, here := range []*config.Config{c, other} {
		incarnation, unreadable := ingester.StoredIncarnation(vfs.ReadOnly{}, here.IngesterDir())
		id := here.DirectoryID(incarnation)
		if unreadable != nil || id == "" {
			continue
		}
		if h.Last.Directory == id {
			h.Last, h.Active = owner.Holder{}, false
		}
		h.Silent = slices.DeleteFunc(h.Silent, func(s owner.Holder) bool { return s.Directory == id })
	}
	return h, nil
}

// refuseOwnedDestination fails if a process with another data directory may be running on the destination.
func refuseOwnedDestination(ctx context.Context, dst, src *config.Config) error {
	h, err := holdersElsewhere(ctx, dst, src)
	if err != nil {
		return fmt.Errorf("%w: destination: %w", storecopy.ErrRefused, err)
	}
	if h.Active {
		// The source's data directory would flush its WAL into the destination, and self-tracing would add spans.
		const remedy = "start and stop Clew once with the destination's settings and storage.cluster_id, an empty --data-dir, and --set self_tracing.enabled=false"
		return fmt.Errorf("%w: %s on the destination: stop it first. If it is gone, %s", storecopy.ErrRefused, activeOwner(h), remedy)
	}
	return nil
}

func activeOwner(h owner.Holders) string {
	return fmt.Sprintf("a process (%s) is running, or did not stop cleanly,", cmp.Or(h.Last.Process, "unknown"))
}

// unflushedElsewhere describes the spans of the source that other data directories may hold. omitted concerns an
// owner that may still accept spans. stopped names the processes that no longer do.
func unflushedElsewhere(ctx context.Context, src, dst *config.Config, hadRoster bool) (omitted, stopped []string) {
	h, err := holdersElsewhere(ctx, src, dst)
	switch {
	case err != nil:
		omitted = []string{fmt.Sprintf("the unflushed spans of any process that is running on the source: %v", err)}
	case h.Active:
		omitted = []string{fmt.Sprintf("the spans in another WAL: %s on the source. Send it POST /flush, stop it, and copy again", activeOwner(h))}
	case h.Last.Process != "" && !hadRoster: // a cluster's ingesters have their own notice
		stopped = []string{h.Last.Process}
	}
	for _, s := range h.Silent {
		stopped = append(stopped, s.Process)
	}
	return omitted, stopped
}
