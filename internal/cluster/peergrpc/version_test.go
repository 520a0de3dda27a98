package peergrpc

import (
	"encoding/hex"
	"reflect"
	"testing"
	"time"
	"uuid"

	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/peergrpc/peerpb"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/rpc"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
)

// TestVersion1 reads messages as the first version wrote them. They must not change, because old processes
// still send them during an upgrade (R19).
func TestVersion1(t *testing.T) {
	id := func(name string, n byte) portion.Identity {
		return portion.Identity{Name: name, Incarnation: uuid.UUID{15: n}}
	}
	p := &portion.Portion{
		Stream: portion.Stream{Tenant: "shop", Boot: uuid.UUID{0: 1}, Builder: id("ingester-0", 2)}, Seq: 300, Owners: []portion.Identity{id("ingester-1", 3)},
		Spans: 5, RawSize: 1000, ReceivedUnixNano: 1 << 60, Payload: []byte("payload"),
	}
	sets := []portion.Set{{Stream: p.Stream, Seqs: block.Intervals{{From: 1, To: 5}, {From: 9, To: 9}}}}
	read := func(b []byte, m proto.Message) {
		t.Helper()
		if err := proto.Unmarshal(b, m); err != nil {
			t.Fatal(err)
		}
	}
	write := func(m proto.Message) []byte {
		b, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	outcome := func(b []byte) any {
		var a peerpb.PushAnswer
		read(b, &a)
		r, err := toOutcome(&a)
		return []any{r, err}
	}
	refusal := &portion.Refusal{Reason: "live_bytes", Detail: "full", RetryAfter: time.Second}
	receipt := portion.Receipt{Builds: true, Rejected: map[string]int{"malformed_span": 2}}
	recent := &peer.Recent{Replaying: true, Failed: []storage.FailedSource{{Name: "log", Reason: "damaged"}}, Newer: 7, Owners: p.Owners, Roster: 8}
	for _, c := range []struct {
		name, message string
		now           []byte // as this version writes it
		read          func(b []byte) any
		want          any
	}{
		{"push", "0a780809126b0a380a0473686f701210010000000000000000000000000000001a1e0a0a696e6765737465722d3012100000000000000000000000000000000210ac021a1e0a0a696e6765737465722d31121000000000000000000000000000000003200528e8073100000000000000101a077061796c6f6164", func() []byte { b, _ := encodePush(rpc.NewBuffers(1<<20), 9, p); return b.ReadOnlyData() }(), func(b []byte) any {
			all, err := parsePushes(b)
			return []any{all, err}
		}, []any{[]receivedPush{{9, p, nil}}, error(nil)}},
		{"receipt", "0809280132120a0e6d616c666f726d65645f7370616e1002", write(fromOutcome(9, receipt, nil)), outcome, []any{receipt, error(nil)}},
		{"refusal", "080912180a0a6c6976655f6279746573120466756c6c188094ebdc03", write(fromOutcome(9, portion.Receipt{}, refusal)), outcome, []any{portion.Receipt{}, error(refusal)}},
		{"unknown portion", "08091801", write(fromOutcome(9, portion.Receipt{}, peer.ErrUnknown)), outcome, []any{portion.Receipt{}, peer.ErrUnknown}},
		{"sets", "0a400a380a0473686f701210010000000000000000000000000000001a1e0a0a696e6765737465722d30121000000000000000000000000000000002120401050909", write(fromSets(sets)), func(b []byte) any {
			var m peerpb.SetsRequest
			read(b, &m)
			s, err := toSets(&m)
			return []any{s, err}
		}, []any{sets, error(nil)}},
		{"held", "0a0e0a04010509091a04010509092003", write(fromHeld([]peer.Held{{Building: sets[0].Seqs, Covered: sets[0].Seqs, Version: 3}})), func(b []byte) any {
			var m peerpb.HoldsResponse
			read(b, &m)
			h, err := toHeld(&m, 1)
			return []any{h, err}
		}, []any{[]peer.Held{{Building: sets[0].Seqs, Covered: sets[0].Seqs, Version: 3}}, error(nil)}},
		{"recent", "10011a0e0a036c6f67120764616d6167656420072a1e0a0a696e6765737465722d311210000000000000000000000000000000033008", write(fromRecent(recent)), func(b []byte) any {
			var m peerpb.RecentResponse
			read(b, &m)
			r, err := toRecent(&m, "i")
			r.Failed[0].Name = "log"
			return []any{r, err}
		}, []any{recent, error(nil)}},
	} {
		b, err := hex.DecodeString(c.message)
		if err != nil || len(b) == 0 {
			t.Errorf("%s: a new one is %x", c.name, c.now)
			continue
		}
		if got := c.read(b); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s is read as %+v, want %+v", c.name, got, c.want)
		}
	}
}
