package main

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/klauspost/compress/zstd"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/release"
)

// The tests of this file are steps of integration/record-release.sh. They run the release's own binary.

// TestRecordAnswers writes the recording that TestRecordedAnswers reads.
func TestRecordAnswers(t *testing.T) {
	if !release.Recording() {
		t.Skip("only records a release")
	}
	settings := []string{
		"frontend.mcp=true", "ruler.path=" + writeRecordedRules(t), "ruler.evaluation_interval=1s", "deletion.enabled=true",
		"findings.history_interval=1s",
	}
	dir := t.TempDir()
	t.Run("outage", func(t *testing.T) { loadOutage(t, addressesOf(t, startRelease(t, dir, settings...))) })
	addr := addressesOf(t, startRelease(t, dir, settings...))
	loadRecordedData(t, addr)
	lines := map[string]string{} // one for each answer, so that zstdcat and grep find it
	for _, r := range recordedRequests() {
		if lines[r.name()] != "" {
			t.Fatalf("two requests are named %s", r.name())
		}
		lines[r.name()] = compactJSON(r.name()) + ":" + compactJSON(r.answer(t, addr))
	}
	writeCompressed(t, recordingFile, []byte("{\n"+strings.Join(slices.Sorted(maps.Values(lines)), ",\n")+"\n}\n"))
}

// TestRecordData writes a data directory for TestDataOfReleases, with spans in blocks and in the WAL.
func TestRecordData(t *testing.T) {
	if !release.Recording() {
		t.Skip("only records a release")
	}
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "pushed"), 0o755); err != nil {
		t.Fatal(err)
	}
	p := startRelease(t, filepath.Join(dir, "data"))
	for n, push := range newShopTraffic(recordedStart, 20).pushes {
		request, err := new(ptrace.ProtoMarshaler).MarshalTraces(push)
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, "pushed", fmt.Sprintf("shop-%d.otlp", n)), request, 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
		code, body := send(t, http.MethodPost, "http://"+p.OTLPHTTP+"/v1/traces", string(request), "Content-Type", "application/x-protobuf", "X-Scope-OrgID", "shop")
		if code != http.StatusOK {
			t.Fatalf("push: %d %s", code, body)
		}
		if n < recordedPushes-1 {
			p.Flush(t)
		}
	}
	p.Stop(t, syscall.SIGKILL)
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	if err := errors.Join(w.AddFS(os.DirFS(dir)), w.Close()); err != nil {
		t.Fatal(err)
	}
	writeCompressed(t, "testdata/"+release.Commit+".tar.zst", archive.Bytes())
}

// startRelease runs the release with tenants, and without a retention.
func startRelease(t *testing.T, dataDir string, settings ...string) *harness.Process {
	t.Helper()
	bin, err := harness.Released()
	if err != nil {
		t.Fatal(err)
	}
	var args []string
	for _, s := range append(settings, "multitenancy=true", "self_tracing.enabled=false", "compactor.retention=0s") {
		args = append(args, "--set", s)
	}
	p, err := harness.Launch(t, bin, nil, dataDir, args...)
	if err != nil {
		t.Fatal(err)
	}
	p.AwaitReady(t)
	return p
}

// addressesOf returns the addresses of a process by their keys.
func addressesOf(t *testing.T, p *harness.Process) map[string]string {
	t.Helper()
	addr := map[string]string{"ports.otlp_http": p.OTLPHTTP, "ports.tempo": p.Tempo, "ports.jaeger": p.Jaeger}
	for key, name := range map[string]string{
		"tempo_grpc": "Tempo API, streaming gRPC", "jaeger_query_grpc": "Jaeger query API, gRPC", "zipkin": "Zipkin spans, query API",
		"sampling_http": "Jaeger sampling, HTTP", "sampling_grpc": "Jaeger sampling, gRPC",
	} {
		addr["ports."+key] = p.Address(t, name)
	}
	return addr
}

func writeCompressed(t *testing.T, file string, content []byte) {
	t.Helper()
	z, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedBestCompression))
	if err != nil {
		t.Fatal(err)
	}
	defer z.Close()
	if err := os.WriteFile(file, z.EncodeAll(content, nil), 0o644); err != nil {
		t.Fatal(err)
	}
}
