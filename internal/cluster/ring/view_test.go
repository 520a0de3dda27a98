package ring

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func allAlive(*Instance) bool { return true }

// ringOf returns n ingesters, spread over zones; without zones if that is 0.
func ringOf(rng *rand.Rand, n, zones int) records {
	r := records{}
	for i := range n {
		in := &Instance{Name: fmt.Sprintf("ingester-%03d", i), State: Active, Tokens: newTokens(rng, tokensEach)}
		if zones > 0 {
			in.Zone = fmt.Sprintf("zone-%d", i%zones)
		}
		r[in.Name] = in
	}
	return r
}

// shake gives some ingesters another state, and returns who is alive.
func shake(rng *rand.Rand, r records) func(*Instance) bool {
	dead := map[string]bool{}
	for _, i := range r {
		switch rng.IntN(8) {
		case 0:
			i.State = Joining + State(rng.IntN(4))
		case 1:
			dead[i.Name] = true
		}
	}
	return func(i *Instance) bool { return !dead[i.Name] }
}

// TestOwners checks what the write path needs, on random rings.
func TestOwners(t *testing.T) {
	rng := seeded(t)
	for range 1000 {
		r := ringOf(rng, rng.IntN(12), rng.IntN(6))
		alive := shake(rng, r)
		v := newView(r, alive)
		zones, lists := map[zone]bool{}, map[string]map[string]bool{}
		for _, i := range r {
			if i.State == Active && alive(i) {
				zones[i.zone()] = true
			}
		}
		rf := 1 + rng.IntN(maxOwners)
		for range 50 {
			token := rng.Uint32()
			got, err := v.Owners(token, rf)
			if want := min(rf, len(zones)); want < rf/2+1 {
				if err == nil {
					t.Fatalf("%d zones are enough for %d replicas", want, rf)
				}
				continue
			} else if err != nil || len(got) != want {
				t.Fatalf("%d owners, %v; want %d", len(got), err, want)
			}
			var names []string
			in := map[zone]bool{}
			for _, o := range got {
				if o.State != Active || !alive(o) || in[o.zone()] {
					t.Fatalf("%s does not belong to the owners %v", o.Name, names)
				}
				in[o.zone()] = true
				names = append(names, o.Name)
			}
			if want := nextOnRing(r, alive, token); names[0] != want {
				t.Fatalf("token %d is built by %s, want %s", token, names[0], want)
			}
			if lists[names[0]] == nil {
				lists[names[0]] = map[string]bool{}
			}
			lists[names[0]][strings.Join(names, " ")] = true
		}
		for builder, l := range lists {
			if len(l) > variants {
				t.Fatalf("%s has %d lists of owners", builder, len(l))
			}
		}
	}
}

// nextOnRing is the owner of the next token of one that takes spans, by looking
// at all of them.
func nextOnRing(r records, alive func(*Instance) bool, token uint32) (name string) {
	nearest := uint64(1) << 33
	for _, i := range r {
		for _, t := range i.Tokens {
			if i.State != Active || !alive(i) {
				continue
			}
			far := uint64(t - token - 1)
			if far < nearest || far == nearest && i.Name < name {
				nearest, name = far, i.Name
			}
		}
	}
	return name
}

// TestFollowersAreEven checks that the follower load is spread evenly.
func TestFollowersAreEven(t *testing.T) {
	v := newView(ringOf(seeded(t), 30, 3), allAlive)
	follows, sets := map[string]int{}, map[string]bool{}
	for _, set := range v.owners {
		for _, list := range set {
			names := []string{}
			for _, o := range list {
				names = append(names, o.Name)
			}
			for _, n := range names[1:] {
				follows[n]++
			}
			slices.Sort(names)
			sets[strings.Join(names, " ")] = true
		}
	}
	for name, n := range follows {
		if n != 4 {
			t.Errorf("%s follows %d times, want 4: two builders in other zones, twice", name, n)
		}
	}
	// The fewer sets, the less likely it is that all of one are lost at once.
	if len(follows) != 30 || len(sets) > 40 {
		t.Errorf("%d followers in %d sets", len(follows), len(sets))
	}
}

// TestTokenConflict checks that a shared token goes to the first writable ingester by name.
func TestTokenConflict(t *testing.T) {
	r := records{}
	for _, name := range []string{"b", "a", "c"} {
		r[name] = &Instance{Name: name, State: Active, Tokens: []uint32{7}}
	}
	for _, want := range []string{"a", "b", "c"} {
		got, err := newView(r, allAlive).Owners(1, 1)
		if err != nil || got[0].Name != want {
			t.Fatalf("got %v, %v; want %s", got, err, want)
		}
		r[want].State = Leaving
	}
}

// TestTooFew checks the error for a missing quorum.
func TestTooFew(t *testing.T) {
	if _, err := newView(nil, nil).Owners(1, 3); err == nil || !strings.Contains(err.Error(), "the ring is empty") {
		t.Error(err)
	}
	r := ringOf(seeded(t), 4, 2)
	r["ingester-001"].State, r["ingester-003"].State = Joining, Leaving
	r["lone"] = &Instance{Name: "lone", State: Active}
	v := newView(r, func(i *Instance) bool { return i.Name == "ingester-000" || i.Name == "ingester-001" })
	_, err := v.Owners(1, 3)
	const want = "2 ingesters in different zones must take a span (ring.replication_factor is 3), and there are 1: lone (no zone): 1 dead; zone zone-0: 1 ACTIVE, 1 dead; zone zone-1: 1 JOINING, 1 stopped"
	if err == nil || err.Error() != want {
		t.Errorf("got  %v\nwant %s", err, want)
	}
	if _, err := newView(ringOf(seeded(t), 10, 0), func(*Instance) bool { return false }).Owners(1, 3); err == nil || !strings.Contains(err.Error(), "and 2 more zones") {
		t.Error(err)
	}
}

// TestShard checks the sizes of shards, and how they change when an ingester joins.
func TestShard(t *testing.T) {
	rng := seeded(t)
	for range 300 {
		zones := rng.IntN(5)
		r := ringOf(rng, 1+rng.IntN(20), zones)
		before := newView(r, allAlive)
		more := ringOf(rng, len(r)+1, zones)
		for name := range r {
			more[name] = r[name]
		}
		after := newView(more, allAlive)
		size := rng.IntN(12)
		for tenant := range 5 {
			a, b := before.Shard(fmt.Sprint(tenant), size), after.Shard(fmt.Sprint(tenant), size)
			if size == 0 {
				if a != before {
					t.Fatal("size 0 is not all")
				}
				continue
			}
			old, now := names(a), names(b)
			if size < len(r) && (len(old) < min(size, len(r)) && zones == 0 || len(old) > size+max(zones, 1)-1) {
				t.Fatalf("%d of %d ingesters in %d zones, want about %d", len(old), len(r), zones, size)
			}
			gone := 0
			for _, n := range old {
				if !slices.Contains(now, n) {
					gone++
				}
			}
			// A new zone changes how many each has; a new ingester in an old one does not.
			if (zones == 0 || len(r) >= zones) && size < len(r) && gone > 1 {
				t.Fatalf("%d ingesters left the shard when one came: %v, then %v", gone, old, now)
			}
			for range 20 {
				got, err := a.Owners(rng.Uint32(), 1)
				if err != nil || !slices.Contains(old, got[0].Name) {
					t.Fatalf("%v, %v: not in the shard %v", got, err, old)
				}
			}
		}
	}
}

func names(v *View) (out []string) {
	for _, m := range v.writable {
		out = append(out, v.members[m].Name)
	}
	return out
}

func BenchmarkOwners(b *testing.B) {
	for _, n := range []int{3, 30, 300} {
		rng := rand.New(rand.NewPCG(1, 2))
		v := newView(ringOf(rng, n, 3), allAlive)
		for name, v := range map[string]*View{"all": v, "shard": v.Shard("tenant", 6)} {
			b.Run(fmt.Sprintf("ingesters=%d/%s", n, name), func(b *testing.B) {
				b.ReportAllocs()
				token := uint32(1)
				for b.Loop() {
					token = token*1664525 + 1013904223
					if _, err := v.Owners(token, 3); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}

func BenchmarkView(b *testing.B) {
	r := ringOf(rand.New(rand.NewPCG(1, 2)), 30, 3)
	v := newView(r, allAlive)
	b.Run("new", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			newView(r, allAlive)
		}
	})
	b.Run("shard", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			v.Shard("tenant", 6)
		}
	})
}
