package block

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"
	"github.com/ulikunitz/xz"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived"
)

// TestWriteVersion6 checks that writes and merges in format 6 give exactly the bytes that 03fa2427 gave, which has computed
// the digests. The spans of real programs are those that format 7 counts differently.
func TestWriteVersion6(t *testing.T) {
	rules, err := derived.Compile(derived.Config{SamplingRatios: map[string]float64{"reviews": 0.1}})
	if err != nil {
		t.Fatal(err)
	}
	options := formattest.TestOptions()
	options.Format = 6
	options.Rules = rules
	written, _ := formattest.WriteSet(t, recordedSet(t), options)

	golden := blocktest.ReadFolder(t, "testdata/v6") // it has rollups of removed rows
	inputs := []*Block{openStored(t, golden).Block, openStored(t, written).Block}
	merged := blocktest.Memory{}
	next := func() (ulid.ULID, Output, error) { return ulid.ULID{9}, &blocktest.MemoryOutput{Objects: merged}, nil }
	if _, err := Merge(t.Context(), inputs, next, MergeOptions{Tenant: "tenant", Format: 6, Rules: rules, Created: time.Unix(1, 0)}); err != nil {
		t.Fatal(err)
	}
	if got := digestOf(written); got != "3b461c02261313174fdce9ac8e846df497a0cea0fc100debdc75186f07fc9488" {
		t.Errorf("the written block has the digest %s", got)
	}
	if got := digestOf(merged); got != "f8e4669e2306af093ca848e144a4d5804711a1be8829ff791fa6ece0714c810b" {
		t.Errorf("the merged block has the digest %s", got)
	}
}

func digestOf(objects blocktest.Memory) string {
	h := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(objects)) {
		h.Write(append([]byte(name), objects[name]...))
	}
	return fmt.Sprintf("%x", h.Sum(nil))
}

func recordedSet(t *testing.T) *columns.Set {
	s := columns.New("programs", columns.DefaultOptions())
	for _, program := range []string{
		"agent-hibernate-kafka", "agent-webflux-grpc", "axum-plain", "celery", "django-wsgi", "envoy-sidecars-and-sdk", "fastapi", "gin-grpc",
		"grpcio", "models-openllmetry", "quarkus-one-port", "spring-boot3-micrometer-otlp",
	} {
		for line := range bytes.Lines(recordingOf(t, program)) {
			td, err := new(ptrace.JSONUnmarshaler).UnmarshalTraces(line)
			if err != nil {
				t.Fatal(err)
			}
			request, err := new(ptrace.ProtoMarshaler).MarshalTraces(td)
			if err != nil {
				t.Fatal(err)
			}
			arrival := td.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0).EndTimestamp()
			if _, err := s.Append(request, uint64(arrival)); err != nil {
				t.Fatal(err)
			}
		}
	}
	return s
}

func recordingOf(t *testing.T, program string) []byte {
	packed, err := os.ReadFile(filepath.Join("../../integration/testdata/programs", program, "spans.jsonl.xz"))
	if err != nil {
		t.Fatal(err)
	}
	reader, err := xz.NewReader(bytes.NewReader(packed))
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(reader)
	if err != nil {
		t.Fatal(err)
	}
	return text
}
