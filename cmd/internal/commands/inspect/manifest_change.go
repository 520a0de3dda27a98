package inspect

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// manifestChange holds the flags of clew inspect manifest that modify a manifest.
type manifestChange struct {
	pin, unpin       string
	rebuild, replace bool
}

func (w *manifestChange) any() bool { return w.pin != "" || w.unpin != "" || w.rebuild || w.replace }

// check reports invalid combinations of flags.
func (w *manifestChange) check(of string) error {
	switch {
	case w.replace && !w.rebuild:
		return errors.New("--replace: requires --rebuild")
	case w.rebuild && (w.pin != "" || w.unpin != ""):
		return errors.New("--rebuild: cannot be combined with --pin or --unpin")
	case w.rebuild && of == "":
		return errors.New("--rebuild: name the tenant with --tenant")
	}
	return nil
}

// changeManifests applies w to the manifest of one tenant, or of all tenants.
func (o *flags) changeManifests(cmd *cobra.Command, of string, w *manifestChange) error {
	if err := w.check(of); err != nil {
		return err
	}
	store, unconditional, err := o.writableStore(cmd)
	if err != nil {
		return err
	}
	defer store.Close()
	cluster, err := backend.Cluster(cmd.Context(), store)
	if err != nil {
		return err
	}
	manifests, err := manifest.Open(store, manifest.Options{Cluster: cluster, ListMode: unconditional})
	if err != nil {
		return err
	}
	ids, err := tenants(cmd.Context(), store, manifests, of)
	if err != nil {
		return err
	}
	if !w.rebuild {
		return Pin(cmd.Context(), cmd.OutOrStdout(), manifests, ids, w.ops()...)
	}
	ids, err = onlyStored(cmd.Context(), store, ids)
	if err != nil {
		return err
	}
	if w.replace {
		for _, id := range ids {
			if err := o.recordFlushed(cmd, store, id, unconditional); err != nil {
				return err
			}
		}
	}
	return rebuild(cmd.Context(), cmd.OutOrStdout(), manifests, ids, w.replace)
}

// onlyStored keeps a rebuild from creating a tenant whose name was mistyped, or that has only log records.
func onlyStored(ctx context.Context, store backend.Store, ids []tenant.ID) (stored []tenant.ID, err error) {
	for _, id := range ids {
		ok, err := isStored(ctx, store, id)
		if err != nil {
			return nil, err
		}
		if ok {
			stored = append(stored, id)
		}
	}
	if len(stored) == 0 {
		return nil, fmt.Errorf("--tenant: %q has nothing in the store: check the name, --config and --data-dir. clew inspect manifest lists the tenants", ids[0])
	}
	return stored, nil
}

// rebuild rebuilds the manifests of a tenant and its companion. Without replace, it keeps one that exists, and fails
// only if all do: the other may be lost alone.
func rebuild(ctx context.Context, w io.Writer, manifests *manifest.Manifests, ids []tenant.ID, replace bool) error {
	var kept []error
	undecided := 0
	for _, id := range ids {
		s, err := manifests.Rebuild(ctx, id, replace)
		switch {
		case errors.Is(err, manifest.ErrExists):
			kept = append(kept, err)
		case err != nil:
			return err
		default:
			fmt.Fprintf(w, "%s: version %d, %s\n", id, s.Version, plural.Of(len(s.Blocks), "block"))
			for _, u := range s.Undecided {
				fmt.Fprintln(w, "undecided:", u)
			}
			undecided += len(s.Undecided)
		}
	}
	if len(kept) == len(ids) {
		return kept[0]
	}
	for _, err := range kept {
		fmt.Fprintln(w, "skipped:", err)
	}
	if undecided > 0 {
		return fmt.Errorf("the manifest is rebuilt and Clew can start, but metrics may be wrong in the times of %s, named above", plural.Of(undecided, "undecided block"))
	}
	return nil
}

// recordFlushed saves in the data directory what a manifest covers, before it is replaced. The
// spans of a block that the rebuild leaves out would otherwise come back from the WAL.
func (o *flags) recordFlushed(cmd *cobra.Command, store backend.Store, id tenant.ID, listMode bool) error {
	c, err := o.load()
	if err != nil {
		return err
	}
	manifests, err := manifest.Open(store, manifest.Options{ListMode: listMode})
	if err != nil {
		return err
	}
	old, err := manifests.Read(cmd.Context(), id, 0) // a damaged manifest reads as empty
	if err != nil && !isDamage(store, err) {
		return fmt.Errorf("nothing was replaced: %w", err)
	}
	if err := ingester.RecordFlushed(cmd.Context(), vfs.OS{}, c.IngesterDir(), id, old); err != nil {
		return fmt.Errorf("record what is flushed in %s: %w", c.IngesterDir(), err)
	}
	return nil
}

// isDamage reports whether reading a manifest again would fail in the same way.
func isDamage(store backend.Store, err error) bool {
	return store.Local() || errors.Is(err, manifest.ErrCorrupt) || errors.Is(err, manifest.ErrNewer) || errors.Is(err, backend.ErrNotFound)
}

func (w *manifestChange) ops() (ops []manifest.Op) {
	if w.unpin != "" {
		ops = append(ops, manifest.DropPin{Name: w.unpin})
	}
	if w.pin != "" {
		ops = append(ops, manifest.AddPin{Name: w.pin})
	}
	return ops
}

// writableStore opens the configured store for changing manifests, and reports whether it lacks
// conditional writes. Only one process at a time can write to a local store.
func (o *flags) writableStore(cmd *cobra.Command) (store backend.Store, unconditional bool, err error) {
	c, err := o.load()
	if err != nil {
		return nil, false, err
	}
	store, unconditional, err = stores.OpenToEdit(cmd.Context(), &c.Storage, c.DataDir)
	if errors.Is(err, vfs.ErrLocked) {
		err = fmt.Errorf("%w; stop it, or let it set the pin: curl -X PUT localhost:%d/pins/NAME", err, c.Ports.Tempo)
	}
	return store, unconditional, err
}

// Pin applies pin operations to the manifests of the given tenants and prints the results. While a pin
// exists, the objects of blocks that leave the manifest are not deleted.
func Pin(ctx context.Context, w io.Writer, manifests *manifest.Manifests, ids []tenant.ID, ops ...manifest.Op) error {
	for _, id := range ids {
		s, err := manifests.Commit(ctx, id, ops...)
		if err == nil && len(s.Pins) > 0 { // a backup omits the manifest, and may lose the times of the files
			err = manifests.BackUpTimes(ctx, id, s, nil)
		}
		if err != nil {
			return err
		}
		fmt.Fprintf(w, "%s: version %d, %s, %s\n", id, s.Version, plural.Of(len(s.Blocks), "block"), plural.Of(len(s.Pins), "pin"))
	}
	return nil
}
