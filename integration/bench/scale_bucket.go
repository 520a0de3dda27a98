package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// inBucket runs each heavy query over the day in a bucket with added latency: first on a server with empty
// caches, and then after a restart that keeps the disk cache.
func (d *day) inBucket(out io.Writer) error {
	d.close()
	place, err := d.l.newStoreLocation(true)
	if err != nil {
		return err
	}
	if err := d.read(func(from backend.Store, list *manifest.State) error { return d.copyTo(place, from, list) }); err != nil {
		return err
	}
	place.settings = append(place.settings, longTimeoutServer...)
	distant, err := d.l.moveAway(&remote{place: place})
	if err != nil {
		return err
	}
	defer distant.close()
	fmt.Fprintf(out, "\n| the whole day, %v away | nothing read yet (CPU time) | after a restart |\n|---|---|---|\n", distance)
	for _, q := range slices.DeleteFunc(questions(), func(q question) bool { return !q.heavy }) {
		var cells []string
		for _, restart := range []func(*lab) error{distant.restart, distant.restartWarm} {
			if err := restart(d.l); err != nil {
				return err
			}
			cell, err := d.askRemote(distant, q)
			if err != nil {
				return fmt.Errorf("%s: %w", q.what, err)
			}
			cells = append(cells, cell)
		}
		fmt.Fprintf(out, "| %s | %s |\n", strings.ReplaceAll(q.what, "|", `\|`), strings.Join(cells, " | "))
	}
	return nil
}

// askRemote runs a query once, and formats its cost.
func (d *day) askRemote(distant *distantStore, q question) (string, error) {
	in := d.newest(d.length)
	distant.bucket.reset()
	r, err := distant.server.ask(d.l.ctx, q.port, q.path(in))
	if err = cmp.Or(err, incomplete(r)); err != nil {
		return firstLine(err.Error()), d.l.ctx.Err()
	}
	if q.check != nil {
		err = q.check(r.body, in, d.truth)
	}
	if err != nil {
		return "", err
	}
	seen := distant.bucket.reset()
	if err := distant.server.waitQuiet(d.l.ctx); err != nil { // the server is still writing its disk cache
		return "", err
	}
	spent, err := distant.server.spent()
	return fmt.Sprintf("%s (%s), %d requests in %d waves, %.0f MB", seconds(r.took), seconds(r.cpu), len(seen), rounds(seen), spent.bytes/1e6), err
}

// copyTo copies the blocks of a manifest and their cross-block indexes.
func (d *day) copyTo(place *storeLocation, from backend.Store, list *manifest.State) (err error) {
	ctx := d.l.ctx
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
