package savedqueries

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/tenant"
)

// Purge is a deletion.Place. The deletion of a tenant removes the queries that were saved before it.
func (s *Store) Purge(ctx context.Context, t tenant.ID, r *deletion.Record) (done bool, waitingFor string, err error) {
	if r.DeletesTenant() {
		_, err = s.change(ctx, t, func(all []Query) ([]Query, error) {
			return slices.DeleteFunc(all, func(q Query) bool { return q.At <= r.Hidden.UnixMilli() }), nil
		})
	}
	return err == nil, "", err
}
