package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/scale"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// bucketDay is the day of scale, with the lab that has the bucket.
type bucketDay struct {
	*scale.Day
	lab *lab
}

func scaleBucketPart(l *lab, out io.Writer) error {
	measure := func(d *scale.Day, out io.Writer) error { return (&bucketDay{d, l}).inBucket(out) }
	return scale.OnDay(measure)(l.Rig, out)
}

// inBucket runs each heavy query over the day in a bucket with added latency: first on a server with empty
// caches, and then after a restart that keeps the disk cache.
func (d *bucketDay) inBucket(out io.Writer) error {
	d.Close()
	place, err := d.lab.newStoreLocation(true)
	if err != nil {
		return err
	}
	if err := d.Read(func(from backend.Store, list *manifest.State) error { return d.copyTo(place, from, list) }); err != nil {
		return err
	}
	place.settings = append(place.settings, scale.LongTimeoutServer...)
	distant, err := d.lab.moveAway(&remote{place: place})
	if err != nil {
		return err
	}
	defer distant.close()
	fmt.Fprintf(out, "\n| the whole day, %v away | nothing read yet (CPU time) | after a restart |\n|---|---|---|\n", distance)
	for _, q := range slices.DeleteFunc(scale.Questions(), func(q scale.Question) bool { return !q.Heavy }) {
		var cells []string
		for _, restart := range []func(*lab) error{distant.restart, distant.restartWarm} {
			if err := restart(d.lab); err != nil {
				return err
			}
			cell, err := d.askRemote(distant, q)
			if err != nil {
				return fmt.Errorf("%s: %w", q.What, err)
			}
			cells = append(cells, cell)
		}
		fmt.Fprintf(out, "| %s | %s |\n", strings.ReplaceAll(q.What, "|", `\|`), strings.Join(cells, " | "))
	}
	return nil
}

// askRemote runs a query once, and formats its cost.
func (d *bucketDay) askRemote(distant *distantStore, q scale.Question) (string, error) {
	in := d.Newest(d.Length)
	distant.bucket.reset()
	r, err := distant.server.Ask(d.lab.Ctx, q.Port, q.Path(in))
	if err = cmp.Or(err, scale.Incomplete(r)); err != nil {
		return harness.FirstLine(err.Error()), d.lab.Ctx.Err()
	}
	if q.Check != nil {
		err = q.Check(r.Body, in, d.Truth)
	}
	if err != nil {
		return "", err
	}
	seen := distant.bucket.reset()
	if err := distant.server.WaitQuiet(d.lab.Ctx); err != nil { // the server is still writing its disk cache
		return "", err
	}
	spent, err := spentOf(distant.server)
	return fmt.Sprintf("%s (%s), %d requests in %d waves, %.0f MB", harness.Seconds(r.Took), harness.Seconds(r.CPU), len(seen), rounds(seen), spent.bytes/1e6), err
}

// copyTo copies the blocks of a manifest and their cross-block indexes.
func (d *bucketDay) copyTo(place *storeLocation, from backend.Store, list *manifest.State) (err error) {
	ctx := d.lab.Ctx
	metas, err := readMetas(ctx, from)
	if err != nil {
		return err
	}
	to, err := place.open()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, to.Close()) }()
	if err := copyBlocks(ctx, to, from, slices.DeleteFunc(metas, func(m *block.Meta) bool { return list.Block(m.Block) == nil })); err != nil {
		return err
	}
	return from.List(ctx, string(tenant.Single)+"/", func(o backend.Object) error {
		if o.Key != duplicates.TableKey(tenant.Single) && !strings.HasPrefix(o.Key, traceindex.Prefix(tenant.Single)) && !strings.HasPrefix(o.Key, corrections.Prefix(tenant.Single)) {
			return nil
		}
		b, err := from.ReadRange(ctx, o.Key, 0, o.Size)
		if err != nil {
			return err
		}
		return to.Put(ctx, o.Key, b)
	})
}
