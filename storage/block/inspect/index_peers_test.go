package inspect

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/write"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/trace"
)

// peerRequest builds deep traces of services that call each other and external peers. Some spans start
// exactly on a minute, some have no service name, and some are orphans.
func peerRequest(rng *rand.Rand, traces int) ptrace.Traces {
	td := ptrace.NewTraces()
	pick := func(list ...string) string { return list[rng.IntN(len(list))] }
	var scopes []ptrace.ScopeSpans
	for _, service := range []any{"shop", "cart", "stock", nil, "", int64(7)} {
		rs := td.ResourceSpans().AppendEmpty()
		if service != nil {
			_ = rs.Resource().Attributes().PutEmpty("service.name").FromRaw(service)
		}
		scopes = append(scopes, rs.ScopeSpans().AppendEmpty())
	}
	for range traces {
		var id pcommon.TraceID
		rngBytes(rng, id[:])
		var spans []pcommon.SpanID
		for range 1 + rng.IntN(40) {
			sp := scopes[min(rng.IntN(12), rng.IntN(len(scopes)))].Spans().AppendEmpty()
			var own pcommon.SpanID
			rngBytes(rng, own[:])
			sp.SetTraceID(id)
			sp.SetSpanID(own)
			switch {
			case len(spans) > 0 && rng.IntN(8) > 0:
				sp.SetParentSpanID(spans[rng.IntN(len(spans))])
			case rng.IntN(3) == 0:
				sp.SetParentSpanID(pcommon.SpanID{9, byte(rng.Uint32())})
			}
			spans = append(spans, own)
			sp.SetName(pick("get", "put"))
			sp.SetKind(ptrace.SpanKind(rng.IntN(6)))
			sp.Status().SetCode(ptrace.StatusCode(max(0, rng.IntN(7)-3)))
			start := blocktest.TestEpoch/60e9*60e9 + uint64(rng.IntN(3))*60e9 + uint64(rng.IntN(2)*rng.IntN(60e9))
			sp.SetStartTimestamp(pcommon.Timestamp(start))
			sp.SetEndTimestamp(pcommon.Timestamp(start + uint64(max(0, rng.IntN(100_000)-20_000))))
			for _, key := range []string{"peer.service", "db.name", "db.namespace", "db.system", "messaging.system", "messaging.destination.name", "server.address", "net.peer.name"} {
				switch rng.IntN(9) {
				case 0, 1:
					sp.Attributes().PutStr(key, pick("a", "b", ""))
				case 2:
					sp.Attributes().PutInt(key, 3)
				}
			}
		}
	}
	return td
}

func rngBytes(rng *rand.Rand, b []byte) {
	for i := range b {
		b[i] = byte(rng.Uint32())
	}
}

// naivePeers computes the rollups that format 3 added, from decoded spans.
func naivePeers(t *testing.T, raw []byte) (states, callers, peers map[string]string) {
	t.Helper()
	counts := [3]map[string]*naiveCount{{}, {}, {}}
	count := func(m map[string]*naiveCount, key string, start pcommon.Timestamp, length int64, failed bool) {
		sp := ptrace.NewSpan()
		sp.SetEndTimestamp(pcommon.Timestamp(length))
		if failed {
			sp.Status().SetCode(ptrace.StatusCodeError)
		}
		key = fmt.Sprintf("%s %d", key, uint64(start)/60e9)
		if m[key] == nil {
			m[key] = &naiveCount{}
		}
		m[key].add(sp)
	}
	traces, err := trace.AssembleAll(raw)
	if err != nil {
		t.Fatal(err)
	}
	for _, tr := range traces {
		parents, ids := tr.Parents(), map[trace.SpanID]bool{}
		calls, called := map[int32]bool{}, map[int32]bool{}
		for k := range tr.Spans {
			ids[tr.Spans[k].ID] = true
			p := parents[k]
			if p == trace.NoParent {
				continue
			}
			child, parent := &tr.Spans[k], &tr.Spans[p]
			client := parent.Kind == 3 || parent.Kind == 4
			if tr.Service(child) == tr.Service(parent) && (!client || child.Kind != 2 && child.Kind != 5) {
				continue
			}
			calls[p], called[int32(k)] = true, true
			if client {
				count(counts[1], fmt.Sprintf("%q %q %d", tr.Service(parent), tr.Service(child), child.Kind), pcommon.Timestamp(child.Start),
					trace.Duration(parent.Start, parent.End), parent.Status == 2 && child.Status != 2)
			}
		}
		for k := range tr.Spans {
			s := &tr.Spans[k]
			req, err := (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(wrapSpan(tr, s))
			if err != nil {
				t.Fatal(err)
			}
			rs := req.ResourceSpans().At(0)
			span := rs.ScopeSpans().At(0).Spans().At(0)
			length := trace.Duration(s.Start, s.End)
			state := map[int32]index.SpanState{1: index.StatusOK, 2: index.StatusError, 3: index.StatusOther}[s.Status]
			if name, ok := rs.Resource().Attributes().Get("service.name"); !ok {
				state |= index.NoServiceName
			} else if name.Str() == "" {
				state |= index.OtherServiceName
			}
			if s.Start%60e9 == 0 {
				state |= index.OnMinute
			}
			if length == 0 {
				state |= index.NoDuration
			}
			if state != 0 {
				count(counts[0], fmt.Sprintf("%q %q %d %d", tr.Service(s), s.Name(), s.Kind, state), span.StartTimestamp(), length, s.Status == 2)
			}
			orphan := !s.Parent.IsZero() && !ids[s.Parent]
			if alone := (s.Kind == 3 || s.Kind == 4) && !calls[int32(k)] || s.Kind == 5 && !called[int32(k)] && !orphan || s.Kind == 2 && s.Parent.IsZero(); !alone {
				continue
			}
			var names [index.PeerNames]string
			for i, keys := range [][]string{{"peer.service"}, {"db.namespace", "db.name"}, {"db.system", "messaging.system"}, {"messaging.destination.name"}, {"server.address", "net.peer.name"}} {
				for _, key := range keys {
					if v, ok := span.Attributes().Get(key); ok && names[i] == "" {
						names[i] = v.Str() // "" of what is no string
					}
				}
			}
			count(counts[2], fmt.Sprintf("%q %d %q", tr.Service(s), s.Kind, names), span.StartTimestamp(), length, s.Status == 2)
		}
	}
	var out [3]map[string]string
	for i := range counts {
		out[i] = map[string]string{}
		for k, c := range counts[i] {
			out[i][k] = c.String()
		}
	}
	return out[0], out[1], out[2]
}

// TestPeers compares the states, callers and peers in an index with decoded spans. It covers traces that
// are split across row groups, and both promoted and unpromoted attributes.
func TestPeers(t *testing.T) {
	seed := testseed.New(t)
	for n := range uint64(30) {
		rng := rand.New(rand.NewPCG(seed, n))
		raw, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(peerRequest(rng, 1+rng.IntN(30)))
		if err != nil {
			t.Fatal(err)
		}
		s := columns.New("peers", columns.DefaultOptions())
		if _, err := s.Append(bytes.Clone(raw), blocktest.TestEpoch); err != nil {
			t.Fatal(err)
		}
		s.Seal()
		opts := formattest.TestOptions()
		opts.Format = 3
		opts.RowGroupRows, opts.PageRows = 1+rng.IntN(40), 1+rng.IntN(20)
		opts.Promotion = write.Promotion{MaxColumns: rng.IntN(6), MinShare: 0.01, OperationShare: 2, ConventionShare: 2}
		objects, m := formattest.WriteSet(t, s, opts)
		x, err := index.Decode(objects[object.Index])
		if err != nil {
			t.Fatal(err)
		}
		got := [3]map[string]string{{}, {}, {}}
		add := func(m map[string]string, key string, list []index.MinuteStats) {
			for _, mi := range list {
				c := naiveCount{uint64(mi.Spans), uint64(mi.Errors), mi.DurationSum, map[uint8]uint64{}}
				for _, b := range mi.Durations {
					c.durations[b.Exp] = uint64(b.Count)
				}
				m[fmt.Sprintf("%s %d", key, mi.Minute)] = c.String()
			}
		}
		for _, st := range x.States {
			o := &x.Operations[st.Operation]
			add(got[0], fmt.Sprintf("%q %q %d %d", o.Service, o.Name, o.Kind, st.State), st.Minutes)
		}
		for _, c := range x.Callers {
			e := &x.Edges[c.Edge]
			add(got[1], fmt.Sprintf("%q %q %d", e.Client, e.Server, e.Kind), c.Minutes)
		}
		for _, p := range x.Peers {
			add(got[2], fmt.Sprintf("%q %d %q", p.Service, p.Kind, p.Names), p.Minutes)
		}
		states, callers, peers := naivePeers(t, raw)
		for i, want := range []map[string]string{states, callers, peers} {
			for _, k := range slices.Sorted(maps.Keys(want)) {
				if got[i][k] != want[k] {
					t.Errorf("round %d, section %s: %s: %s, want %s", n, index.SectionStates+index.Section(i), k, got[i][k], want[k])
				}
			}
			if len(got[i]) != len(want) {
				t.Errorf("round %d, section %s: %d entries, want %d", n, index.SectionStates+index.Section(i), len(got[i]), len(want))
			}
		}
		rebuilt, err := RebuildIndex(context.Background(), objects, m)
		if err != nil {
			t.Fatal(err)
		}
		formattest.SameIndex(t, rebuilt, objects[object.Index])
		if t.Failed() {
			return
		}
	}
}
