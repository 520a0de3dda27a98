package roster

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/storeclock"
	"github.com/clewtrace/clew/storage/versions"
)

// TestRead checks that the store is read only when the cached roster is too old, and that the cached
// roster is returned if the store fails.
func TestRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reads, away := 0, error(nil)
		store := &backendtest.Memory{}
		r, w := open(store.Client(func(_, _ string, do func() error) error {
			reads++
			if away != nil {
				return away
			}
			return do()
		})), open(store)
		if _, err := w.Serve(t.Context(), id("a", 1), ""); err != nil {
			t.Fatal(err)
		}
		read := func(age time.Duration, version uint64, requests int) {
			t.Helper()
			l, err := r.Read(t.Context(), age)
			if l.Version != version || !errors.Is(err, away) || reads != requests {
				t.Errorf("read version %d with %d requests, %v; want version %d with %d, %v", l.Version, reads, err, version, requests, away)
			}
		}
		read(5*time.Second, 1, 1)
		if _, err := w.Serve(t.Context(), id("b", 1), ""); err != nil {
			t.Fatal(err)
		}
		time.Sleep(4 * time.Second)
		read(5*time.Second, 1, 1)
		time.Sleep(2 * time.Second)
		read(5*time.Second, 2, 2)
		read(5*time.Second, 2, 2)
		time.Sleep(6 * time.Second)
		away = errors.New("no route to host")
		read(5*time.Second, 2, 3)
		away = nil
		read(5*time.Second, 2, 4)
		time.Sleep(time.Second)
		read(0, 2, 5)
	})
}

// TestUnreadable reads objects that are not a valid roster for this version.
func TestUnreadable(t *testing.T) {
	for name, c := range map[string]struct{ raw, want string }{
		"newer":   {`{"format": 2, "version": 7, "ingesters": []}`, "format 2"},
		"damaged": {`{"format": 1, "version"`, "delete it"},
	} {
		store := &backendtest.Memory{}
		if err := store.Put(t.Context(), Key, []byte(c.raw)); err != nil {
			t.Fatal(err)
		}
		r := open(store)
		if _, err := r.Read(t.Context(), 0); err == nil || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), Key) {
			t.Errorf("%s: got %v, want one that says %q", name, err, c.want)
		}
		if _, err := r.Serve(t.Context(), id("a", 1), ""); err == nil {
			t.Errorf("%s: the object was replaced", name)
		}
	}
	store := &backendtest.Memory{}
	r := open(store)
	if _, err := r.Serve(t.Context(), id("a", 1), ""); err != nil {
		t.Fatal(err)
	}
	if err := store.Delete(t.Context(), Key); err != nil {
		t.Fatal(err)
	}
	if l, err := r.Read(t.Context(), 0); err == nil || l.Version != 1 {
		t.Errorf("deleted: got version %d, %v, want an error, as others may hold spans", l.Version, err)
	}
}

// TestKept reads rosters as each version wrote them. Never change these fixtures.
func TestKept(t *testing.T) {
	want := List{Version: 7, Entries: []Entry{
		{Identity: id("a", 1), Zone: "z1", State: Serving, Clear: 5, Reads: versions.Set{RPC: 1, Log: 1, Block: 2}},
		{Identity: id("a", 2), State: Lost, Since: 6},
	}}
	const first = `{"format":1,"version":7,"ingesters":[{"name":"a","incarnation":"01000000-0000-0000-0000-000000000000","zone":"z1","state":"serving","clear":5,"reads":{"rpc":1,"log":1,"block":2}},` +
		`{"name":"a","incarnation":"02000000-0000-0000-0000-000000000000","state":"lost","since":6}]`
	for name, raw := range map[string]string{"without a checksum": first + "}\n", "with one": first + `,"crc32c":"75233783"}` + "\n"} {
		if got, err := parse([]byte(raw)); err != nil || !reflect.DeepEqual(got, &want) {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}

// TestFlips flips each bit of the object. No ingester may be dropped, and the error must name the damaged
// object.
func TestFlips(t *testing.T) {
	store := &backendtest.Memory{}
	for n := range byte(3) {
		if _, err := open(store).Serve(t.Context(), id(string('a'+n), n+1), "zone"); err != nil {
			t.Fatal(err)
		}
	}
	sound, _, err := store.Read(t.Context(), Key, "")
	if err != nil {
		t.Fatal(err)
	}
	for bit := range 8 * len(sound) {
		bad := bytes.Clone(sound)
		bad[bit/8] ^= 1 << (bit % 8)
		if err := store.Put(t.Context(), Key, bad); err != nil {
			t.Fatal(err)
		}
		if l, err := open(store).Read(t.Context(), 0); err == nil || !strings.Contains(err.Error(), Key) {
			t.Errorf("bit %d: %q is read as %+v, %v", bit, bad, l, err)
		}
	}
}

// TestVanished deletes the roster after an ingester has left, and lets processes that missed the departure
// recreate it. The departed ingester must not return, and lost ingesters must not be forgotten.
func TestVanished(t *testing.T) {
	store := &backendtest.Memory{}
	r, stale := open(store), open(store)
	must := func(l *List, err error) *List {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	for _, name := range []string{"a", "b", "c"} {
		must(r.Serve(t.Context(), id(name, 1), ""))
	}
	must(stale.Read(t.Context(), 0))
	must(r.Remove(t.Context(), id("b", 1)))
	must(r.MarkLost(t.Context(), id("c", 1)))
	for name, by := range map[string]*Roster{"one that knows an old roster": stale, "one that has just begun": open(store)} {
		last := must(r.Read(t.Context(), 0))
		if err := store.Delete(t.Context(), Key); err != nil {
			t.Fatal(err)
		}
		l := must(by.Serve(t.Context(), id("a", 1), ""))
		if l.Find(id("b", 1)) != nil || !l.IsGone(id("b", 1)) || l.Find(id("c", 1)) == nil || l.Find(id("c", 1)).State != Lost || l.Version != last.Version+1 {
			t.Errorf("written anew by %s: %+v", name, l)
		}
	}

	// Without the copy, what a process knows has to do.
	if err := store.Delete(t.Context(), Key, CopyKey); err != nil {
		t.Fatal(err)
	}
	if l := must(r.Serve(t.Context(), id("a", 1), "")); len(l.Entries) != 2 {
		t.Errorf("written anew without a copy: %+v", l)
	}
}

// TestBefore lets an older ingester, which knows neither Gone nor LostAt, update the roster. The other
// fields survive, and the next change sets LostAt again.
func TestBefore(t *testing.T) {
	r := open(&backendtest.Memory{})
	for _, n := range []byte{1, 2} {
		if _, err := r.Serve(t.Context(), id("a", n), "z1"); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := r.Serve(t.Context(), id("b", 1), "z2"); err != nil {
		t.Fatal(err)
	}
	now, err := r.Remove(t.Context(), id("b", 1))
	if err != nil || now.Entries[0].LostAt == 0 || !now.IsGone(id("b", 1)) {
		t.Fatalf("%+v, %v", now, err)
	}

	var before struct {
		Format    int    `json:"format"`
		Version   uint64 `json:"version"`
		Ingesters []struct {
			Name        string       `json:"name"`
			Incarnation uuid.UUID    `json:"incarnation"`
			Zone        string       `json:"zone,omitempty"`
			State       State        `json:"state"`
			Since       uint64       `json:"since,omitempty"`
			Clear       uint64       `json:"clear,omitempty"`
			Reads       versions.Set `json:"reads,omitzero"`
		} `json:"ingesters"`
	}
	raw := encode(now)
	if err := json.Unmarshal(raw, &before); err != nil || !backend.Sealed(raw) || before.Format != 1 {
		t.Fatalf("an older ingester cannot read it: %v\n%s", err, raw)
	}
	if raw, err = json.Marshal(before); err != nil {
		t.Fatal(err)
	}
	store := &backendtest.Memory{}
	if _, err := store.Swap(t.Context(), Key, backend.Seal(raw), ""); err != nil {
		t.Fatal(err)
	}
	r = open(store)
	l, err := r.Read(t.Context(), 0)
	if err != nil || len(l.Entries) != 2 || l.Entries[0].State != Lost || l.Entries[0].Since != 2 || len(l.Gone) != 0 {
		t.Fatalf("%+v, %v", l, err)
	}
	if l, err = r.Expire(t.Context(), storeclock.New(r.store, storeclock.Options{}), -time.Hour); err != nil || len(l.Entries) != 2 || l.Entries[0].LostAt == 0 {
		t.Errorf("it expired, and nobody knows when it was lost: %+v, %v", l, err)
	}
	if l, err = r.Expire(t.Context(), storeclock.New(r.store, storeclock.Options{}), -time.Hour); err != nil || len(l.Entries) != 1 {
		t.Errorf("%+v, %v", l, err)
	}
}

// TestDroppedMigrationsReturn starts from a roster as 0.6.0 leaves it. An ingester that is away would hold back
// the migrations if its entry stayed so.
func TestDroppedMigrationsReturn(t *testing.T) {
	store := &backendtest.Memory{}
	left := &List{Version: 3, Entries: []Entry{
		{Identity: id("a", 1), State: Serving, Reads: versions.Oldest, Position: 9},
		{Identity: id("b", 1), State: Serving, Reads: versions.Oldest},
	}}
	if _, err := store.Swap(t.Context(), Key, encode(left), ""); err != nil {
		t.Fatal(err)
	}
	if _, err := open(store).SetPosition(t.Context(), id("a", 1), 9); err != nil {
		t.Fatal(err)
	}
	l, err := open(store).Read(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	if own := l.Find(id("a", 1)); !own.Reads.MayMigrate() || own.Position != 9 {
		t.Errorf("its own entry: %+v", own)
	}
	if other := l.Find(id("b", 1)); other.Reads.MayMigrate() {
		t.Errorf("the entry of an ingester of 0.6.0: %+v", other)
	}
}

// FuzzParse parses arbitrary bytes as a roster.
func FuzzParse(f *testing.F) {
	f.Add(encode(&List{Version: 3, Entries: []Entry{{id("a", 1), "z", Serving, 0, 0, 2, versions.Newest(), 9, true}, {id("b", 2), "", Lost, 3, 4, 0, versions.Set{}, 0, false}}, Absent: []string{"b"}, Gone: []portion.Identity{id("c", 1)}}))
	f.Add([]byte(`{"ingesters":[null]}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		l, err := parse(raw)
		if err != nil {
			return
		}
		if again, err := parse(encode(l)); err != nil || !reflect.DeepEqual(l, again) {
			t.Errorf("%+v became %+v, %v", l, again, err)
		}
	})
}

// TestExpireWithWrongClock has one clock wrong when an ingester is lost, or afterwards.
func TestExpireWithWrongClock(t *testing.T) {
	const retention, wrong = 14 * 24 * time.Hour, 30 * 24 * time.Hour
	for name, c := range map[string]struct {
		ahead, passes, thenAhead time.Duration // the store's clock is ahead of the machine's
		left                     int
	}{
		"right clocks":            {0, wrong, 0, 0},
		"store ahead later":       {0, 0, wrong, 1},
		"machine ahead later":     {0, wrong, -wrong, 1},
		"store behind at first":   {-wrong, 0, 0, 1},
		"machine behind at first": {wrong, wrong, 0, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			ahead := c.ahead
			store := &backendtest.Memory{Now: func() time.Time { return time.Now().Add(ahead) }}
			r := open(store)
			_, joined := r.Join(t.Context(), id("a", 1), "")
			_, lost := r.MarkLost(t.Context(), id("a", 1))
			time.Sleep(c.passes)
			ahead = c.thenAhead
			l, err := r.Expire(t.Context(), storeclock.New(store, storeclock.Options{}), retention)
			if err = errors.Join(joined, lost, err); err != nil || len(l.Entries) != c.left {
				t.Errorf("%s: %+v, %v", name, l, err)
			}
		})
	}
}

// TestExpireAfterRestore checks that a loss keeps its date, and that one which the backup lacks gets a new one.
func TestExpireAfterRestore(t *testing.T) {
	const day = 24 * time.Hour
	synctest.Test(t, func(t *testing.T) {
		store, ctx := &backendtest.Memory{}, t.Context()
		check := func(_ *List, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		r := open(store)
		check(r.Join(ctx, id("a", 1), ""))
		check(r.Join(ctx, id("b", 1), ""))
		check(r.MarkLost(ctx, id("a", 1)))
		restore := store.Backup()
		check(r.MarkLost(ctx, id("b", 1)))

		time.Sleep(10 * day)
		restore()
		r = open(store)
		check(r.MarkLost(ctx, id("b", 1)))
		for _, step := range []struct {
			after time.Duration
			left  int
		}{{3 * day, 2}, {2 * day, 1}, {8 * day, 1}, {2 * day, 0}} {
			time.Sleep(step.after)
			l, err := r.Expire(ctx, storeclock.New(store, storeclock.Options{}), 14*day)
			if err != nil || len(l.Entries) != step.left {
				t.Fatalf("%+v: %+v, %v", step, l, err)
			}
		}
	})
}
