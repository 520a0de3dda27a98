package main

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
)

// costly are attributes of spans whose costs are not what their values look like: the
// longest ones are all the same. Each is in every so many spans.
var costly = []struct {
	key   string
	every int
	value func(rng *rand.Rand) string
}{
	{"longest", 1, func(*rand.Rand) string { return strings.Repeat("always the same ", 40) }},
	{"costliest", 1, func(rng *rand.Rand) string { return noise(rng, 48) }},
	{"short", 1, func(rng *rand.Rand) string { return noise(rng, 8) }},
	{"rare", 50, func(rng *rand.Rand) string { return noise(rng, 400) }},
	{"very rare", 1000, func(rng *rand.Rand) string { return noise(rng, 500) }},
	{"few values", 1, func(rng *rand.Rand) string { return fmt.Sprint("value ", rng.IntN(4)) }},
}

// noise is text that does not compress.
func noise(rng *rand.Rand, n int) string {
	b := make([]byte, 0, n+8)
	for len(b) < n {
		b = binary.LittleEndian.AppendUint64(b, rng.Uint64()&0x7f7f7f7f7f7f7f7f)
	}
	return string(b[:n])
}

// costlyBlock writes a block of spans with all of costly but one, and returns its folder
// and size.
func costlyBlock(t *testing.T, without string) (folder string, size uint64) {
	t.Helper()
	set, now := columns.New("costs", columns.DefaultOptions()), uint64(time.Now().UnixNano())
	td := ptrace.NewTraces()
	spans := td.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans()
	for i := range 10_000 {
		s := spans.AppendEmpty()
		s.SetTraceID([16]byte{byte(i >> 8), byte(i), 1})
		s.SetSpanID([8]byte{byte(i >> 8), byte(i), 1})
		s.SetStartTimestamp(pcommon.Timestamp(now))
		s.SetEndTimestamp(pcommon.Timestamp(now + 1000))
		for k, a := range costly {
			if i%a.every == 0 && a.key != without {
				s.Attributes().PutStr(a.key, a.value(rand.New(rand.NewPCG(uint64(i), uint64(k)))))
			}
		}
	}
	b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err == nil {
		_, err = set.Append(b, now)
	}
	if err != nil {
		t.Fatal(err)
	}
	set.Seal()
	dir := t.TempDir()
	store, err := local.Open(vfs.OS{}, filepath.ToSlash(dir))
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	// Pages are so short that no long value ends one: that would cost the other columns something.
	o := block.WriteOptions{ID: ulid.Make(), Tenant: "a", ClusterID: "test", Created: time.Now(), PageRows: 1000}
	m, err := block.Write(t.Context(), backend.BlockOutput(t.Context(), store, o.Tenant, o.ID), set, set.Order(), o)
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range m.Objects {
		size += o.Size
	}
	return filepath.Join(dir, filepath.FromSlash(backend.BlockPrefix(o.Tenant, o.ID))), size
}

// TestInspectCosts compares what attributes are said to cost with how much smaller the
// block is without them, and with the sizes of columns.
func TestInspectCosts(t *testing.T) {
	folder, size := costlyBlock(t, "")
	out, err := clew(t, "inspect", "block", folder, "--output", "json")
	var r block.Report
	if err == nil {
		err = json.Unmarshal([]byte(out), &r)
	}
	if err != nil || len(r.Attributes) != len(costly) {
		t.Fatalf("%v, attributes %+v", err, r.Attributes)
	}
	inColumn := map[string]uint64{}
	for i, a := range r.Attributes {
		inColumn[a.Column] += a.Bytes
		_, less := costlyBlock(t, a.Key)
		t.Logf("%-10s in %-12s %7d bytes; the block is smaller by %7d without it", a.Key, a.Column, a.TotalBytes(), size-less)
		// What the index has of its values is no column's.
		if diff := int64(size-less) - int64(a.TotalBytes()); max(diff, -diff) > int64(a.TotalBytes()/20+5000) {
			t.Errorf("%s is said to cost %d bytes; without it the block is smaller by %d", a.Key, a.TotalBytes(), size-less)
		}
		if i > 0 && a.TotalBytes() > r.Attributes[i-1].TotalBytes() {
			t.Errorf("%s comes behind %s, and costs more", a.Key, r.Attributes[i-1].Key)
		}
	}
	if r.Attributes[0].Key != "costliest" {
		t.Errorf("the costliest attribute is said to be %s", r.Attributes[0].Key)
	}
	for _, c := range r.Columns {
		// Shared columns have names and times besides.
		if sum, there := inColumn[c.Name]; there && (sum > c.Bytes || sum < c.Bytes*9/10) {
			t.Errorf("column %s has %d bytes, its attributes %d", c.Name, c.Bytes, sum)
		}
		delete(inColumn, c.Name)
	}
	if len(inColumn) > 0 {
		t.Errorf("attributes are in columns that are not there: %v", inColumn)
	}
	out, err = clew(t, "inspect", "block", folder)
	_, table, _ := strings.Cut(out, "\nAttribute ")
	if lines := strings.Split(table, "\n"); err != nil || len(lines) < 2 || !strings.HasPrefix(lines[1], "costliest ") {
		t.Errorf("%v\n%s", err, out)
	}
}
