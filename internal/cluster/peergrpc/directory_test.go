package peergrpc

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

func TestDirectory(t *testing.T) {
	n := newNet()
	yes := &scripted{push: func(context.Context, *portion.Portion) (portion.Receipt, error) {
		return portion.Receipt{Builds: true}, nil
	}}
	a, b := serve(t, n, anyIdentity("a"), "", yes), serve(t, n, anyIdentity("b"), "", yes)
	self := anyIdentity("self")
	var view atomic.Pointer[ring.View]
	show := func(alive bool, list ...*process) {
		var in []*ring.Instance
		for _, p := range list {
			in = append(in, &ring.Instance{Name: p.id.Name, Address: p.address, Zone: "z" + p.id.Name, State: ring.Active, Incarnation: p.id.Incarnation[:]})
		}
		view.Store(ring.NewView(in, func(*ring.Instance) bool { return alive }))
	}
	show(true, a, b)
	d := NewDirectory(n, view.Load, self, yes)
	m := d.Members()
	if len(m) != 2 || m[0].Identity != a.id || m[0].Zone != "za" || !m[0].Alive || m[1].Identity != b.id {
		t.Errorf("members %+v", m)
	}
	push := func(id portion.Identity) error {
		p, err := d.Peer(id)
		if err == nil {
			_, err = p.Push(t.Context(), anyPortion(rand.New(rand.NewPCG(1, 2)), 1, 10))
		}
		return err
	}
	if p, err := d.Peer(self); err != nil || p != yes {
		t.Errorf("the one of this process: %v, %v", p, err)
	}
	for _, id := range []portion.Identity{a.id, b.id, a.id} {
		if err := push(id); err != nil {
			t.Error(err)
		}
	}
	old, err := d.Peer(b.id)
	if err != nil {
		t.Fatal(err)
	}
	show(false, a)
	if m := d.Members(); len(m) != 1 || m[0].Alive {
		t.Errorf("members %+v", m)
	}
	if _, err := d.Peer(b.id); err == nil {
		t.Error("one that left can be reached")
	}
	if err := push(a.id); err != nil {
		t.Errorf("one that seems dead may live: %v", err)
	}
	before, err := d.Peer(a.id)
	if err != nil {
		t.Fatal(err)
	}
	again := *a // behind the same address, with another data directory
	again.id = anyIdentity("a")
	show(true, &again)
	d.Members()
	testwait.Until(t, "the connection to an incarnation that is lost is closed", func() bool {
		_, err := before.Push(t.Context(), anyPortion(rand.New(rand.NewPCG(1, 2)), 1, 10))
		return err != nil
	})
	if err := d.Close(); err != nil {
		t.Error(err)
	}
	if _, err := old.Push(t.Context(), anyPortion(rand.New(rand.NewPCG(1, 2)), 1, 10)); err == nil {
		t.Error("the connection to one that left is open")
	}
	if push(a.id) == nil {
		t.Error("a closed directory reaches others")
	}
}
