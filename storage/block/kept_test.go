package block

import (
	"bytes"
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/oklog/ulid/v2"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/read"
	"github.com/clewtrace/clew/storage/block/write"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/release"
	"github.com/clewtrace/clew/storage/storagetest/rowstest"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/trace/tracetest"
)

const (
	keptRequests = "requests.otlp.zst" // each behind its length as a uvarint
	keptAnswers  = "answers.txt"
)

// unreadSections matches the answers from sections 13 to 15 of format 3, which are skipped.
var unreadSections = regexp.MustCompile(`(?m)^(operation \d+ in state|callers of edge|peers of) .*\n(  minute .*\n)*`)

// The golden block of a format version may be regenerated until that version is released.
var update = flag.Bool("update", false, "write the newest testdata again")

// TestKeptBlock opens the golden blocks and compares all their query results.
func TestKeptBlock(t *testing.T) {
	if *update {
		folders := formattest.KeptFolders()
		if len(folders) <= release.BlockFormat {
			t.Fatalf("format %d is released, so its golden block must stay as it is", len(folders))
		}
		writeKept(t, folders[len(folders)-1])
	}
	for _, dir := range formattest.KeptFolders() {
		t.Run(filepath.Base(dir), func(t *testing.T) {
			if version := filepath.Base(dir); version == "v1" || version == "v2" {
				formattest.AsReleased(t)
			}
			keptBlock(t, blocktest.ReadFolder(t, dir))
		})
	}
}

func keptBlock(t *testing.T, objects blocktest.Memory) {
	s := columns.New("kept", columns.DefaultOptions())
	want := map[[32]byte]int{}
	var all [][]byte
	requests, err := page.Decoder.DecodeAll(objects[keptRequests], make([]byte, 0, 1<<20))
	if err != nil {
		t.Fatal(err)
	}
	for b := requests; len(b) > 0; {
		n, k := binary.Uvarint(b)
		request := b[k : k+int(n)]
		if _, err := s.Append(request, blocktest.TestEpoch); err != nil {
			t.Fatal(err)
		}
		if err := tracetest.Identities(want, request); err != nil {
			t.Fatal(err)
		}
		all = append(all, request)
		b = b[k+int(n):]
	}
	s.Seal()
	got := map[[32]byte]int{}
	for raw := range readTraces(t, objects, s) {
		if err := tracetest.Identities(got, raw); err != nil {
			t.Fatal(err)
		}
	}
	for id := range want {
		want[id] = 1
	}
	if !maps.Equal(got, want) {
		t.Errorf("%d spans, want %d, or they differ", len(got), len(want))
	}
	if text, want := answers(t, objects), unreadSections.ReplaceAllString(string(objects[keptAnswers]), ""); text != want {
		t.Errorf("%s differs:\n%s", keptAnswers, firstDifference(text, want))
	}
	x, err := index.Decode(objects[object.Index])
	if err != nil {
		t.Fatal(err)
	}
	formattest.CheckParquet(t, s, objects[object.Data], x)
	traces, err := trace.AssembleAll(all...)
	if err != nil {
		t.Fatal(err)
	}
	rowstest.Check(t, partsOf(t, objects), traces)
}

func partsOf(t *testing.T, objects blocktest.Memory) []storage.Source {
	t.Helper()
	m, err := meta.Parse(objects[object.Meta])
	if err != nil {
		t.Fatal(err)
	}
	b, err := read.Open(context.Background(), objects, m, nil)
	if err != nil {
		t.Fatal(err)
	}
	parts, err := b.Parts(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	return parts
}

func firstDifference(got, want string) string {
	g, w := bytes.Split([]byte(got), []byte("\n")), bytes.Split([]byte(want), []byte("\n"))
	for i := range min(len(g), len(w)) {
		if !bytes.Equal(g[i], w[i]) {
			return fmt.Sprintf("line %d: %.200s\nwant    %.200s", i+1, g[i], w[i])
		}
	}
	return fmt.Sprintf("%d lines, want %d", len(g), len(w))
}

// answers returns the query results of a block, other than its spans, as lines of text.
func answers(t *testing.T, objects blocktest.Memory) string {
	t.Helper()
	var out bytes.Buffer
	line := func(format string, args ...any) { fmt.Fprintf(&out, format+"\n", args...) }
	m, err := meta.Parse(objects[object.Meta])
	if err != nil {
		t.Fatal(err)
	}
	line("%s %s %s level %d of %s: %d rows, %d traces, %d duplicates", m.Block, m.Tenant, m.Cluster, m.Level, m.Created, m.Rows, m.Traces, m.Duplicates)
	for _, p := range []*meta.Part{&m.Normal, &m.Wild} {
		line("part of %d rows, %d traces, starts %d to %d, ends to %d, traces start to %d, %s to %s", p.Rows, p.Traces, p.MinStart, p.MaxStart,
			p.MaxEnd, p.MaxTraceStart, p.IDs.Min, p.IDs.Max)
	}
	line("%s; %s; lineage %v", m.Codec, m.Promotion, m.Lineage)
	for _, c := range slices.Concat(m.Coverage, m.Quarantined) {
		line("portions of %s, %s, %s: %v", c.Boot, c.Builder, c.Incarnation, c.Intervals)
	}
	x, err := index.Decode(objects[object.Index])
	if err != nil {
		t.Fatal(err)
	}
	for i := range x.RowGroups {
		g := &x.RowGroups[i]
		line("row group of %d rows from %d, wild %t, %d errors, starts %d to %d, durations %d to %d", g.Rows, g.FirstRow, g.Wild,
			g.Errors, g.MinStart, g.MaxStart, g.MinDuration, g.MaxDuration)
		for _, z := range g.Pages {
			line("  page of %d rows, starts %d to %d, durations %d to %d", z.Rows, z.MinStart, z.MaxStart, z.MinDur, z.MaxDur)
		}
	}
	for _, c := range x.Columns {
		line("column %+q %s %t %t %+q %s", c.Name, c.Physical, c.Optional, c.Attr, c.Key, c.Type)
	}
	tt := &x.Traces
	for i := range tt.IDs {
		root := "none"
		if tt.Root[i] != index.NoRow {
			root = fmt.Sprintf("%d %+q %+q", tt.Root[i], tt.Strings[tt.RootService[i]], tt.Strings[tt.RootName[i]])
		}
		line("trace %s from row %d, %d to %d, root %s, %d orphans", tt.IDs[i], tt.FirstRow[i], tt.Start[i], tt.End[i], root, tt.Orphans[i])
		for _, s := range tt.Services[tt.SvcFirst[i]:tt.SvcFirst[i+1]] {
			line("  %+q %d %d", tt.Strings[s.Service], s.Spans, s.Errors)
		}
	}
	minutes := func(list []index.MinuteStats) {
		for _, m := range list {
			line("  minute %d: %d spans, %d errors, %d ns, %v", m.Minute, m.Spans, m.Errors, m.DurationSum, m.Durations)
		}
	}
	for _, o := range x.Operations {
		line("operation %+q %+q %d", o.Service, o.Name, o.Kind)
		minutes(o.Minutes)
	}
	for _, e := range x.Edges {
		line("edge %+q %+q %d", e.Client, e.Server, e.Kind)
		minutes(e.Minutes)
	}
	for _, h := range x.HalfEdges {
		line("half-edge %s %s %s %+q %d %t %d %d", h.Trace, h.Parent, h.Span, h.Server, h.Kind, h.Error, h.Start, h.EndTime)
	}
	for _, l := range x.Linked {
		line("link to %s from %s", l.Target, l.Trace)
	}
	for _, n := range x.Names {
		line("name %d %+q %s %d", n.Scope, n.Key, n.Type, n.Count)
	}
	if x.RollupInfo != nil {
		line("rules %s, %d removed spans", m.Rules, m.Removed)
		keptRollups("rollups", &rollups.Built{Info: *x.RollupInfo, Series: x.Rollups}, line)
		keptRollups("removed rollups", x.Removed, line)
	}
	keptSearches(t, objects, line)
	return out.String()
}

// keptRollups describes rollups. It gives buckets as durations, because their bounds are part of the format.
func keptRollups(name string, b *rollups.Built, line func(string, ...any)) {
	line("%s by %s and %s, without names %q, folded %q, uncounted %s", name, b.OperationsID, b.WeightsID, b.WithoutNames, b.Folded, b.Uncounted)
	if !b.IsFormat4() {
		line("environments by %s, folded %t, complete %q, graph %d, lacks entry points %t", b.EnvironmentsID, b.FoldedEnvironments, b.Environments, b.Graph, b.LacksNoParent)
	}
	if b.Facts != 0 {
		line("facts %d, folded revisions %q", b.Facts, b.FoldedRevisions)
	}
	if b.Dialects != 0 {
		line("dialects %d", b.Dialects)
	}
	histogram := func(h *rollups.Histogram) (text string) {
		for _, c := range h.Counts {
			_, longest := c.Bucket.Range()
			text += fmt.Sprintf("%g up to %d, ", c.Count, longest)
		}
		return text + fmt.Sprintf("sum %d:%d", h.SumHigh, h.SumLow)
	}
	var r rollups.Reader
	for subject := range b.Series {
		for tier := range b.Series[subject] {
			for part, series := range b.Series[subject][tier] {
				line("subject %d, tier %d, part %d", subject, tier, part)
				for e := range series.Entries {
					k := e.Key()
					key := fmt.Sprintf("%+q %d %d %d", []string{k.Service, k.Namespace, k.Name, k.Operation}, k.Kind, k.Status, k.State)
					if rollups.Subject(subject) == rollups.Edges {
						key = fmt.Sprintf("%+q %s %s", []string{k.Client.Name, k.Client.Namespace, k.Server.Name, k.Server.Namespace, string(k.Connection)}, k.Client.Kind, k.Server.Kind)
					}
					if k.Environment != "" || k.Stage != derived.NoStage {
						key += fmt.Sprintf(" in %+q, stage %d for %+q %s", k.Environment, k.Stage, k.Server.Name, k.Server.Kind)
					}
					if k.Facts != 0 {
						key += fmt.Sprintf(" with facts %#x, revision %+q", k.Facts, k.Revision)
					}
					for p := range r.Points(e) {
						durations := histogram(r.Durations())
						line("  %s weight %g minute %d: %g %g %g; %s; %s", key, e.Weight(), p.Minute, p.Calls, p.Errors, p.Sampled, durations, histogram(&p.ClientDurations))
					}
				}
			}
		}
	}
}

func keptSearches(t *testing.T, objects blocktest.Memory, line func(string, ...any)) {
	t.Helper()
	ctx, parts := context.Background(), partsOf(t, objects)
	queries := map[string]storage.Query{"service shop": {Service: "shop"}, "operation get": {Operation: "get"}, "over 9 ms": {MinDuration: 9e6},
		"first half": {End: blocktest.TestEpoch + 5e8}, "second half": {Start: blocktest.TestEpoch + 5e8}}
	for _, tag := range []storage.Tag{{Key: "http.method", Value: "GET"}, {Key: "user.id", Value: "u1"}, {Key: "k1", Value: "200"}, {Key: "k2", Value: "7"},
		{Key: "http.status_code", Value: "200"}, {Key: "error", Value: "true"}, {Key: "span.kind", Value: "server"}, {Key: "otel.status_description", Value: "boom"}} {
		queries["tag "+tag.Key+"="+tag.Value] = storage.Query{Tags: []storage.Tag{tag}}
	}
	for _, name := range slices.Sorted(maps.Keys(queries)) {
		for i, p := range parts {
			q := queries[name]
			ms, err := p.Search(ctx, &q)
			if err != nil {
				t.Fatal(err)
			}
			line("search of part %d for %s: %v", i, name, blocktest.MatchIDs(ms))
		}
	}
}

// inEnvironments returns a request with a query in each of more environments than a block keeps. In the first three
// it also waits for a connection, and a proxy sends a probe.
func inEnvironments(t *testing.T) []byte {
	td := ptrace.NewTraces()
	for n := range rollups.MaxEnvironments + 2 {
		rs := td.ResourceSpans().AppendEmpty()
		rs.Resource().Attributes().PutStr("service.name", "shop")
		rs.Resource().Attributes().PutStr("deployment.environment.name", fmt.Sprint("preview-", n))
		spans, names := rs.ScopeSpans().AppendEmpty().Spans(), []string{"query"}
		if n < 3 {
			names = append(names, "pg-pool.connect", "GET /healthz")
		}
		for i, name := range names {
			s := spans.AppendEmpty()
			s.SetTraceID([16]byte{0xe0, byte(n)})
			s.SetSpanID([8]byte{byte(1 + i)})
			s.SetName(name)
			s.SetKind(ptrace.SpanKindClient)
			s.SetStartTimestamp(blocktest.TestEpoch)
			s.SetEndTimestamp(blocktest.TestEpoch + 1e6)
			if name != "GET /healthz" {
				s.Attributes().PutStr("db.system.name", "postgresql")
				continue
			}
			s.Attributes().PutStr("server.address", "stock")
			s.Attributes().PutStr("component", "proxy")
			s.Attributes().PutStr("istio.canonical_revision", fmt.Sprint("v", n))
		}
	}
	request, err := new(ptrace.ProtoMarshaler).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	return request
}

// withOutcomes returns a call for each of some HTTP codes. All have the error status.
func withOutcomes() []byte {
	batch := spans.New()
	for _, code := range []int{0, 404, 499, 503} {
		call := spans.Span{Trace: spans.TraceID(uint64(0xf000 + code)), ID: spans.ID(1), Name: "GET /stock", Kind: ptrace.SpanKindClient, Service: "shop",
			Start: time.Unix(0, blocktest.TestEpoch), Attributes: spans.Attributes{"http.request.method": "GET", "http.response.status_code": code}}
		batch.Add(call).Status().SetCode(ptrace.StatusCodeError)
		call.Parent = call.ID
		call.ID = spans.ID(2)
		call.Kind = ptrace.SpanKindServer
		call.Service = "stock"
		batch.Add(call).Status().SetCode(ptrace.StatusCodeError)
	}
	return batch.OTLP()
}

// writeKept writes a golden block. It uses every OTLP feature and has several row groups, pages and bloom
// objects, out-of-window traces, duplicates, sampled spans, stages, facts, outcomes, folded environments, a tenant's rules and
// rollups of removed rows that include some of formats 4 and 6.
func writeKept(t *testing.T, dir string) {
	t.Helper()
	rng := rand.New(rand.NewPCG(2026, 1))
	gen := tracetest.New(rng, tracetest.Config{Traces: 30, Now: blocktest.TestEpoch})
	var requests []byte
	s := columns.New("kept", columns.DefaultOptions())
	sampled := append(blocktest.RandomRequests(t, 3, 3), inEnvironments(t), withOutcomes())
	for i := range 8 + len(sampled) {
		var b []byte
		if i < 8 {
			b = gen.Request()
		} else {
			b = sampled[i-8]
		}
		for range 1 + i%5/4 { // some twice
			requests = append(binary.AppendUvarint(requests, uint64(len(b))), b...)
			if _, err := s.Append(b, blocktest.TestEpoch); err != nil {
				t.Fatal(err)
			}
		}
	}
	meta := formattest.TestMeta()
	opts := write.Options{ID: ulid.MustParse("01KE5B3PT000000000000000V7"), Tenant: "tenant", ClusterID: "cluster", Level: 1,
		Created: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), Lineage: meta.Lineage, Coverage: meta.Coverage, Quarantined: meta.Coverage,
		Promotion: write.Promotion{MaxColumns: 6, MinShare: 0.03, OperationShare: 2, ConventionShare: 2}, RowGroupRows: 40, PageRows: 11, ShardTraces: 6}
	opts.Rules = formattest.TestRules(t)
	removed, _ := formattest.WriteSet(t, blocktest.RandomSet(t, 4, 2), opts)
	list := []*rollups.Built{builtOf(t, openStored(t, removed))}
	for _, earlier := range []string{"testdata/v4", "testdata/v6"} {
		list = append(list, builtOf(t, openStored(t, blocktest.ReadFolder(t, earlier))))
	}
	opts.Removed = rollups.Sum(opts.Rules, list...)
	objects, _ := formattest.WriteSet(t, s, opts)
	compressed, err := zstd.NewWriter(nil)
	if err != nil {
		t.Fatal(err)
	}
	objects[keptRequests] = compressed.EncodeAll(requests, nil)
	objects[keptAnswers] = []byte(answers(t, objects))
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	total := 0
	for _, name := range slices.Sorted(maps.Keys(objects)) {
		total += len(objects[name])
		if err := os.WriteFile(filepath.Join(dir, name), objects[name], 0o644); err != nil {
			t.Fatal(err)
		}
	}
	t.Logf("%s: %d bytes in %d files", dir, total, len(objects))
}

// TestKeptBlockWithRebuiltIndex copies the golden block of each format into a new one, with an index that was rebuilt
// from its data.
func TestKeptBlockWithRebuiltIndex(t *testing.T) {
	for _, dir := range formattest.KeptFolders() {
		objects := blocktest.ReadFolder(t, dir)
		m := *openStored(t, objects).Meta()
		rebuilt, err := RebuildIndex(t.Context(), objects, &m)
		if err != nil {
			t.Fatal(err)
		}
		objects[IndexObject] = rebuilt
		m.Objects[slices.IndexFunc(m.Objects, func(o ObjectMeta) bool { return o.Name == IndexObject })].Size = uint64(len(rebuilt))
		b, err := Open(t.Context(), objects, &m, nil)
		if err != nil {
			t.Fatal(err)
		}
		out, err := mergeStored(t, MergeOptions{}, storedBlock{b, objects})
		if err != nil {
			t.Fatalf("%s: %v", dir, err)
		}
		if got := out[0].Meta(); got.Format != 7 || got.Rows != m.Rows || got.Traces != m.Traces || got.Removed != m.Removed {
			t.Errorf("%s: %+v, want the spans of %+v", dir, got, m)
		}
	}
}
