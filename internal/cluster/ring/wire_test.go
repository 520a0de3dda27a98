package ring

import (
	"bytes"
	"reflect"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/internal/protofield"
)

func TestWire(t *testing.T) {
	rng := seeded(t)
	for range 2000 {
		m := &message{sender: "s"}
		for range rng.IntN(4) {
			m.records = append(m.records, anyInstance(rng))
			m.heartbeats = append(m.heartbeats, heartbeat{"a", rng.Uint64(), rng.Uint64N(maxVersion)})
		}
		got, err := decodeMessage(m.encode())
		if err != nil || !reflect.DeepEqual(got, m) {
			t.Fatalf("%v: wrote %+v, read %+v", err, m, got)
		}
	}
}

// TestNewerRecord checks that fields from a newer version are forwarded, and that both versions agree on
// which records are equal.
func TestNewerRecord(t *testing.T) {
	i := &Instance{Name: "a", State: Active, Registered: time.Unix(5, 0), version: 1, heartbeats: 7}
	b := protofield.AppendNumber(appendContent(nil, i), 99, 99) // the newer version writes its field before the beat, or behind it
	for _, b := range [][]byte{protofield.AppendNumber(b, fieldHeartbeats, 7), protofield.AppendNumber(protofield.AppendNumber(appendContent(nil, i), fieldHeartbeats, 7), 99, 99)} {
		old, err := decodeInstance(b)
		if err != nil {
			t.Fatal(err)
		}
		if want := protofield.AppendNumber(appendContent(nil, i), 99, 99); !bytes.Equal(appendContent(nil, old), want) || old.heartbeats != 7 {
			t.Errorf("passed on as %x, want %x", appendContent(nil, old), want)
		}
	}
}

func TestBadRecords(t *testing.T) {
	ok := func() *Instance { return &Instance{Name: "a", State: Active} }
	for want, spoil := range map[string]func(*Instance){
		"no name":         func(i *Instance) { i.Name = "" },
		"not printable":   func(i *Instance) { i.Zone = "a\nb" },
		"at most 255":     func(i *Instance) { i.Address = strings.Repeat("a", 256) },
		"no state":        func(i *Instance) { i.State = 0 },
		"not ascending":   func(i *Instance) { i.Tokens = []uint32{2, 1} },
		"bytes of tokens": func(i *Instance) { i.Tokens = make([]uint32, maxTokens+1) },
		"too high":        func(i *Instance) { i.version = maxVersion + 1 },
		"too long":        func(i *Instance) { i.unknown = protofield.AppendBytes(nil, 50, strings.Repeat("a", maxUnknown)) },
	} {
		i := ok()
		spoil(i)
		m, err := decodeMessage((&message{records: []*Instance{ok(), i, ok()}}).encode())
		if err != nil || len(m.records) != 2 || len(m.refused) != 1 || !strings.Contains(m.refused[0].Error(), want) {
			t.Errorf("%s: %v, %+v", want, err, m)
		}
	}
	for _, b := range [][]byte{protofield.AppendBytes(nil, fieldRecord, protowire.AppendTag(nil, fieldName, protowire.BytesType)), protofield.AppendBytes(nil, fieldRecord, protofield.AppendNumber(nil, fieldName, 1)), protofield.AppendBytes(nil, fieldHeartbeat, "x")} {
		if m, err := decodeMessage(b); err != nil || len(m.refused) != 1 {
			t.Errorf("%x: %v, %+v", b, err, m)
		}
	}
	if _, err := decodeMessage([]byte{0xff}); err == nil {
		t.Error("bytes that are no message are accepted")
	}
}

// FuzzMessage checks that accepted messages survive a round trip.
func FuzzMessage(f *testing.F) {
	rng := seeded(f)
	for range 20 {
		f.Add((&message{sender: "s", records: []*Instance{anyInstance(rng)}, heartbeats: []heartbeat{{"a", 1, 2}}}).encode())
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := decodeMessage(b)
		if err != nil {
			return
		}
		again, err := decodeMessage(m.encode())
		if err != nil || !bytes.Equal(again.encode(), m.encode()) {
			t.Errorf("%v: wrote %x, read %x", err, m.encode(), again.encode())
		}
	})
}

// TestMigrationsPassThroughOlderMembers checks the bytes that 0.6.0 forwards. It knows the fields up to 17, and puts
// the others behind them.
func TestMigrationsPassThroughOlderMembers(t *testing.T) {
	sent := &Instance{Name: "a", State: Active, Reads: release6}
	sent.Reads.Migrations = 1
	forwarded := appendContent(nil, &Instance{Name: "a", State: Active, Reads: release6, unknown: protofield.AppendNumber(nil, 18, 1)})
	got, err := decodeInstance(forwarded)
	if err != nil || got.Reads != sent.Reads || !bytes.Equal(forwarded, appendContent(nil, sent)) {
		t.Errorf("%v: forwarded as %x, sent as %x", err, forwarded, appendContent(nil, sent))
	}
}
