package deletion

import (
	"context"
	"fmt"
	"strings"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/tenant"
)

// recentPrefix starts the keys of the empty objects that mark recent requests. They lie outside the tenants'
// folders, so that one LIST request finds the tenants that have any.
const recentPrefix = "~deletion-"

func recentKey(id tenant.ID, request ulid.ULID) string {
	return recentPrefix + request.String() + "-" + string(id)
}

// MarkRecent adds a request to the result of Recent. Call it before Create.
func MarkRecent(ctx context.Context, store backend.Store, id tenant.ID, request ulid.ULID) error {
	if err := store.Put(ctx, recentKey(id, request), nil); err != nil {
		return fmt.Errorf("store deletion %s: %w", request, err)
	}
	return nil
}

// Recent returns the marked requests by tenant, oldest first. A copy of a store has no marks.
func Recent(ctx context.Context, store backend.Store) (map[tenant.ID][]ulid.ULID, error) {
	found := map[tenant.ID][]ulid.ULID{}
	err := store.List(ctx, recentPrefix, func(o backend.Object) error {
		first, rest, _ := strings.Cut(strings.TrimPrefix(o.Key, recentPrefix), "-")
		if request, err := ulid.ParseStrict(first); err == nil {
			if id, err := tenant.ParseStored(rest); err == nil {
				found[id] = append(found[id], request)
			}
		}
		return nil
	})
	return found, err
}

// UnmarkRecent removes a request from the result of Recent.
func UnmarkRecent(ctx context.Context, store backend.Store, id tenant.ID, request ulid.ULID) error {
	return store.Delete(ctx, recentKey(id, request))
}
