package storecopy

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/retention"
)

// documents names the objects that a deletion of the tenant empties.
var documents = map[string]string{
	"state/queries":      "the saved queries",
	"state/stored_rules": "the alerts and SLOs that were created in the UI",
	"state/findings":     "the stored incidents",
	"state/reviews":      "the reviews of incidents",
	"state/rules":        "the alert history and the counts of SLOs",
}

// mergeState copies the limits, documents and receipts that the destination does not have.
func (m *tenantMerge) mergeState(ctx context.Context) error {
	deleted, err := m.whyDocumentsAreDeleted(ctx)
	if err != nil {
		return err
	}
	prefix := string(m.id) + "/"
	return m.each(ctx, m.src, prefix, func(ctx context.Context, o backend.Object) error {
		class, _ := backend.Classify(o.Key)
		name := strings.TrimPrefix(o.Key, prefix)
		switch {
		case class != backend.State, strings.HasPrefix(name, "deletions/tombstones/"): // mergeTombstones writes those
			return nil
		case o.Key == retention.Key(m.id) && len(m.to.Blocks) > 0:
			return m.mergeRetention(ctx)
		}
		_, err := m.dst.Stat(ctx, o.Key)
		missing := errors.Is(err, backend.ErrNotFound)
		switch {
		case missing && documents[name] != "" && deleted != "":
			m.omit(TenantDeleted, "%s (%s): %s", documents[name], o.Key, deleted)
			return nil
		case missing:
			return m.ensure(ctx, o)
		case err != nil || isProgress(name):
			return err
		}
		same, err := m.equal(ctx, o)
		if err == nil && !same {
			what := cmp.Or(documents[name], "the object")
			switch name {
			case "overrides.json":
				what = "the limit overrides"
			case "state/sampling_ratios":
				what = "the history of the sampling ratios"
			}
			m.omit(Differs, "%s (%s): the destination keeps its own", what, o.Key)
		}
		return err
	})
}

// isProgress reports whether an object only says how far some work has come in its store, so that nothing is
// lost if the destination keeps its own.
func isProgress(name string) bool {
	return slices.ContainsFunc([]string{"deletions/", "remote_write/", "state/remote_write.", "retention.json"}, func(prefix string) bool {
		return strings.HasPrefix(name, prefix)
	})
}

// whyDocumentsAreDeleted returns the reason why a deletion of the tenant covers the source's documents, or "".
func (m *tenantMerge) whyDocumentsAreDeleted(ctx context.Context) (string, error) {
	if m.ownTenantDeletion() != 0 {
		return "the destination's deletion of the tenant would remove them", nil
	}
	for _, t := range m.from.Tombstones {
		if t.StoredBefore == 0 {
			continue
		}
		if purging, err := m.isPurging(ctx, &t); purging || err != nil {
			return "the source has not purged its deletion of the tenant yet", err
		}
	}
	return "", nil
}

// mergeRetention keeps the destination's settings from removing the source's blocks at once.
func (m *tenantMerge) mergeRetention(ctx context.Context) error {
	from, err := m.readRetention(ctx, m.src)
	if err != nil {
		return err
	}
	to, err := m.readRetention(ctx, m.dst)
	if err != nil {
		return err
	}
	return retention.Write(ctx, m.dst, m.id, new(to.Merge(from, time.Now())))
}

// readRetention treats a damaged record as the compactor does.
func (m *tenantMerge) readRetention(ctx context.Context, s backend.Store) (retention.History, error) {
	h, err := retention.Read(ctx, s, m.id)
	if errors.Is(err, retention.ErrDamaged) {
		return retention.KeepAll(), nil
	}
	return h, err
}
