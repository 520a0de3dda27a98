package ingester_test

import (
	"bytes"
	"context"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"

	common "go.opentelemetry.io/proto/otlp/common/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/ingester/ingestertest"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
)

// fatalValue cannot be compressed, so it shows in the files of a block.
var fatalValue = func() []byte {
	b := make([]byte, 64<<10)
	rand.NewChaCha8([32]byte{}).Read(b)
	return b
}()

// fatalDisk calls end when a block with fatalValue is written.
type fatalDisk struct {
	vfs.FS
	end func()
}

type fatalFile struct {
	vfs.File
	end func()
}

func (d fatalDisk) Create(name string) (vfs.File, error) {
	f, err := d.FS.Create(name)
	if err != nil || !strings.Contains(name, "store") {
		return f, err
	}
	return fatalFile{f, d.end}, nil
}

func (f fatalFile) Write(b []byte) (int, error) {
	if bytes.Contains(b, fatalValue[1000:1032]) {
		f.end()
	}
	return f.File.Write(b)
}

// fatalPayload has one span, with fatalValue and some empty attributes.
func fatalPayload(t *testing.T, attributes int) []byte {
	span := &tracepb.Span{TraceId: bytes.Repeat([]byte{9}, 16), SpanId: bytes.Repeat([]byte{9}, 8), StartTimeUnixNano: now, EndTimeUnixNano: now}
	span.Attributes = []*common.KeyValue{{Key: "value", Value: &common.AnyValue{Value: &common.AnyValue_BytesValue{BytesValue: fatalValue}}}}
	for range attributes {
		span.Attributes = append(span.Attributes, new(common.KeyValue))
	}
	raw, err := proto.Marshal(&tracepb.TracesData{ResourceSpans: []*tracepb.ResourceSpans{{ScopeSpans: []*tracepb.ScopeSpans{{Spans: []*tracepb.Span{span}}}}}})
	must(t, err)
	return raw
}

func TestCrashesInBuilds(t *testing.T) {
	const always = 1000
	for name, c := range map[string]struct {
		innocent, attributes     int // portions of 5 spans; of the fatal span
		kills                    int // how many processes end when they build the fatal span
		wantCrashes, quarantined int
	}{
		"a span beyond the limit":   {innocent: 40, attributes: 100_001, kills: always, wantCrashes: 2, quarantined: 1},
		"such a span alone":         {attributes: 100_001, kills: always, wantCrashes: 2, quarantined: 1},
		"such a span that is built": {innocent: 40, attributes: 100_001, kills: 1, wantCrashes: 1},
		"an unknown cause":          {innocent: 40, kills: always, wantCrashes: 12, quarantined: 1},
		"ordinary kills":            {innocent: 40, kills: 10, wantCrashes: 10},
		"ordinary kills, alone":     {kills: 10, wantCrashes: 10},
	} {
		t.Run(name, func(t *testing.T) {
			disk := vfs.NewMemory()
			store := new(backendtest.Memory)
			in, err := ingestertest.OpenOn(t, disk, "data", ingester.DefaultConfig(), store)
			must(t, err)
			sender := newClient(in, "a")
			for k := range c.innocent + 1 {
				if k == c.innocent/2 {
					must(t, sender.push(t, in, fatalPayload(t, c.attributes), 1))
				} else {
					must(t, sender.push(t, in, payload(uint64(k), 0, 5), 5))
				}
			}
			in.Stop()

			crashes := 0
			for ; crashes <= c.wantCrashes; crashes++ {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				var dead atomic.Bool
				mortal := &vfs.Faulty{FS: disk, Hook: func(op, _ string) (int, error) {
					if dead.Load() && op != "Close" {
						return 0, errPower
					}
					return 0, nil
				}}
				in, err = ingestertest.OpenOn(t, fatalDisk{mortal, func() {
					if crashes < c.kills {
						dead.Store(true)
						cancel()
					}
				}}, "data", ingester.DefaultConfig(), store)
				must(t, err)
				err = in.Flush(ctx)
				if !dead.Load() {
					must(t, err)
					break
				}
				in.Kill()
			}
			if crashes != c.wantCrashes {
				t.Fatalf("%d crashes, want %d", crashes, c.wantCrashes)
			}
			defer func() { in.Stop() }()
			var spans int
			var keys []string
			for _, m := range in.Metas("a") {
				spans += int(m.Rows)
			}
			must(t, store.List(t.Context(), "a/quarantine/", func(o backend.Object) error { keys = append(keys, o.Key); return nil }))
			if want := 5*c.innocent + 1 - c.quarantined; spans != want || len(keys) != c.quarantined {
				t.Errorf("%d spans in blocks and %d portions in quarantine, want %d and %d", spans, len(keys), want, c.quarantined)
			}
			if r := in.Live("a", in.List("a").Version); len(r.Failed) != c.quarantined || in.Stats().Log.LiveBytes != 0 {
				t.Errorf("answers name %v, and the WAL needs %d bytes", r.Failed, in.Stats().Log.LiveBytes)
			}

			namedAfterRestart := func() int {
				in.Stop()
				in, err = ingestertest.OpenOn(t, disk, "data", ingester.DefaultConfig(), store)
				must(t, err)
				return len(in.Live("a", in.List("a").Version).Failed)
			}
			for range 2 {
				if n := namedAfterRestart(); n != c.quarantined {
					t.Errorf("answers name %d portions after a restart, want %d", n, c.quarantined)
				}
			}
			must(t, store.Delete(t.Context(), keys...))
			if n := namedAfterRestart(); n != 0 {
				t.Errorf("answers name %d portions although the quarantine is empty", n)
			}
		})
	}
}

func TestLowerPortionLimitHidesNothing(t *testing.T) {
	disk := vfs.NewMemory()
	cfg := ingester.DefaultConfig()
	in := ingestertest.Open(t, disk, "data", cfg)
	must(t, newClient(in, "a").push(t, in, payload(0, 0, 100), 100))
	in.Stop()

	cfg.MaxPortionBytes = 1 << 10
	in = ingestertest.Open(t, disk, "data", cfg)
	defer in.Stop()
	if newClient(in, "a").push(t, in, payload(1, 0, 100), 100) == nil {
		t.Error("a portion above the limit is accepted")
	}
	must(t, in.Flush(t.Context()))
	if blocks := in.Metas("a"); len(blocks) != 1 || blocks[0].Rows != 100 {
		t.Errorf("the blocks are %+v", blocks)
	}
}
