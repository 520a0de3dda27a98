package ring

import (
	"bytes"
	"reflect"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/storagetest/wiretest"
	"github.com/clewtrace/clew/storage/versions"
)

// TestKept reads gossip recorded from the previous release, with members in each state and role. A record must
// encode to the same bytes in every release, because members compare the bytes.
func TestKept(t *testing.T) {
	said := map[string]*message{"pulse": {sender: "run 7", heartbeats: []heartbeat{{"in-0", 3, 4}}}}
	for i, state := range []string{"JOINING", "ACTIVE", "LEAVING", "LEFT"} {
		m := &Instance{Name: "in-0", Address: "10.0.0.7:7946", Zone: "a", State: State(i + 1), Registered: time.Unix(1_700_000_000, 0), Tokens: []uint32{5, 1 << 31},
			Incarnation: []byte{1, 2, 3}, Reads: versions.Set{RPC: 1, Log: 1, Block: 2}, member: "run 7", version: 9, heartbeats: 11}
		if m.State == Left {
			m.expires, m.Tokens = 1_700_003_600, nil
		}
		said[state] = &message{sender: "run 7", records: []*Instance{m}}
	}
	for i, role := range []string{"distributor", "ingester", "frontend", "querier", "compactor", "gateway"} {
		said[role] = &message{sender: "run 7", records: []*Instance{{Name: role, State: Active, Roles: 1 << i, Registered: time.Unix(5, 0)}}}
	}
	kept := wiretest.Recorded(t, func(lines map[string][]byte) {
		for name, m := range said {
			lines[name] = m.encode()
		}
	})
	for name, old := range kept {
		want := said[name]
		if got, err := decodeMessage(old); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v, read as %+v, want %+v", name, err, got, want)
			continue
		}
		if now := want.encode(); !bytes.Equal(now, old) {
			t.Errorf("%s is said as %x, and was %x", name, now, old)
		}
		if len(want.records) == 1 && want.records[0].State.String() != name && want.records[0].Roles.String() != name {
			t.Errorf("%s has another number than in the previous release", name)
		}
	}
}
