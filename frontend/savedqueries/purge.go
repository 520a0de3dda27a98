package savedqueries

import (
	"context"
	"errors"
	"slices"

	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/tenant"
)

// DeleteAll removes the queries of a tenant, even if they are damaged.
func (s *Store) DeleteAll(ctx context.Context, t tenant.ID) error {
	return s.deleteFunc(ctx, t, func(Query) bool { return true })
}

// Purge is a deletion.Place. It removes the queries of a tenant that an earlier release has begun to delete.
func (s *Store) Purge(ctx context.Context, t tenant.ID, r *deletion.Record) (done bool, waitingFor string, err error) {
	if r.DeletesTenant() && !r.Match.DocumentsDeleted {
		err = s.deleteFunc(ctx, t, func(q Query) bool { return q.At <= r.Hidden.UnixMilli() })
	}
	return err == nil, "", err
}

// deleteFunc removes some queries. It empties a damaged object, which may hold any of them.
func (s *Store) deleteFunc(ctx context.Context, t tenant.ID, del func(Query) bool) error {
	doc := s.doc(t)
	doc.Recover = func(err error) ([]Query, bool) { return []Query{}, errors.Is(err, duty.ErrDamaged) }
	_, err := s.change(ctx, doc, func(all []Query) ([]Query, error) { return slices.DeleteFunc(all, del), nil })
	return err
}

// Preview is the function of a deletion.Preview.
func (s *Store) Preview(ctx context.Context, r *deletion.Record) ([]string, error) {
	if !r.DeletesTenant() {
		return nil, nil
	}
	all, err := s.List(ctx, r.Tenant)
	return deletion.CountNote("Saved queries that would be deleted", len(all)), err
}
