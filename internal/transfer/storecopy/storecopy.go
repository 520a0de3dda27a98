// Package storecopy copies all data of one store into another, for clew store copy.
//
// The destination's identity marks it as unfinished until every object is verified, so no process
// starts with half of the data. A copy keeps no other state: run again, it compares each object and
// writes those that are missing or differ. At the end the identity names the source, which lets the
// data directories of the source start with the destination.
package storecopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/clewtrace/clew/internal/cluster/logouts"
	"github.com/clewtrace/clew/storage/backend"
)

var (
	// ErrRefused reports a copy that was not started. Nothing was written.
	ErrRefused = errors.New("nothing was copied")
	// ErrSourceChanged reports a source that was written to during the copy.
	ErrSourceChanged = errors.New("the source changed during the copy")
)

// Options say how to copy.
type Options struct {
	// Cluster is the cluster ID that the destination must have; empty: any of the source's and
	// OwnClusters.
	Cluster string
	// OwnClusters are further IDs under which this installation may have claimed the destination.
	OwnClusters []string
	// Merge allows a destination with other data, and adds the source's data to it.
	Merge bool
	// Distinct promises that the two stores of a merge never held the same spans. Their counts can then be
	// added up, and a deletion in one cannot have been meant for the data of the other.
	Distinct bool
	// ListMode says that the destination ignores the conditions of writes.
	ListMode bool
	// Concurrency is the number of objects in flight, at least 1.
	Concurrency int
	Progress    *Progress    // may be nil
	Logger      *slog.Logger // for warnings; may be nil
}

// Result describes a finished copy.
type Result struct {
	Identity *backend.Identity // of the destination
	Source   backend.Contents
	Merged   bool // the destination had other data, and has kept it
	// HadRoster is true if the source belongs to a cluster with a ring.
	HadRoster bool
	// Omitted is what the destination has not got, by tenant. Without a merge, the only cause is Incomplete.
	Omitted []Omission
	// Deletions counts the deletions of the source that a merge has added to the destination.
	Deletions int
}

// maxOrigins bounds the sources that an identity remembers.
const maxOrigins = 16

// job is one run of Copy.
type job struct {
	Options
	mover
	from, to       *backend.Identity // to is nil if the destination has none
	toTag          backend.Tag
	source, target backend.Contents // at the beginning

	deletions int
	mu        sync.Mutex
	omitted   []Omission
}

// Copy makes dst hold the data of src. It changes no data of src; in a bucket it counts the copy in
// the identity. After an error other than ErrRefused, calling it again resumes the copy. A copy
// that has left data out returns no error, but Result.Omitted.
func Copy(ctx context.Context, src, dst backend.Store, o Options) (*Result, error) {
	o.Progress, o.Logger = cmp.Or(o.Progress, new(Progress)), cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	j := &job{Options: o, src: src, dst: dst, concurrency: o.Concurrency, progress: o.Progress}
	id, merge, err := j.plan(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrRefused, err)
	}
	j.keeps = func(ctx context.Context, o backend.Object) (bool, error) { return j.keepsOwn(ctx, o, merge) }
	o.Progress.TotalObjects.Store(int64(j.source.Objects))
	o.Progress.TotalBytes.Store(j.source.Bytes)
	origin := backend.Origin{ID: j.from.StoreID(), Cluster: j.from.Cluster}
	if !src.Local() {
		if origin.Copy, err = j.countCopy(ctx); err != nil {
			return nil, err
		}
	}
	if merge {
		err = j.eachTenant(ctx, (*tenantMerge).run)
	} else {
		id.SetCopying(true)
		id.CopiedFrom = withOrigins(nil, origin)
		if err = backend.WriteIdentity(ctx, dst, id, j.toTag); err == nil {
			err = j.mirror(ctx)
		}
	}
	if err == nil {
		err = logouts.Copy(ctx, src, dst)
	}
	if err == nil || errors.Is(err, backend.ErrNotFound) || errors.Is(err, errDiffers) {
		err = cmp.Or(j.checkSourceUnchanged(ctx), err)
	}
	if err == nil && !merge {
		err = j.checkMirror(ctx)
	}
	if err != nil {
		return nil, err
	}
	origin.Digest = j.source.Digest
	id.SetCopying(false)
	origins := append(j.from.CopiedFrom, origin)
	for i := range origins {
		origins[i].Partial = origins[i].Partial || merge && len(j.omitted) > 0
	}
	id.CopiedFrom = withOrigins(id.CopiedFrom, origins...)
	_, tag, err := backend.ReadIdentity(ctx, dst)
	if err == nil {
		err = backend.WriteIdentity(ctx, dst, id, tag)
	}
	if err != nil {
		return nil, err
	}
	_, noRoster := src.Stat(ctx, backend.RosterKey)
	slices.SortFunc(j.omitted, func(a, b Omission) int {
		return cmp.Or(cmp.Compare(a.Tenant, b.Tenant), cmp.Compare(a.Cause, b.Cause), cmp.Compare(a.Text, b.Text))
	})
	return &Result{Identity: id, Source: j.source, Merged: merge, HadRoster: noRoster == nil, Omitted: j.omitted, Deletions: j.deletions}, nil
}

// withOrigins appends origins to a list, in place of older records of the same stores.
func withOrigins(list []backend.Origin, more ...backend.Origin) []backend.Origin {
	for _, o := range more {
		list = append(slices.DeleteFunc(list, func(old backend.Origin) bool { return old.ID == o.ID }), o)
	}
	return list[max(0, len(list)-maxOrigins):]
}

// countCopy increments the count of copies in the source bucket, and returns it. A process that
// writes to the source afterwards records the count, and then refuses this copy as outdated.
func (j *job) countCopy(ctx context.Context) (uint64, error) {
	var err error
	for range 3 {
		id, tag, failed := backend.ReadIdentity(ctx, j.src)
		if id == nil {
			return 0, cmp.Or(failed, ErrSourceChanged)
		}
		id.Copies++
		if err = backend.WriteIdentity(ctx, j.src, id, tag); err == nil {
			return id.Copies, nil
		}
	}
	j.Logger.Warn("the source cannot be written to, so Clew will not notice if it is used again after this copy", "err", err)
	return j.from.Copies + 1, ctx.Err()
}

func (j *job) checkSourceUnchanged(ctx context.Context) error {
	now, err := backend.ReadContents(ctx, j.src)
	if err == nil && now.Digest != j.source.Digest || errors.Is(err, backend.ErrNotFound) {
		return fmt.Errorf("%w: stop every Clew process that uses %s", ErrSourceChanged, j.src)
	}
	j.source.Foreign, j.source.FirstForeign = now.Foreign, now.FirstForeign // the destination may lie within the source's prefix
	return err
}
