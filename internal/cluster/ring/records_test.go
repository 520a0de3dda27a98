package ring

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/protofield"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/versions"
)

func seeded(t testing.TB) *rand.Rand { return rand.New(rand.NewPCG(testseed.New(t), 0)) }

// anyInstance returns a record out of so few that many are of one ingester, of
// one version, or equal.
func anyInstance(rng *rand.Rand) *Instance {
	i := &Instance{
		Name: string(rune('a' + rng.IntN(3))), Address: "host:1", Zone: []string{"", "1"}[rng.IntN(2)], State: Joining + State(rng.IntN(5)),
		Registered: time.Unix(int64(rng.IntN(2)), 0), version: uint64(rng.IntN(4)), heartbeats: uint64(rng.IntN(3)), member: []string{"", "m"}[rng.IntN(2)],
	}
	if rng.IntN(2) == 0 {
		i.Roles = Roles(rng.IntN(1 << 6))
	}
	if rng.IntN(2) == 0 {
		i.Tokens = newTokens(rng, 1+rng.IntN(3))
	}
	if rng.IntN(2) == 0 {
		i.Reads = versions.Set{RPC: rng.IntN(3), Log: rng.IntN(3), Block: rng.IntN(3), Dialects: rng.IntN(3), Migrations: rng.IntN(2)}
	}
	if i.State == Left {
		i.expires = int64(rng.IntN(3))
	}
	if rng.IntN(4) == 0 {
		i.Incarnation = []byte("incarnation")
	}
	if rng.IntN(4) == 0 {
		i.unknown = protofield.AppendBytes(nil, 100, "of a newer version")
	}
	return i
}

func merged(sets ...records) records {
	out := records{}
	for _, s := range sets {
		for _, i := range s {
			out.merge(i)
		}
	}
	return out
}

// text is a set as a failure shows it; equal sets have equal texts.
func (r records) text() string {
	var b bytes.Buffer
	for _, name := range slices.Sorted(maps.Keys(r)) {
		fmt.Fprintf(&b, "%x beat %d\n", appendContent(nil, r[name]), r[name].heartbeats)
	}
	return b.String()
}

// TestMergeLaws checks that the order of merges, their grouping and repetition do
// not matter.
func TestMergeLaws(t *testing.T) {
	rng := seeded(t)
	set := func() records {
		r := records{}
		for range rng.IntN(5) {
			r.merge(anyInstance(rng))
		}
		return r
	}
	for range 20000 {
		a, b, c := set(), set(), set()
		if got, want := merged(b, a).text(), merged(a, b).text(); got != want {
			t.Fatalf("not commutative:\n%s\n%s", a.text(), b.text())
		}
		if got, want := merged(a, merged(b, c)).text(), merged(merged(a, b), c).text(); got != want {
			t.Fatalf("not associative:\n%s\n%s\n%s", a.text(), b.text(), c.text())
		}
		if merged(a, a).text() != a.text() || merged(a, b, a, b).text() != merged(a, b).text() {
			t.Fatalf("not idempotent:\n%s\n%s", a.text(), b.text())
		}
	}
}

// TestConvergence lets members change records while their messages are lost, repeated and reordered. Full
// syncs along any path that connects the members must make their states equal.
func TestConvergence(t *testing.T) {
	rng := seeded(t)
	for range 500 {
		members := make([]records, 2+rng.IntN(4))
		for i := range members {
			members[i] = records{}
		}
		var sent [][]byte
		for range 40 {
			m := members[rng.IntN(len(members))]
			switch names := slices.Sorted(maps.Keys(m)); {
			case rng.IntN(2) == 0 && len(sent) > 0: // a message arrives: any, also again
				got, err := decodeMessage(sent[rng.IntN(len(sent))])
				if err != nil {
					t.Fatal(err)
				}
				for _, i := range got.records {
					m.merge(i)
				}
				for _, p := range got.heartbeats {
					m.mergeHeartbeat(p)
				}
			case len(names) == 0 || rng.IntN(4) == 0:
				i := anyInstance(rng)
				m.merge(i)
				sent = append(sent, (&message{records: []*Instance{i}}).encode())
			default:
				i := m[names[rng.IntN(len(names))]]
				if rng.IntN(2) == 0 {
					p := heartbeat{i.Name, i.version, i.heartbeats + 1}
					m.mergeHeartbeat(p)
					sent = append(sent, (&message{heartbeats: []heartbeat{p}}).encode())
					break
				}
				next := i.tombstone(time.Unix(int64(rng.IntN(3)), 0))
				m.merge(next)
				sent = append(sent, (&message{records: []*Instance{next}}).encode())
			}
		}
		order := rng.Perm(len(members))
		for range len(members) { // the path is as long as there are members
			for k := 1; k < len(order); k++ {
				a, b := members[order[k-1]], members[order[k]]
				both := merged(a, b)
				maps.Copy(a, both)
				maps.Copy(b, both)
			}
		}
		for _, m := range members {
			if m.text() != members[0].text() {
				t.Fatalf("members differ:\n%s\n%s", members[0].text(), m.text())
			}
			if !reflect.DeepEqual(newView(m, func(*Instance) bool { return true }).tokens, newView(members[0], func(*Instance) bool { return true }).tokens) {
				t.Fatal("tokens are not the same everywhere")
			}
		}
	}
}

// TestTombstone checks that a forgotten ingester stays forgotten until its tombstone expires, and that it
// can rejoin.
func TestTombstone(t *testing.T) {
	now := time.Unix(1e9, 0)
	i := &Instance{Name: "a", State: Active, version: 5}
	r := records{"a": i}
	r.merge(i.tombstone(now))
	if r.merge(i) != nothing || r["a"].State != Left {
		t.Error("an old record wins over the tombstone")
	}
	r.dropExpired(now.Add(tombstoneLife - time.Second))
	if len(r) != 1 {
		t.Error("the tombstone is dropped too early")
	}
	if r.dropExpired(now.Add(tombstoneLife)); len(r) != 0 {
		t.Error("the tombstone is not dropped")
	}
	r.merge(i.tombstone(now))
	if back := (&Instance{Name: "a", State: Active, version: r["a"].version + 1}); r.merge(back) != changed {
		t.Error("the ingester cannot come back")
	}
}
