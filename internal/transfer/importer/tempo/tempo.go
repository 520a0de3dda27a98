// Package tempo reads the blocks of Grafana Tempo, in the encodings vParquet4 and vParquet5, as OTLP.
//
//	TENANT/UUID/meta.json      the encoding, the time range, and the keys of the dedicated columns
//	TENANT/UUID/data.parquet   one row for each trace, nested as rs (resources), ss (scopes) and Spans
//
// It only lists and reads, so Tempo may keep running.
package tempo

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"uuid"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/internal/transfer/importer"
	"github.com/clewtrace/clew/storage/backend"
)

const (
	metaObject      = "meta.json"
	compactedObject = "meta.compacted.json"
	dataObject      = "data.parquet"
	// metaReaders is the number of meta.json objects that are read at a time.
	metaReaders = 16
)

// meta is the part of meta.json that an import needs.
type meta struct {
	Format    string            `json:"format"`
	Start     time.Time         `json:"startTime"`
	End       time.Time         `json:"endTime"`
	Traces    int64             `json:"totalObjects"`
	Dedicated []dedicatedColumn `json:"dedicatedColumns"`
}

// dedicatedColumn gives a key to the next free dedicated column of a scope and a type. Both have defaults.
type dedicatedColumn struct {
	Scope string `json:"s"`
	Name  string `json:"n"`
	Type  string `json:"t"`
	// Early releases spell the fields out.
	LongScope string `json:"scope"`
	LongName  string `json:"name"`
	LongType  string `json:"type"`
}

// Tenant is the blocks of one of Tempo's tenants.
type Tenant struct {
	Units []importer.Unit
	// Traces and Bytes are the totals of the blocks. A trace counts once for each block that has it.
	Traces, Bytes int64
	// Compacted is the number of blocks that Tempo has replaced or expired. They are not in Units.
	Compacted int
	// Unfinished has the folders without meta.json, which are not in Units either. Tempo writes that object last,
	// and keeps the spans elsewhere until it has.
	Unfinished []string
}

// Tenants returns the names of the folders that have blocks.
func Tenants(ctx context.Context, store backend.Store) (names []string, err error) {
	folders, err := store.Folders(ctx, "")
	if err != nil {
		return nil, err
	}
	for _, name := range folders {
		blocks, err := store.Folders(ctx, name+"/")
		if err != nil {
			if store.Local() && name == "lost+found" {
				continue
			}
			return nil, err
		}
		if slices.ContainsFunc(blocks, isBlockID) {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("%s has no blocks of Tempo: name the folder or prefix that holds TENANT/BLOCK-ID/%s", store, metaObject)
	}
	return names, nil
}

func isBlockID(name string) bool {
	_, err := uuid.Parse(name)
	return err == nil
}

// block is one folder of a tenant.
type block struct {
	store              backend.Store
	folder             string // TENANT/UUID
	hasMeta, compacted bool
	size               int64 // of data.parquet; -1 if it is missing
	meta               meta
	err                error // why it cannot be read
}

// List reads the metadata of a tenant's blocks. A block that cannot be read becomes a unit that reports why.
func List(ctx context.Context, store backend.Store, tenant string) (*Tenant, error) {
	var blocks []*block
	byID := map[string]*block{}
	err := store.List(ctx, tenant+"/", func(o backend.Object) error {
		id, object, _ := strings.Cut(o.Key[len(tenant)+1:], "/")
		if !isBlockID(id) {
			return nil
		}
		b := byID[id]
		if b == nil {
			b = &block{store: store, folder: tenant + "/" + id, size: -1}
			byID[id], blocks = b, append(blocks, b)
		}
		b.hasMeta, b.compacted = b.hasMeta || object == metaObject, b.compacted || object == compactedObject
		if object == dataObject {
			b.size = o.Size
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	t := &Tenant{}
	for _, b := range blocks {
		switch {
		case b.hasMeta:
		case b.compacted:
			t.Compacted++
		default:
			t.Unfinished = append(t.Unfinished, b.folder)
		}
	}
	blocks = slices.DeleteFunc(blocks, func(b *block) bool { return !b.hasMeta })
	readers, ctx := errgroup.WithContext(ctx)
	readers.SetLimit(metaReaders)
	for _, b := range blocks {
		readers.Go(func() error {
			if b.err = b.readMeta(ctx); errors.Is(b.err, importer.ErrSourceDown) {
				return b.err
			}
			return ctx.Err()
		})
	}
	if err := readers.Wait(); err != nil {
		return nil, err
	}
	for _, b := range blocks {
		t.Units, t.Traces, t.Bytes = append(t.Units, b.unit()), t.Traces+b.meta.Traces, t.Bytes+max(b.size, 0)
	}
	return t, nil
}

func (b *block) readMeta(ctx context.Context) error {
	raw, _, err := b.store.Read(ctx, b.folder+"/"+metaObject, "")
	if err != nil {
		return b.readError(err)
	}
	if err := json.Unmarshal(raw, &b.meta); err != nil {
		b.meta = meta{}
		return fmt.Errorf("%s is damaged: %w", metaObject, err)
	}
	switch format := b.meta.Format; {
	case format == "":
		return fmt.Errorf("%s names no encoding, so it is not Tempo's", metaObject)
	case format != "vParquet4" && format != "vParquet5":
		return fmt.Errorf("its encoding is %.40q, and Clew reads only vParquet4 and vParquet5", format)
	case b.size < 0:
		return fmt.Errorf("%s is missing", dataObject)
	}
	return nil
}

// readError explains an error of the store. The client of a bucket has retried the request already.
func (b *block) readError(err error) error {
	switch {
	case errors.Is(err, backend.ErrNotFound):
		return fmt.Errorf("the block was compacted or deleted during the import, and the next run will read its successor: %w", err)
	case b.store.Local():
		return err
	}
	return fmt.Errorf("%w: %w", importer.ErrSourceDown, err)
}

func (b *block) unit() importer.Unit {
	u := importer.Unit{Key: "tempo " + b.folder, Name: "block " + b.folder, Times: importer.Always, Count: b.countSpans, Read: b.read}
	if m := &b.meta; m.End.Unix() > 0 && !m.End.Before(m.Start) { // in whole seconds
		u.Times = importer.Range{From: importer.Nanos(m.Start), To: importer.Nanos(m.End.Add(time.Second))}
	}
	return u
}
