package storecopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/archive"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// A mirror removes and replaces data of the destination. That is right where merges, retention or deletions
// have changed the source, and wrong where it is damaged. These checks tell the two apart before anything is written.

// refuseLosses returns an error if the destination would lose data that the source has lost by mistake.
func (j *job) refuseLosses(ctx context.Context) error {
	if j.target.Objects == 0 {
		return nil
	}
	if j.source.Objects == 0 {
		return fmt.Errorf("the source, %s, is empty, and would replace %d objects: %s", j.src, j.target.Objects, checkName)
	}
	tenants, err := tenantsOf(ctx, j.dst)
	if err != nil {
		return err
	}
	for _, id := range tenants {
		c := &lossCheck{job: j, id: id}
		if err := c.run(ctx); err != nil {
			// In a source that is in use, a block that is being deleted can look damaged.
			return cmp.Or(j.checkSourceUnchanged(ctx), err)
		}
	}
	return nil
}

const checkName = "check its name and prefix, or add --merge to keep the destination's data"

// lossCheck compares one tenant's data in the two stores.
type lossCheck struct {
	*job
	id tenant.ID
	// A manifest that is missing or unreadable has version 0.
	fromState, toState     *manifest.State
	fromFolders, toFolders blockFolders
}

func (c *lossCheck) run(ctx context.Context) error {
	for _, step := range []func(context.Context) error{
		c.readFolders, c.readManifests,
		c.checkBlocks, c.checkDocuments, c.checkReceipts, c.checkTombstones, c.checkQuarantine, c.checkArchive,
	} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// loss returns the refusal for some damage in the source.
func (c *lossCheck) loss(format string, args ...any) error {
	return fmt.Errorf("the source, %s, is damaged, and the destination would lose data of tenant %s: %s. Restore the source, copy it to an empty store, or add --merge to keep the destination's data",
		c.src, c.id, fmt.Sprintf(format, args...))
}

func (c *lossCheck) readFolders(ctx context.Context) (err error) {
	c.fromFolders, err = listBlocks(ctx, c.src, c.id)
	if err != nil {
		return err
	}
	c.toFolders, err = listBlocks(ctx, c.dst, c.id)
	return err
}

// readManifests accepts a source with blocks and no manifest, which may be a restored backup. Neither retention
// nor a deletion removes a tenant's manifest.
func (c *lossCheck) readManifests(ctx context.Context) error {
	exists, err := hasKeys(ctx, c.src, string(c.id)+"/manifest/")
	if err != nil {
		return err
	}
	if !exists && len(c.fromFolders) == 0 && len(c.toFolders) > 0 {
		return fmt.Errorf("the source, %s, has lost tenant %s, whose blocks the copy would delete from the destination: %s", c.src, c.id, checkName)
	}
	c.fromState, c.toState = new(manifest.State), new(manifest.State)
	to, unreadable := readManifest(ctx, c.dst, c.id)
	if unreadable == nil { // an unfinished copy may have a part of a manifest
		c.toState = to
	}
	if !exists {
		return nil
	}
	from, unreadable := readManifest(ctx, c.src, c.id)
	switch {
	case unreadable == nil:
		c.fromState = from
	case c.toState.Version > 0:
		return c.loss("%v", unreadable)
	}
	return nil
}

// isRemoved reports whether a manifest has given up a block, whose objects may then be in any state.
func isRemoved(s *manifest.State, b ulid.ULID) bool { return s.WasRemoved(b) || s.IsAborted(b) }

func (c *lossCheck) checkBlocks(ctx context.Context) error {
	var dropped []ulid.ULID // blocks that the destination would no longer have, or no longer list
	for _, b := range slices.SortedFunc(maps.Keys(c.toFolders), ulid.ULID.Compare) {
		listed := c.toState.Block(b) != nil
		if !listed && (isRemoved(c.toState, b) || !c.toFolders.isFinished(b)) {
			continue
		}
		live, present := c.fromState.Block(b) != nil, c.fromFolders[b] != nil
		if live || present && !isRemoved(c.fromState, b) {
			if err := c.checkObjects(ctx, b); err != nil {
				return err
			}
		}
		if !live && (!present || listed && c.fromState.Version > 0) {
			dropped = append(dropped, b)
		}
	}
	if len(dropped) == 0 {
		return nil
	}
	doubt, err := c.whyDropsAreDoubtful(ctx, dropped)
	if doubt != "" {
		return c.loss("it lacks %s, and %s", some("block", dropped), doubt)
	}
	return err
}

// checkObjects compares the sizes in a block that the source has not removed. The copy itself compares the
// bytes, and keeps the destination's where they are intact.
func (c *lossCheck) checkObjects(ctx context.Context, b ulid.ULID) error {
	own := c.toState.Block(b)
	for name, size := range c.toFolders[b] {
		there, exists := c.fromFolders[b][name]
		if exists && there == size {
			continue
		}
		intact, err := isIntact(ctx, c.dst, backend.BlockPrefix(c.id, b)+name)
		if err != nil {
			return err
		}
		if intact || own != nil && hasRecordedSize(own, name, size) {
			return c.loss("%s of block %s is missing or has the wrong size", name, b)
		}
	}
	theirs := c.fromState.Block(b)
	if own != nil && theirs != nil && isPlaceholder(theirs) && !isPlaceholder(own) {
		return c.loss("its manifest lists block %s as unreadable", b)
	}
	return nil
}

// whyDropsAreDoubtful returns "" if the source can be trusted to have merged or removed some blocks. No manifest
// says for long which block has the spans of another, so any damage is a reason for doubt.
func (c *lossCheck) whyDropsAreDoubtful(ctx context.Context, dropped []ulid.ULID) (string, error) {
	from, to := c.fromState, c.toState
	// Only a rebuild takes the version beyond the time of a block, in milliseconds. It forgets lost blocks.
	forgottenByRebuild := func(b ulid.ULID) bool {
		return to.Version > 0 && to.Version < b.Time() && b.Time() <= from.Version && !isRemoved(from, b)
	}
	isEarlierCopy := c.to != nil && c.to.Origin(c.from.StoreID()) != nil
	incomplete := c.fromFolders.incomplete(from)
	switch {
	case from.Version == 0:
		return "has no readable manifest", nil
	case len(incomplete) > 0:
		return "has lost objects of " + some("block", incomplete), nil
	case isEarlierCopy && from.Version < to.Version:
		return "its manifest is older than the destination's", nil
	case slices.ContainsFunc(dropped, forgottenByRebuild):
		return "its manifest was rebuilt since the last copy", nil
	}
	return c.verifyNewBlocks(ctx)
}

var errChecksum = errors.New("does not match its checksum")

// verifyNewBlocks reads the live blocks that only the source lists, and describes the first damage.
func (c *lossCheck) verifyNewBlocks(ctx context.Context) (damage string, err error) {
	prefix := string(c.id) + "/blocks/"
	err = c.each(ctx, c.src, prefix, func(ctx context.Context, o backend.Object) error {
		folder, name, _ := strings.Cut(o.Key[len(prefix):], "/")
		b, foreign := ulid.ParseStrict(folder)
		e := c.fromState.Block(b)
		if foreign != nil || e == nil || c.toState.Block(b) != nil || !slices.Contains(e.Objects(), name) {
			return nil
		}
		intact, err := isIntact(ctx, c.src, o.Key)
		if err == nil && !intact {
			return fmt.Errorf("%s %w", o.Key, errChecksum)
		}
		return err
	})
	if errors.Is(err, errChecksum) {
		return err.Error(), nil
	}
	return "", err
}

func (c *lossCheck) checkDocuments(ctx context.Context) error {
	for _, name := range permanentDocuments() {
		own, err := isReadable(ctx, c.dst, c.id, name)
		if err != nil {
			return err
		}
		if !own {
			continue
		}
		theirs, err := isReadable(ctx, c.src, c.id, name)
		if err != nil {
			return err
		}
		if !theirs {
			return c.loss("%s is missing or cannot be read", name)
		}
	}
	return nil
}

// checkArchive reads the source's versions of the destination's archived traces. One that the source's index
// does not name was released or deleted.
func (c *lossCheck) checkArchive(ctx context.Context) error {
	from, to := archiveAt(c.src, c.fromState), archiveAt(c.dst, c.toState)
	entries, unreadable := to.List(ctx, c.id)
	if unreadable != nil {
		return ctx.Err()
	}
	for _, e := range entries {
		id, err := trace.ParseID(e.TraceID)
		if err != nil {
			return err
		}
		_, _, damage := from.Read(ctx, c.id, id)
		if damage == nil {
			continue
		}
		_, _, unreadable = to.Read(ctx, c.id, id)
		if unreadable == nil {
			return c.loss("archived trace %s cannot be read: %v", e.TraceID, damage)
		}
	}
	return ctx.Err()
}

// archiveAt returns a store's archive, with the deletions of a given manifest.
func archiveAt(s backend.Store, state *manifest.State) *archive.Store {
	return archive.New(s, archive.DefaultConfig(), func(context.Context, tenant.ID) (*manifest.State, error) { return state, nil })
}
