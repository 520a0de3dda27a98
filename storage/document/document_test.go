package document

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

var (
	errDamaged = errors.New("damaged")
	errLater   = errors.New("later version")
	errOutage  = errors.New("outage")
)

func listDoc() Doc[[]int] {
	return Doc[[]int]{
		Key:    "list",
		Encode: func(list []int) ([]byte, error) { return json.Marshal(list) },
		Decode: func(b []byte) (list []int, err error) {
			if string(b) == "later" {
				return nil, errLater
			}
			if json.Unmarshal(b, &list) != nil {
				return nil, errDamaged
			}
			return list, nil
		},
	}
}

// add is idempotent.
func add(n int) func([]int) ([]int, bool, error) {
	return func(list []int) ([]int, bool, error) {
		if slices.Contains(list, n) {
			return list, false, nil
		}
		return append(list, n), true, nil
	}
}

func TestFaults(t *testing.T) {
	// A fault replaces the first write. put stores something as another writer.
	type fault func(do func() error, put func(string)) error
	overtaken := func(by string) fault {
		return func(do func() error, put func(string)) error { put(by); return do() }
	}
	answered := func(err error) fault {
		return func(do func() error, _ func(string)) error { return errors.Join(do(), err) }
	}
	lostRequest := func(func() error, func(string)) error { return errOutage }
	recovers := func(d *Doc[[]int]) {
		d.Recover = func(err error) ([]int, bool) { return []int{9}, errors.Is(err, errDamaged) }
	}
	unique := func(d *Doc[[]int]) { d.Unique = true }
	appends := func(list []int) ([]int, bool, error) { return append(list, 1), true, nil }
	keeps := func(list []int) ([]int, bool, error) { return list, false, nil }
	fails := func([]int) ([]int, bool, error) { return []int{1}, true, backend.ErrNotFound }

	const missing = "missing"
	for name, c := range map[string]struct {
		before, after string
		change        func([]int) ([]int, bool, error)
		option        func(*Doc[[]int])
		fault         fault
		noConditions  bool
		err           error
	}{
		"missing":                  {before: missing, change: add(1), after: "[1]"},
		"missing and unchanged":    {before: missing, change: keeps, after: missing},
		"unchanged":                {before: "[ 1 ]", change: keeps, after: "[ 1 ]"},
		"refused change":           {before: "[2]", change: fails, after: "[2]", err: backend.ErrNotFound},
		"conflict":                 {before: "[2]", change: add(1), fault: overtaken("[2,3]"), after: "[2,3,1]"},
		"conflict on creation":     {before: missing, change: add(1), fault: overtaken("[3]"), after: "[3,1]"},
		"conflict with same bytes": {before: "[2]", change: appends, fault: overtaken("[2,1]"), after: "[2,1,1]"},
		"conflict, unique":         {before: "[2]", change: appends, option: unique, fault: overtaken("[3]"), after: "[3,1]"},
		"conflict with later":      {before: "[2]", change: add(1), fault: overtaken("later"), after: "later", err: errLater},
		"lost request":             {before: "[2]", change: add(1), fault: lostRequest, after: "[2]", err: errOutage},
		"lost response":            {before: "[2]", change: add(1), fault: answered(errOutage), after: "[2,1]", err: errOutage},
		"own conflict":             {before: "[2]", change: add(1), fault: answered(backend.ErrConflict), after: "[2,1]"},
		"own conflict, unique":     {before: "[2]", change: appends, option: unique, fault: answered(backend.ErrConflict), after: "[2,1]"},
		"damaged":                  {before: "[2", change: add(1), after: "[2", err: errDamaged},
		"empty":                    {before: "", change: add(1), after: "", err: errDamaged},
		"damaged, recovered":       {before: "[2", change: keeps, option: recovers, after: "[9]"},
		"repaired by another":      {before: "[2", change: add(1), option: recovers, fault: overtaken("[3]"), after: "[3,1]"},
		"later":                    {before: "later", change: add(1), option: recovers, after: "later", err: errLater},
		"no conditions":            {before: missing, change: add(1), noConditions: true, after: "[1]"},
		"no conditions, conflict":  {before: "[2]", change: add(1), noConditions: true, fault: overtaken("[3]"), after: "[3,1]"},
		"no conditions, empty":     {before: missing, change: add(1), noConditions: true, fault: overtaken(""), after: "", err: errDamaged},
		"conditions needed": {before: "[2]", change: add(1), noConditions: true, option: func(d *Doc[[]int]) { d.NeedsConditions = true },
			after: "[2]", err: backend.ErrNoConditions},
	} {
		t.Run(name, func(t *testing.T) {
			doc, store := listDoc(), &backendtest.Memory{}
			put := func(content string) {
				if err := store.Put(t.Context(), doc.Key, []byte(content)); err != nil {
					t.Fatal(err)
				}
			}
			if c.before != missing {
				put(c.before)
			}
			if c.option != nil {
				c.option(&doc)
			}
			client := store.Client(func(op, _ string, do func() error) error {
				if op == "Swap" && c.noConditions {
					do = func() error { return backend.ErrNoConditions }
				}
				if op != "Swap" || c.fault == nil {
					return do()
				}
				defer func() { c.fault = nil }()
				return c.fault(do, put)
			})
			updated, err := doc.Update(t.Context(), client, c.change)
			stored, tag, readErr := store.Read(t.Context(), doc.Key, "")
			if errors.Is(readErr, backend.ErrNotFound) {
				stored = []byte(missing)
			}
			if !errors.Is(err, c.err) || string(stored) != c.after {
				t.Fatalf("%v, and the store has %q; want %v and %q", err, stored, c.err, c.after)
			}
			if err != nil {
				return
			}
			read, err := doc.Read(t.Context(), store)
			if err != nil || !slices.Equal(updated.Value, read.Value) || updated.Exists != read.Exists || !c.noConditions && updated.Tag != tag {
				t.Errorf("Update returns %v, and Read %v, %v", updated, read, err)
			}
		})
	}
}

// TestConcurrentWritersLoseNothing checks that every acknowledged change is stored exactly once.
func TestConcurrentWritersLoseNothing(t *testing.T) {
	seed := testseed.New(t)
	synctest.Test(t, func(t *testing.T) {
		const writers, changes = 6, 20
		doc, store := listDoc(), &backendtest.Memory{}
		var acknowledged [writers * changes]bool
		var wg sync.WaitGroup
		for w := range writers {
			rng := rand.New(rand.NewPCG(seed, uint64(w)))
			client := store.Client(func(op, _ string, do func() error) error {
				time.Sleep(time.Duration(rng.IntN(1e6)))
				switch fault := rng.IntN(20); {
				case fault == 0:
					return errOutage
				case fault == 1 && op == "Swap":
					return errors.Join(do(), backend.ErrConflict)
				case fault == 2:
					_ = do() // the response is lost
					return errOutage
				}
				return do()
			})
			wg.Go(func() {
				for n := w * changes; n < (w+1)*changes; n++ {
					_, err := doc.Update(t.Context(), client, add(n))
					acknowledged[n] = err == nil
					if err != nil && !errors.Is(err, errOutage) {
						t.Error(err)
					}
				}
			})
		}
		wg.Wait()
		v, err := doc.Read(t.Context(), store)
		if err != nil || len(v.Value) < len(acknowledged)/3 {
			t.Fatalf("%d changes are stored, %v", len(v.Value), err)
		}
		times := map[int]int{}
		for _, n := range v.Value {
			times[n]++
		}
		for n, ok := range acknowledged {
			if times[n] > 1 || ok && times[n] == 0 {
				t.Errorf("change %d is stored %d times", n, times[n])
			}
		}
	})
}

// TestStalledWriteDelaysNoOtherDocument uses a store without conditional writes, where a lock is held during a write.
func TestStalledWriteDelaysNoOtherDocument(t *testing.T) {
	stalled, other := listDoc(), listDoc()
	other.Key = "other"
	began, otherDone := make(chan struct{}), make(chan struct{})
	store := &backendtest.Memory{Around: func(op, key string, do func() error) error {
		if op == "Swap" {
			return backend.ErrNoConditions
		}
		if op == "Put" && key == stalled.Key {
			close(began)
			select {
			case <-otherDone:
			case <-time.After(time.Minute):
				t.Error("the other document waits for the stalled write")
			}
		}
		return do()
	}}
	update := func(doc Doc[[]int]) {
		if _, err := doc.Update(t.Context(), store, add(1)); err != nil {
			t.Error(err)
		}
	}
	var wg sync.WaitGroup
	wg.Go(func() { update(stalled) })
	<-began
	update(other)
	close(otherDone)
	wg.Wait()
}

func TestEndlessConflicts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		swaps := 0
		store := &backendtest.Memory{Around: func(op, _ string, do func() error) error {
			if op != "Swap" {
				return do()
			}
			swaps++
			return backend.ErrConflict
		}}
		doc := listDoc()
		if _, err := doc.Update(t.Context(), store, add(1)); !errors.Is(err, ErrBusy) || swaps != 30 {
			t.Errorf("%v after %d writes", err, swaps)
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		doc.Retry = Retry{Attempts: 2, MaxPause: func(int) time.Duration { cancel(); return time.Hour }}
		if _, err := doc.Update(ctx, store, add(1)); !errors.Is(err, context.Canceled) || swaps != 31 {
			t.Errorf("canceled: %v after %d writes", err, swaps)
		}
	})
}

func TestRefresh(t *testing.T) {
	doc, store := listDoc(), &backendtest.Memory{}
	var known Version[[]int]
	refresh := func(want string) {
		t.Helper()
		var err error
		known, err = doc.Refresh(t.Context(), store, known)
		if got := fmt.Sprint(known.Value, known.Exists, err); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	refresh("[] false <nil>")
	must(store.Put(t.Context(), doc.Key, []byte("[1]")))
	refresh("[1] true <nil>")
	known.Value = []int{5} // stays only if the object is not decoded again
	refresh("[5] true <nil>")
	must(store.Put(t.Context(), doc.Key, []byte("[")))
	refresh("[5] true damaged")
	must(store.Delete(t.Context(), doc.Key))
	refresh("[] false <nil>")
}
