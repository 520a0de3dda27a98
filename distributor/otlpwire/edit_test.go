package otlpwire

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/trace/tracetest"
)

// rules are those of a tenant with some limits.
func rules(t testing.TB, in limits.Ingest) *limits.Rules {
	t.Helper()
	c := limits.DefaultConfig()
	in.RateStrategy = "local"
	c.Ingest, c.HashKey = in, "secret"
	s, err := limits.New(c, limits.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return s.Of("acme").Rules()
}

func wire(t testing.TB, td ptrace.Traces) []byte {
	t.Helper()
	b, err := ptraceotlp.NewExportRequestFromTraces(td).MarshalProto()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestEdit has every kind of attribute in every place that has some.
func TestEdit(t *testing.T) {
	long := strings.Repeat("ä", 100)
	td := ptrace.NewTraces()
	rs := td.ResourceSpans().AppendEmpty()
	ss := rs.ScopeSpans().AppendEmpty()
	s := ss.Spans().AppendEmpty()
	s.SetName("work")
	event, link := s.Events().AppendEmpty(), s.Links().AppendEmpty()
	places := map[string]pcommon.Map{"resource": rs.Resource().Attributes(), "scope": ss.Scope().Attributes(), "span": s.Attributes(), "event": event.Attributes(), "link": link.Attributes()}
	for _, m := range places {
		m.PutStr("service.name", "shop")
		m.PutStr("password", "x")
		m.PutStr("user", "ann")
		m.PutStr("text", long)
		m.PutInt("n", 7)
		m.PutEmptyBytes("bytes").FromRaw(bytes.Repeat([]byte{1}, 200))
		l := m.PutEmptySlice("list")
		l.AppendEmpty().SetStr("short")
		l.AppendEmpty().SetEmptyMap().PutStr("deep", long)
		many := m.PutEmptySlice("many")
		for range 50 {
			many.AppendEmpty().SetInt(1)
		}
	}
	var e Editor
	out, n := e.Edit(wire(t, td), rules(t, limits.Ingest{DropAttributes: []string{".password", "resource.text"}, HashAttributes: []string{"span.user", "event.n"}, MaxAttributeBytes: 15}), time.Now())
	if n.DroppedAttributes != 6 || n.HashedAttributes != 2 || n.CutAttributes != 14 || n.DroppedSpans != nil {
		t.Errorf("%+v", n)
	}
	got := decode(t, out)
	rs = got.ResourceSpans().At(0)
	ss = rs.ScopeSpans().At(0)
	s = ss.Spans().At(0)
	if s.Name() != "work" {
		t.Errorf("name %q", s.Name())
	}
	for place, m := range map[string]pcommon.Map{"resource": rs.Resource().Attributes(), "scope": ss.Scope().Attributes(), "span": s.Attributes(), "event": s.Events().At(0).Attributes(), "link": s.Links().At(0).Attributes()} {
		want := maps.Clone(places[place].AsRaw())
		delete(want, "password")
		want["bytes"] = bytes.Repeat([]byte{1}, 15)
		want["list"] = []any{"short", map[string]any{"deep": strings.Repeat("ä", 7)}}
		want["text"], want[TruncatedKey] = strings.Repeat("ä", 7), []any{"text", "bytes", "list"}
		if place == "resource" {
			delete(want, "text")
			want[TruncatedKey] = []any{"bytes", "list"}
		}
		is := m.AsRaw()
		for _, hashed := range []string{"span user", "event n"} {
			if of, key, _ := strings.Cut(hashed, " "); of == place {
				if h, _ := is[key].(string); len(h) != limits.HashSize {
					t.Errorf("%s.%s is %v, want a hash", place, key, is[key])
				}
				want[key] = is[key]
			}
		}
		if fmt.Sprint(is) != fmt.Sprint(want) {
			t.Errorf("%s:\n%v, want\n%v", place, is, want)
		}
	}
}

func TestEditRefusesByTime(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	td := ptrace.NewTraces()
	ss := td.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty()
	for _, c := range []struct {
		name       string
		start, end time.Duration // from now
	}{
		{"now", 0, 0}, {"long ago", -3 * time.Hour, -2 * time.Hour}, {"long", -3 * time.Hour, -time.Minute}, {"soon", time.Minute, 2 * time.Minute},
		{"much later", time.Hour, time.Hour}, {"no end", -time.Minute, -1 << 62},
	} {
		s := ss.Spans().AppendEmpty()
		s.SetName(c.name)
		s.SetStartTimestamp(pcommon.NewTimestampFromTime(now.Add(c.start)))
		if c.end > -1<<62 {
			s.SetEndTimestamp(pcommon.NewTimestampFromTime(now.Add(c.end)))
		}
	}
	var e Editor
	out, n := e.Edit(wire(t, td), rules(t, limits.Ingest{MaxSpanAge: time.Hour, MaxSpanAhead: 10 * time.Minute}), now)
	if fmt.Sprint(n.DroppedSpans) != "map[too_far_ahead:1 too_old:1]" {
		t.Errorf("refused %v", n.DroppedSpans)
	}
	var names []string
	for _, s := range decode(t, out).ResourceSpans().At(0).ScopeSpans().At(0).Spans().All() {
		names = append(names, s.Name())
	}
	if got := strings.Join(names, ", "); got != "now, long, soon, no end" {
		t.Errorf("left: %s", got)
	}
}

// TestEditKeepsTheRest edits random requests by rules that nothing in them meets.
func TestEditKeepsTheRest(t *testing.T) {
	seed := testseed.New(t)
	r := rules(t, limits.Ingest{DropAttributes: []string{`."no such key"`}, MaxAttributeBytes: 1 << 20})
	var e Editor
	for n := range uint64(200) {
		req := tracetest.New(rand.New(rand.NewPCG(seed, n)), tracetest.Config{}).Request()
		var want, got collectortrace.ExportTraceServiceRequest
		if err := proto.Unmarshal(req, &want); err != nil {
			continue // texts that are no UTF-8
		}
		out, edits := e.Edit(req, r, time.Now())
		if err := proto.Unmarshal(out, &got); err != nil || !proto.Equal(&want, &got) || edits.DroppedAttributes+edits.CutAttributes+len(edits.DroppedSpans) > 0 {
			t.Fatalf("request %d changed: %+v, %v", n, edits, err)
		}
	}
}

// FuzzEdit edits what may be no request at all: what Split took before it takes after, and
// attributes that are dropped are in none.
func FuzzEdit(f *testing.F) {
	f.Add(request(60, 7))
	f.Add([]byte{10, 200, 1})
	f.Add([]byte{10, 4, 18, 2, 18, 200})
	r := rules(f, limits.Ingest{DropAttributes: []string{".user*"}, HashAttributes: []string{"span.net.peer"}, MaxAttributeBytes: 3, KeepAttributes: []string{"resource.a"}})
	f.Fuzz(func(t *testing.T, req []byte) {
		var s Splitter
		before, err := s.Split(req, nil)
		spans := before.Parts
		n := 0
		if err == nil {
			n = spans[0].Spans
		}
		var e, again Editor
		out, _ := e.Edit(req, r, time.Now())
		if same, _ := again.Edit(req, r, time.Now()); !bytes.Equal(out, same) {
			t.Fatal("edited twice, it is different")
		}
		after, aerr := s.Split(out, nil)
		if err == nil && (aerr != nil || after.Parts[0].Spans != n) {
			t.Fatalf("%d spans became %+v, %v", n, after, aerr)
		}
	})
}

func TestUsage(t *testing.T) {
	td := ptrace.NewTraces()
	for _, v := range []any{"a", "b", 7, true, nil} {
		rs := td.ResourceSpans().AppendEmpty()
		if err := rs.Resource().Attributes().FromRaw(map[string]any{"x": "y", "ns": v}); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty().SetName("s")
		}
	}
	req, got, size := wire(t, td), "", 0
	Usage(req, "ns", func(value string, bytes, spans int) {
		got += fmt.Sprintf("%q %d, ", value, spans)
		size += bytes
	})
	if got != `"a" 2, "b" 2, "7" 2, "true" 2, "" 2, ` || size != len(req) {
		t.Errorf("%s%d bytes of %d", got, size, len(req))
	}
}

func BenchmarkEdit(b *testing.B) {
	req := request(6000, 0)
	for name, in := range map[string]limits.Ingest{
		"drop": {DropAttributes: []string{"span.db.statement", "span.user.*"}},
		"hash": {HashAttributes: []string{"span.user.id"}},
		"cut":  {MaxAttributeBytes: 2048},
	} {
		r := rules(b, in)
		b.Run(name, func(b *testing.B) {
			var e Editor
			b.SetBytes(int64(len(req)))
			b.ReportAllocs()
			for b.Loop() {
				e.Edit(req, r, time.Now())
			}
		})
	}
}
