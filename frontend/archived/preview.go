package archived

import (
	"context"
	"fmt"
	"strings"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// maxPreviewed limits the traces that a preview names.
const maxPreviewed = 10

// IDs returns the IDs of the archived traces.
func (s *Service) IDs(ctx context.Context, t tenant.ID) ([]trace.ID, error) {
	if s.o.Store == nil {
		return nil, nil
	}
	entries, err := s.o.Store.List(ctx, t)
	if err != nil {
		return nil, err
	}
	ids := make([]trace.ID, len(entries))
	for i := range entries {
		if ids[i], err = trace.ParseID(entries[i].TraceID); err != nil {
			return nil, err
		}
	}
	return ids, nil
}

// Preview names the archived traces that a deletion would delete or redact. store has the deletion's traces.
func (s *Service) Preview(ctx context.Context, store backend.Store, r *deletion.Record) ([]string, error) {
	ids, err := s.IDs(ctx, r.Tenant)
	if err != nil {
		return nil, err
	}
	selected, err := r.Selected(store).Has(ctx, ids)
	if err != nil {
		return nil, err
	}
	var named []string
	for i, id := range ids {
		if r.Kind == deletion.All || selected != nil && selected.Has(i) {
			named = append(named, id.String())
		}
	}
	if len(named) == 0 {
		return nil, nil
	}
	list := strings.Join(named[:min(len(named), maxPreviewed)], ", ")
	if len(named) > maxPreviewed {
		list += ", …"
	}
	effect := "be deleted from the archive, with their reasons"
	if r.Attribute != "" {
		effect = "lose the attribute in the archive too"
	}
	return []string{fmt.Sprintf("Archived traces that would %s: %d (%s).", effect, len(named), list)}, nil
}
