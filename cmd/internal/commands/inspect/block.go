package inspect

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/oklog/ulid/v2"
	"github.com/spf13/cobra"

	"github.com/clewtrace/clew/cmd/internal/status"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/versions"
)

func newBlockCommand() *cobra.Command {
	var o flags
	var of, index string
	cmd := &cobra.Command{
		Use: "block ULID|FOLDER", Short: "Show a block's contents and what takes up its space", Args: cobra.ExactArgs(1),
		Long: `Read a whole block and print its attributes, columns and services, the largest
first, with encodings, distinct values and the state of its bloom filters.

Name the block by its ULID in the configured store, or by its folder.`,
		Example: `  clew inspect block 01KE5B3PT000000000000000V1 --tenant acme
  clew inspect block backup/store/acme/blocks/01KE5B3PT000000000000000V1 --verify
  clew inspect block 01KE5B3PT000000000000000V1 --output json | jq '.attributes[:5]'
  clew inspect block 01KE5B3PT000000000000000V1 --rebuild-index index`,
		RunE: func(cmd *cobra.Command, args []string) error {
			b, err := o.openBlock(cmd, args[0], of)
			if err != nil {
				return err
			}
			defer b.store.Close()
			switch {
			case index != "":
				return b.rebuildIndex(cmd, index)
			case o.verify:
				return o.verifyBlock(cmd, b)
			}
			r, err := block.Inspect(cmd.Context(), b, b.meta)
			if err != nil {
				return err
			}
			return o.Print(cmd.OutOrStdout(), &status.View{Data: r, Sections: blockSections(r)})
		},
	}
	cmd.Flags().StringVar(&of, "tenant", string(tenant.Single), "the block's tenant, if the block is named by its ULID")
	cmd.Flags().StringVar(&index, "rebuild-index", "", "rebuild the block's index from data.parquet, and write it to this new file")
	o.register(cmd, "check all objects, and that index and bloom filters agree with data.parquet")
	return cmd
}

// storedBlock is a block in a store. It implements block.LocalObjects.
type storedBlock struct {
	store  backend.Store
	prefix string
	meta   *block.Meta
}

// ReadRange implements block.Objects.
func (b *storedBlock) ReadRange(ctx context.Context, object string, off, length int64) ([]byte, error) {
	return b.store.ReadRange(ctx, b.prefix+object, off, length)
}

// Local implements block.LocalObjects.
func (b *storedBlock) Local() bool { return b.store.Local() }

// openBlock finds a block by its folder, or by its ULID among a tenant's spans and log records.
func (o *flags) openBlock(cmd *cobra.Command, name, of string) (*storedBlock, error) {
	var store backend.Store
	var prefix string
	id, err := ulid.ParseStrict(name)
	if err == nil {
		var t tenant.ID
		if t, err = tenant.ParseStored(of); err != nil {
			return nil, err
		}
		prefix = backend.BlockPrefix(t, id)
		store, err = o.store()
		if err == nil && hasBlock(cmd.Context(), store, t.Logs(), id) {
			prefix = backend.BlockPrefix(t.Logs(), id)
		}
	} else {
		var folder string
		if folder, err = filepath.Abs(name); err != nil {
			return nil, err
		}
		prefix = filepath.Base(folder) + "/"
		store, err = local.OpenReadOnly(vfs.ReadOnly{}, filepath.ToSlash(filepath.Dir(folder)))
	}
	if err != nil {
		return nil, err
	}
	b, err := readBlock(cmd.Context(), store, prefix)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open block %s: %w", name, err), store.Close())
	}
	return b, nil
}

func hasBlock(ctx context.Context, store backend.Store, t tenant.ID, id ulid.ULID) bool {
	_, _, err := store.Read(ctx, backend.BlockPrefix(t, id)+block.MetaObject, "")
	return err == nil
}

// readBlock reads a block's meta.json.
func readBlock(ctx context.Context, store backend.Store, prefix string) (*storedBlock, error) {
	raw, _, err := store.Read(ctx, prefix+block.MetaObject, "")
	if err != nil {
		return nil, err
	}
	m, err := block.ParseMeta(raw)
	return &storedBlock{store, prefix, m}, err
}

// check verifies the block and returns its problems, without the block ID as a prefix.
func (b *storedBlock) check(ctx context.Context) []string {
	out := []string{}
	for _, err := range block.Check(ctx, b, b.meta) {
		out = append(out, strings.TrimPrefix(err.Error(), fmt.Sprintf("open block %s: ", b.meta.Block)))
	}
	return out
}

// verifyBlock verifies a block and prints the problems.
func (o *flags) verifyBlock(cmd *cobra.Command, b *storedBlock) error {
	data := struct {
		Block   ulid.ULID `json:"block"`
		Tenant  tenant.ID `json:"tenant"`
		Spans   uint64    `json:"spans"`
		Bytes   uint64    `json:"bytes"`
		Damaged []string  `json:"damage"`
	}{b.meta.Block, b.meta.Tenant, b.meta.Rows, 0, b.check(cmd.Context())}
	for _, o := range b.meta.Objects {
		data.Bytes += o.Size
	}
	if err := cmd.Context().Err(); err != nil {
		return err
	}
	err := o.Print(cmd.OutOrStdout(), &status.View{Data: data, Sections: []status.Section{
		{Facts: []status.Fact{
			{Name: "Block", Value: status.Text(fmt.Sprintf("%s of %s", data.Block, data.Tenant))},
			{Name: "Read", Value: status.Text(fmt.Sprintf("%s in %s, %s", status.Bytes(data.Bytes).Text, plural.Of(len(b.meta.Objects), "object"), plural.Of(data.Spans, "span")))},
		}},
		{Table: damageTable(data.Damaged)},
	}})
	if err == nil && len(data.Damaged) > 0 {
		err = ErrDamage
	}
	return err
}

// rebuildIndex writes the index to a new file.
func (b *storedBlock) rebuildIndex(cmd *cobra.Command, name string) error {
	if b.meta.Format < block.FormatVersion() {
		return fmt.Errorf("block %s has format %d, which this release reads but does not write: run this command with clew %s, and replace the index with its result; "+
			"the compactor then rewrites the block in format %d", b.meta.Block, b.meta.Format, versions.OldestRelease, block.FormatVersion())
	}
	index, err := block.RebuildIndex(cmd.Context(), b, b.meta)
	lost := err
	if err != nil && !errors.Is(err, block.ErrRemovedLost) {
		return err
	}
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, vfs.FileMode)
	if err != nil {
		return err
	}
	_, err = f.Write(index)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	if lost != nil {
		return fmt.Errorf("%w; %s has everything else, but metrics would lack %s; restore the index from a backup if you have one", lost, name, plural.Of(b.meta.Removed, "removed span"))
	}
	was, _ := b.meta.Object(block.IndexObject)
	if crc := crc32.Checksum(index, crc32.MakeTable(crc32.Castagnoli)); crc != was.CRC || uint64(len(index)) != was.Size {
		return fmt.Errorf("%s is equivalent to the original index of block %s, but its bytes differ (%d, not %d): the block was written by another version of clew; rebuild it with that one", name, b.meta.Block, len(index), was.Size)
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s is the index of block %s as it was written\n", name, b.meta.Block)
	return err
}

// blockSections formats a block report, with the most important sections first.
func blockSections(r *block.Report) []status.Section {
	m := r.Meta
	total := uint64(0)
	for _, o := range m.Objects {
		total += o.Size
	}
	share := func(n uint64) status.Cell { return percent(float64(n) / float64(max(total, 1))) }
	perSpan := func(n uint64) status.Cell {
		return status.Cell{Text: fmt.Sprintf("%.2f", float64(n)/float64(max(m.Rows, 1))), Number: true}
	}
	facts := []status.Fact{
		{Name: "Block", Value: status.Text(fmt.Sprintf("%s of %s", m.Block, m.Tenant))},
		{Name: "Spans", Value: status.Text(plural.Of(m.Rows, "span") + " in " + plural.Of(m.Traces, "trace"))},
		{Name: "Size", Value: status.Text(fmt.Sprintf("%s, %s bytes a span", status.Bytes(total).Text, perSpan(total).Text))},
	}
	if m.Removed > 0 {
		facts = append(facts, status.Fact{Name: "Removed", Value: status.Text(plural.Of(m.Removed, "span") + ", which the rollups still count")})
	}
	if m.Normal.Rows > 0 {
		facts = append(facts, status.Fact{Name: "Times", Value: status.Text(nanoTime(m.Normal.MinStart).Text + " to " + nanoTime(m.Normal.MaxEnd).Text)})
	}
	if m.Wild.Traces > 0 {
		facts = append(facts, status.Fact{Name: "Out of window", Value: status.Text(plural.Of(m.Wild.Traces, "trace"))})
	}
	made := fmt.Sprintf("%s, level %d", status.Time(m.Created).Text, m.Level)
	if len(m.Lineage) > 0 {
		made += ", of " + plural.Of(len(m.Lineage), "block")
	}
	facts = append(facts, status.Fact{Name: "Written", Value: status.Text(made)})

	columns := &status.Table{Columns: []string{"Column", "Size", "Share", "Bytes/span", "Values", "Distinct", "Encoding"}}
	for i := range r.Columns {
		c := &r.Columns[i]
		columns.Rows = append(columns.Rows, []status.Cell{status.Key(c.Name), status.Bytes(c.Bytes), share(c.Bytes), perSpan(c.Bytes),
			status.Count(c.Values), about(c.Distinct), status.Text(strings.Join(c.Encodings, ", "))})
	}
	attributes := &status.Table{Columns: []string{"Attribute", "Size", "Share", "Values", "Distinct", "Type", "In"}, Empty: "No span has attributes."}
	for i := range r.Attributes {
		a := &r.Attributes[i]
		in := a.Column
		if a.Own {
			in = "own column"
		}
		attributes.Rows = append(attributes.Rows, []status.Cell{status.Key(a.Key), status.Bytes(a.TotalBytes()), share(a.TotalBytes()), status.Count(a.Values), about(a.Distinct),
			status.Text(a.Type), status.Text(in)})
	}
	services := &status.Table{Columns: []string{"Service", "Spans", "Errors", "Operations"}}
	for _, s := range r.Services {
		services.Rows = append(services.Rows, []status.Cell{status.Key(s.Service), status.Count(s.Spans), status.Count(s.Errors), status.Count(s.Operations)})
	}
	return []status.Section{{Facts: facts}, {Table: blockObjects(r, share)}, {Table: attributes}, {Table: columns}, {Table: services}, {Table: blockBlooms(r)}}
}

// blockObjects returns a table of the block's objects. The row of the index lists its sections.
func blockObjects(r *block.Report, share func(uint64) status.Cell) *status.Table {
	t := &status.Table{Columns: []string{"Object", "Size", "Share", "Holds"}}
	tables := make([]string, 0, len(r.Tables))
	for _, e := range r.Tables {
		tables = append(tables, fmt.Sprintf("%s %s", status.Count(e.Entries).Text, e.Name))
	}
	holds := map[string]string{
		block.DataObject:  plural.Of(len(r.Columns), "column") + ", " + plural.Of(len(r.RowGroups), "row group"),
		block.IndexObject: strings.Join(tables, ", "),
	}
	if r.SQLBytes > 0 {
		holds[block.DataObject] += ", " + status.Bytes(r.SQLBytes).Text + " of JSON for SQL engines"
	}
	for _, o := range r.Meta.Objects {
		if what, ok := holds[o.Name]; ok {
			t.Rows = append(t.Rows, []status.Cell{status.Code(o.Name), status.Bytes(o.Size), share(o.Size), status.Text(what)})
		}
	}
	blooms, traces := uint64(0), uint64(0)
	for _, b := range r.Blooms {
		blooms, traces = blooms+b.Bytes, traces+b.Traces
	}
	t.Rows = append(t.Rows, []status.Cell{status.Code(fmt.Sprintf("%d × bloom", len(r.Blooms))), status.Bytes(blooms), share(blooms), status.Text(plural.Of(traces, "trace"))})
	return t
}

func blockBlooms(r *block.Report) *status.Table {
	t := &status.Table{Columns: []string{"Bloom", "Size", "Traces", "Bits set", "False positives"}}
	for i, b := range r.Blooms {
		t.Rows = append(t.Rows, []status.Cell{status.Code(block.BloomObject(i)), status.Bytes(b.Bytes), status.Count(b.Traces), percent(b.Fill),
			{Text: fmt.Sprintf("%.2f %%", 100*b.FalsePositives), Number: true}})
	}
	return t
}

// about returns a cell with a distinct count. It marks large counts as estimates.
func about(n uint64) status.Cell {
	c := status.Count(n)
	if n > block.ExactDistinct {
		c.Text = "~" + c.Text
	}
	return c
}

func percent(share float64) status.Cell {
	return status.Cell{Text: fmt.Sprintf("%.1f %%", 100*share), Number: true}
}

func nanoTime(ns uint64) status.Cell { return status.Time(time.Unix(0, int64(ns))) }
