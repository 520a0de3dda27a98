package corrections

import (
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
)

func TestVersion2(t *testing.T) {
	const key, stored = "a/corrections/00000000000000000000000001.split2.00000000000000ff", "CLEWCALL\x02\x00\x00\x00\xb7\xf4\x83\x68" + "counts"
	ctx, store, name := t.Context(), new(backendtest.Memory), Name{ulid.ULID{15: 1}, Split, 255}
	if err := Put(ctx, store, "a", name, []byte("counts")); err != nil {
		t.Fatal(err)
	}
	if b, _, err := store.Read(ctx, key, ""); err != nil || string(b) != stored {
		t.Fatalf("%q, %v; want %q", b, err, stored)
	}
	if counts, err := Read(ctx, store, "a", name); err != nil || string(counts) != "counts" {
		t.Errorf("%q, %v", counts, err)
	}
	if _, err := Read(ctx, store, "b", name); !errors.Is(err, backend.ErrNotFound) {
		t.Errorf("another tenant: %v", err)
	}

	other := Name{name.Block, Links, 255}
	for _, key := range []string{other.Key("a"), key + "0", Prefix("a") + "x.y.z", name.Key("ab")} {
		if err := store.Put(ctx, key, []byte(stored)); err != nil {
			t.Fatal(err)
		}
	}
	if all, err := List(ctx, store, "a"); err != nil || !maps.Equal(all, map[Name]bool{name: true, other: true}) {
		t.Errorf("listed are %v, %v", all, err)
	}
	if _, err := Read(ctx, store, "a", other); err == nil {
		t.Error("an object is read under the name of another")
	}

	for n := range len(stored) {
		changed := []byte(stored)
		changed[n] ^= 2
		for _, b := range [][]byte{changed, slices.Clone(changed[:n])} {
			if err := store.Put(ctx, key, b); err != nil {
				t.Fatal(err)
			}
			if _, err := Read(ctx, store, "a", name); err == nil {
				t.Errorf("%q is read", b)
			}
		}
	}
}
