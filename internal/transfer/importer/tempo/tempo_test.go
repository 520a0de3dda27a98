package tempo

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"
	"uuid"

	pq "github.com/parquet-go/parquet-go"

	"github.com/clewtrace/clew/internal/transfer/importer"
	it "github.com/clewtrace/clew/internal/transfer/importer/importertest"
	"github.com/clewtrace/clew/internal/transfer/importer/tempo/tempotest"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/backend/s3"
	"github.com/clewtrace/clew/storage/backend/s3test"
)

const v4, v5 = tempotest.V4, tempotest.V5

var started = time.Unix(1_900_000_000, 0)

// storeWith returns a store with one block that has some objects.
func storeWith(t *testing.T, objects map[string]string) backend.Store {
	store := it.Must(local.Open(vfs.NewMemory(), "tempo"))
	t.Cleanup(func() { store.Close() })
	addBlock(store, "acme", objects)
	return store
}

func addBlock(store backend.Store, tenant string, objects map[string]string) {
	folder := tenant + "/" + uuid.New().String() + "/"
	for name, content := range objects {
		it.Must(0, store.Put(context.Background(), folder+name, []byte(content)))
	}
}

func onlyUnit(t *testing.T, store backend.Store) importer.Unit {
	t.Helper()
	units := it.Must(List(t.Context(), store, "acme")).Units
	if len(units) != 1 {
		t.Fatalf("%d units", len(units))
	}
	return units[0]
}

func TestReadsBothEncodings(t *testing.T) {
	for _, e := range []tempotest.Encoding{v4, v5} {
		t.Run(string(e), func(t *testing.T) {
			data, want := e.File(3, 150, started) // more entries than a cursor decodes at a time
			u := onlyUnit(t, storeWith(t, map[string]string{metaObject: e.Meta(started), dataObject: string(data)}))
			if from := uint64(1_900_000_000e9); u.Times != (importer.Range{From: from, To: from + uint64(2*time.Second)}) {
				t.Errorf("times: %v", u.Times)
			}
			if n := it.Must(u.Count(t.Context())); n != 900 {
				t.Errorf("%d spans", n)
			}
			out := &it.Output{Done: map[int]bool{1: true}}
			if err := u.Read(t.Context(), importer.Always, out); err != nil || len(out.Problems) > 0 {
				t.Fatal(err, out.Problems)
			}
			it.SameSpans(t, out.OTLP, slices.Concat(want[0], want[2]))
		})
	}
}

func TestReadsBucketWithoutWriting(t *testing.T) {
	bucket := it.Must(s3.Open(s3test.Start(t).Config(), "tempo", nil))
	defer bucket.Close()
	data, want := v4.File(2, 3, started)
	addBlock(bucket, "acme", map[string]string{metaObject: v4.Meta(started), dataObject: string(data)})
	store := backend.Guard(bucket, func(context.Context) error {
		t.Error("the import writes to Tempo's bucket")
		return errors.ErrUnsupported
	})
	out := &it.Output{}
	if names := it.Must(Tenants(t.Context(), store)); !slices.Equal(names, []string{"acme"}) {
		t.Errorf("tenants: %v", names)
	}
	it.Must(0, onlyUnit(t, store).Read(t.Context(), importer.Always, out))
	it.SameSpans(t, out.OTLP, slices.Concat(want...))
}

func TestLists(t *testing.T) {
	store := storeWith(t, map[string]string{metaObject: v5.Meta(started), dataObject: "12345"})
	addBlock(store, "acme", map[string]string{compactedObject: v5.Meta(started), dataObject: "1"})
	addBlock(store, "acme", map[string]string{dataObject: "1"})
	addBlock(store, "acme-2", map[string]string{metaObject: v4.Meta(started), dataObject: "1"})
	for _, key := range []string{"tempo_cluster_seed.json", "acme/index.json.gz", "overrides/acme/overrides.json"} {
		it.Must(0, store.Put(t.Context(), key, []byte("{}")))
	}
	if names := it.Must(Tenants(t.Context(), store)); !slices.Equal(names, []string{"acme", "acme-2"}) {
		t.Errorf("tenants: %v", names)
	}
	if got := it.Must(List(t.Context(), store, "acme")); len(got.Units) != 1 || got.Compacted != 1 || len(got.Unfinished) != 1 || got.Traces != 7 || got.Bytes != 5 {
		t.Errorf("%+v", got)
	}
	if _, err := Tenants(t.Context(), storeWith(t, nil)); err == nil || !strings.Contains(err.Error(), "TENANT/BLOCK-ID/meta.json") {
		t.Errorf("an empty folder: %v", err)
	}
}

func TestNamesWhatItCannotRead(t *testing.T) {
	data, _ := v5.File(1, 2, started)
	var foreign bytes.Buffer
	it.Must(0, pq.Write(&foreign, []struct{ Order int }{{1}}))
	for want, objects := range map[string]map[string]string{
		`its encoding is "vParquet3"`:     {metaObject: tempotest.Encoding("vParquet3").Meta(started), dataObject: string(data)},
		`its encoding is "v2"`:            {metaObject: tempotest.Encoding("v2").Meta(started), "data": "x"},
		"meta.json is damaged":            {metaObject: "{", dataObject: string(data)},
		"meta.json names no encoding":     {metaObject: "{}", dataObject: string(data)},
		"data.parquet is missing":         {metaObject: v5.Meta(started)},
		"data.parquet: parquet: file too": {metaObject: v5.Meta(started), dataObject: ""},
		"data.parquet: parquet: ":         {metaObject: v5.Meta(started), dataObject: string(data[:len(data)/2])},
		"the column TraceID is missing":   {metaObject: v5.Meta(started), dataObject: foreign.String()},
	} {
		u := onlyUnit(t, storeWith(t, objects))
		if err := u.Read(t.Context(), importer.Always, &it.Output{}); err == nil || !strings.Contains(err.Error(), want) || !strings.HasPrefix(u.Name, "block acme/") {
			t.Errorf("%s: got %v, want %q", u.Name, err, want)
		}
	}
}

// TestDamagedPage changes a span ID, which only the page's checksum can show.
func TestDamagedPage(t *testing.T) {
	data, want := v5.File(2, 2, started)
	data[bytes.Index(data, []byte("1234567822222222"))] ^= 1
	out := &it.Output{}
	err := onlyUnit(t, storeWith(t, map[string]string{metaObject: v5.Meta(started), dataObject: string(data)})).Read(t.Context(), importer.Always, out)
	if err != nil || len(out.Problems) != 1 || !strings.Contains(out.Problems[0], "row group 1 of 2: column rs.ss.Spans.SpanID") || !strings.Contains(out.Problems[0], "checksum") {
		t.Errorf("%v, %q", err, out.Problems)
	}
	it.SameSpans(t, out.OTLP, want[1])
}

// failingBucket is a bucket that answers only the first reads of ranges.
type failingBucket struct {
	backend.Store
	reads *int
}

func (failingBucket) Local() bool { return false }

func (b failingBucket) ReadRange(ctx context.Context, key string, off, length int64) ([]byte, error) {
	if *b.reads--; *b.reads < 0 {
		return nil, errors.New("connection refused")
	}
	return b.Store.ReadRange(ctx, key, off, length)
}

func TestOutageIsNotDamage(t *testing.T) {
	data, _ := v5.File(1, 2, started)
	for _, reads := range []int{0, 10} {
		store := failingBucket{storeWith(t, map[string]string{metaObject: v5.Meta(started), dataObject: string(data)}), &reads}
		if err := onlyUnit(t, store).Read(t.Context(), importer.Always, &it.Output{}); !errors.Is(err, importer.ErrSourceDown) {
			t.Errorf("got %v", err)
		}
	}
}
