package tempo

import (
	"bytes"
	"encoding/binary"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/distributor/otlpjson"
	"github.com/clewtrace/clew/internal/transfer/importer"
	it "github.com/clewtrace/clew/internal/transfer/importer/importertest"
	"github.com/clewtrace/clew/internal/transfer/importer/tempo/tempotest"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// recordedFolder returns the folder with blocks that a real Tempo has written, and with the spans that it was
// sent. It is CLEW_TEMPO_DATA, or shared/data/tempo in a folder above this one.
func recordedFolder(t testing.TB) string {
	effort.Require(t, effort.Full)
	effort.NoCache()
	if dir := os.Getenv("CLEW_TEMPO_DATA"); dir != "" {
		return dir
	}
	for d := it.Must(os.Getwd()); d != filepath.Dir(d); d = filepath.Dir(d) {
		dir := filepath.Join(d, "shared", "data", "tempo")
		if _, err := os.Stat(dir); err == nil {
			return dir
		}
	}
	t.Skip("Tempo's blocks are not there: set CLEW_TEMPO_DATA")
	return ""
}

func readRecorded(t testing.TB, e tempotest.Encoding) []byte {
	store := it.Must(local.OpenReadOnly(vfs.ReadOnly{}, filepath.Join(recordedFolder(t), string(e))))
	defer store.Close()
	out := &it.Output{}
	for _, u := range it.Must(List(t.Context(), store, "single-tenant")).Units {
		if err := u.Read(t.Context(), importer.Always, out); err != nil || len(out.Problems) > 0 {
			t.Fatal(err, out.Problems)
		}
	}
	return out.OTLP
}

// TestBlocksOfRealTempo compares each span with what was sent, except for the fields that Tempo does not store.
func TestBlocksOfRealTempo(t *testing.T) {
	dir := recordedFolder(t)
	z := it.Must(zstd.NewReader(bytes.NewReader(it.Must(os.ReadFile(filepath.Join(dir, "sent.otlp.zst"))))))
	defer z.Close()
	all := it.Must(otlpjson.Read(it.Must(os.ReadFile(filepath.Join(dir, "odd.json"))))).OTLP
	for rest := it.Must(io.ReadAll(z)); len(rest) > 0; {
		size, n := binary.Uvarint(rest)
		all, rest = append(all, rest[n:n+int(size)]...), rest[n+int(size):]
	}
	sent := it.Decode(all)
	for _, rs := range sent.ResourceSpans {
		rs.SchemaUrl = ""
		for _, ss := range rs.ScopeSpans {
			ss.SchemaUrl = ""
			for _, span := range ss.Spans {
				span.Flags = 0
				for _, l := range span.Links {
					l.Flags = 0
				}
			}
		}
	}
	want := it.Identities(it.Must(proto.Marshal(sent)))
	for _, e := range []tempotest.Encoding{v4, v5} {
		got, wrong := it.Identities(readRecorded(t, e)), 0
		for id, n := range got {
			if n != 1 || want[id] == 0 {
				wrong++
			}
		}
		if wrong > 0 || len(got) != len(want) {
			t.Errorf("%s: %d spans, of which %d were not sent; %d were sent", e, len(got), wrong, len(want))
		}
	}
}

// BenchmarkImport imports a block of a real Tempo into an empty store.
func BenchmarkImport(b *testing.B) {
	source := it.Must(local.OpenReadOnly(vfs.ReadOnly{}, filepath.Join(recordedFolder(b), string(v5))))
	defer source.Close()
	units, spans := it.Must(List(b.Context(), source, "single-tenant")).Units, int64(0)
	for b.Loop() {
		store := it.Must(local.Open(vfs.NewMemory(), "store"))
		job := it.Must(importer.New(b.Context(), importer.Options{Store: store, Manifests: it.Must(manifest.Open(store, manifest.Options{})), Tenant: "acme",
			Limits: &limits.Limits{}, Policy: &retention.Policy{Default: retention.Forever}, Now: time.Now(), Range: importer.Always, MemoryBytes: 256 << 20, Checkpoint: time.Minute}))
		job.Select(units)
		spans += it.Must(job.Run(b.Context())).Imported
		store.Close()
	}
	b.ReportMetric(float64(spans)/b.Elapsed().Seconds(), "spans/s")
}
