package peergrpc

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/peergrpc/peerpb"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/rpc"
	"github.com/clewtrace/clew/storage"
)

// TestWireIsProtobuf compares the hand-written encoder and decoder with the generated code, including
// messages with unknown fields from another version.
func TestWireIsProtobuf(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	p := anyPortion(rng, 7, 3000)
	buf, err := encodePush(rpc.NewBuffers(1<<20), 1<<40, p)
	if err != nil {
		t.Fatal(err)
	}
	var m peerpb.PushRequest
	if err := proto.Unmarshal(buf.ReadOnlyData(), &m); err != nil {
		t.Fatal(err)
	}
	if len(m.Pushes) != 1 || m.Pushes[0].Number != 1<<40 || !bytes.Equal(m.Pushes[0].Payload, p.Payload) || m.Pushes[0].Portion.Seq != 7 {
		t.Fatalf("protobuf reads %v", &m)
	}
	newer := protowire.AppendVarint(protowire.AppendTag(nil, 1000, protowire.VarintType), 5)
	newer = protowire.AppendFixed32(protowire.AppendTag(newer, 1001, protowire.Fixed32Type), 5)
	newer = protowire.AppendString(protowire.AppendTag(newer, 1002, protowire.BytesType), "new")
	for _, msg := range []proto.Message{&m, m.Pushes[0], m.Pushes[0].Portion, m.Pushes[0].Portion.Stream} {
		msg.ProtoReflect().SetUnknown(newer)
	}
	b, err := proto.Marshal(&m)
	if err != nil {
		t.Fatal(err)
	}
	got, err := parsePushes(b)
	if err != nil || len(got) != 1 || got[0].err != nil || got[0].number != 1<<40 || !reflect.DeepEqual(got[0].Portion, p) {
		t.Fatalf("read as %+v, %v; want %+v", got, err, p)
	}
}

// TestAllTravels fails if a new struct field is missing from the messages or from their conversion code.
func TestAllTravels(t *testing.T) {
	for typ, fields := range map[reflect.Type]int{
		reflect.TypeFor[portion.Portion](): 8, // Raw stays here
		reflect.TypeFor[portion.Stream]():  3, reflect.TypeFor[portion.Identity](): 2, reflect.TypeFor[portion.Set](): 2,
		reflect.TypeFor[portion.Receipt](): 2, reflect.TypeFor[portion.Refusal](): 3, reflect.TypeFor[peer.Held](): 4,
		reflect.TypeFor[peer.RecentRequest](): 4, reflect.TypeFor[peer.Recent](): 4, reflect.TypeFor[storage.Recent](): 4,
		reflect.TypeFor[storage.FailedSource](): 5, // the querier sets Kind, Block and Offer
	} {
		if typ.NumField() != fields {
			t.Errorf("%s has %d fields, and %d travel", typ, typ.NumField(), fields)
		}
	}
}

func FuzzParsePushes(f *testing.F) {
	buffers := rpc.NewBuffers(1 << 20)
	for _, size := range []int{0, 10, 2000} {
		buf, err := encodePush(buffers, 3, anyPortion(rand.New(rand.NewPCG(1, 2)), 1, size))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(bytes.Clone(buf.ReadOnlyData()))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		all, err := parsePushes(b)
		if err != nil {
			return
		}
		for _, p := range all {
			if p.err != nil {
				continue
			}
			buf, err := encodePush(buffers, p.number, p.Portion)
			if err != nil {
				t.Fatal(err)
			}
			again, err := parsePushes(buf.ReadOnlyData())
			if err != nil || len(again) != 1 || again[0].err != nil || len(again[0].Payload) != len(p.Payload) {
				t.Fatalf("%+v became %+v, %v", p, again, err)
			}
			again[0].Payload = p.Payload // nil or empty
			if !reflect.DeepEqual(again[0], p) {
				t.Fatalf("%+v became %+v", p, again[0])
			}
		}
	})
}

// FuzzMessages decodes the other messages, and checks that accepted input survives a round trip.
func FuzzMessages(f *testing.F) {
	f.Add([]byte{10, 2, 18, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		var sets peerpb.SetsRequest
		if proto.Unmarshal(b, &sets) == nil {
			if got, err := toSets(&sets); err == nil {
				if again, err := toSets(fromSets(got)); err != nil || !reflect.DeepEqual(again, got) {
					t.Fatalf("%+v became %+v, %v", got, again, err)
				}
			}
		}
		var held peerpb.HoldsResponse
		if proto.Unmarshal(b, &held) == nil {
			if got, err := toHeld(&held, len(held.Held)); err == nil {
				if again, err := toHeld(fromHeld(got), len(got)); err != nil || !reflect.DeepEqual(again, got) {
					t.Fatalf("%+v became %+v, %v", got, again, err)
				}
			}
		}
		var a peerpb.PushAnswer
		if proto.Unmarshal(b, &a) == nil {
			r, err := toOutcome(&a)
			if r2, err2 := toOutcome(fromOutcome(1, r, err)); !reflect.DeepEqual(r, r2) || (err == nil) != (err2 == nil) {
				t.Fatalf("%+v, %v became %+v, %v", r, err, r2, err2)
			}
		}
	})
}
