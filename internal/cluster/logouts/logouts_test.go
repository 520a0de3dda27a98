package logouts

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

var quiet = slog.New(slog.DiscardHandler)

func entry(user string, began int) Entry {
	return Entry{Session: Session{user, int64(began)}, Until: time.Now().Add(time.Hour).Unix()}
}

// TestNoLogoutIsForgotten merges lists in a random order. Only the user with many logouts may lose other sessions.
func TestNoLogoutIsForgotten(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.New(t), 0))
	lists := make([]List, 3)
	ended := map[Session]bool{}
	for n := range 600 {
		e := entry("busy", 1+r.IntN(1000))
		if n%20 == 0 {
			e.User = []string{"ann", "zoe"}[r.IntN(2)]
		}
		ended[e.Session] = true
		i := r.IntN(len(lists))
		lists[i] = merge(time.Now(), lists[i], List{e})
		i = r.IntN(len(lists))
		lists[i] = merge(time.Now(), lists[i], lists[i].lacking(lists[r.IntN(len(lists))]))
	}
	all := merge(time.Now(), lists[0], lists[1], lists[2])
	for _, user := range []string{"ann", "busy", "zoe"} {
		for began := range int64(1000) {
			s := Session{user, began + 1}
			if got := all.Ended(s); got != ended[s] && (ended[s] || user != "busy") {
				t.Fatalf("%v has ended: %t", s, got)
			}
		}
		if s := all.Begin(user, time.Unix(0, 0)); s.Began <= all.cutoff(user) {
			t.Errorf("with a clock that is behind, %v has ended at once", s)
		}
	}
	if len(all) > maxPerUser+30 {
		t.Errorf("%d entries", len(all))
	}
	if left := merge(time.Now().Add(time.Hour), all); len(left) > 0 {
		t.Errorf("expired: %v", left)
	}
}

func TestFullListEndsTheOldestSessions(t *testing.T) {
	var entries []Entry
	for n := range maxEntries + 100 {
		entries = append(entries, entry(fmt.Sprintf("%032d", n), 10+n))
	}
	l := merge(time.Now(), merge(time.Now(), entries[50:]), entries[:50])
	if len(l) > maxEntries || slices.ContainsFunc(entries, func(e Entry) bool { return !l.Ended(e.Session) }) || l.Ended(Session{"ann", 200}) {
		t.Errorf("%d entries, from %v", len(l), l[0])
	}
	frontend := httptest.NewServer(InStore(new(backendtest.Memory), nil))
	defer frontend.Close()
	if got, err := Ask(frontend.Listener.Addr().String(), nil)(t.Context(), l); err != nil || !slices.Equal(got, l) {
		t.Errorf("through a frontend: %d entries, %v", len(got), err)
	}
}

// TestFrontendWithoutItsStore has the frontend pass a logout on, and be replaced before it can store it.
func TestFrontendWithoutItsStore(t *testing.T) {
	store := new(backendtest.Memory)
	away := httptest.NewServer(Source(NewCache(InStore(store, func() error { return errors.New("away") }), quiet).Exchange))
	defer away.Close()
	old := httptest.NewServer(http.NotFoundHandler())
	defer old.Close()
	next := httptest.NewServer(Source(NewCache(InStore(store, nil), quiet).Exchange))
	defer next.Close()
	at := old
	source := func(ctx context.Context, add List) (List, error) {
		return Ask(at.Listener.Addr().String(), nil)(ctx, add)
	}
	ann := Session{"ann", 1}
	gateway := NewCache(source, quiet)
	gateway.End(t.Context(), ann)
	if !gateway.List(t.Context()).Ended(ann) {
		t.Error("with a frontend that lacks the route, the gateway forgets")
	}
	for _, at = range []*httptest.Server{away, next} {
		if delivered := gateway.deliver(t.Context(), 0); delivered != (at == next) {
			t.Errorf("delivered: %t", delivered)
		}
		if !NewCache(source, quiet).List(t.Context()).Ended(ann) {
			t.Errorf("another gateway does not learn it; with the store: %t", at == next)
		}
	}
	if l, err := InStore(store, nil)(t.Context(), nil); !l.Ended(ann) {
		t.Errorf("stored: %v, %v", l, err)
	}
}

// TestGatewayExitsAfterALogout has the frontends come back during the logout, or during the stop that follows it.
func TestGatewayExitsAfterALogout(t *testing.T) {
	for outage, stops := range map[time.Duration]bool{500 * time.Millisecond: false, 4 * time.Second: true} {
		synctest.Test(t, func(t *testing.T) {
			stored := InStore(new(backendtest.Memory), nil)
			back := time.Now().Add(outage)
			gateway := NewCache(func(ctx context.Context, add List) (List, error) {
				if time.Now().Before(back) {
					return nil, errors.New("connection refused")
				}
				return stored(ctx, add)
			}, quiet)
			gone, leave := context.WithCancel(t.Context())
			leave()
			ann := Session{"ann", 1}
			gateway.End(gone, ann)
			if stops {
				gateway.Run(gone)
			}
			if l, err := stored(t.Context(), nil); !l.Ended(ann) {
				t.Errorf("after an outage of %s: %v, %v", outage, l, err)
			}
		})
	}
}

func TestHangingSourceDelaysFewRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCache(func(ctx context.Context, _ List) (List, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}, quiet)
		var waited time.Duration
		for range 100 {
			began := time.Now()
			c.List(t.Context())
			waited += time.Since(began)
			time.Sleep(time.Second)
		}
		if waited > 25*time.Second {
			t.Errorf("100 requests waited for %s", waited)
		}
	})
}

func TestUnreadableObject(t *testing.T) {
	for content, replaced := range map[string]bool{"damaged": true, `{"format":2}`: false} {
		store := new(backendtest.Memory)
		source := InStore(store, nil)
		if err := store.Put(t.Context(), Key, []byte(content)); err != nil {
			t.Fatal(err)
		}
		if _, err := source(t.Context(), nil); err == nil || !strings.Contains(err.Error(), Key) {
			t.Errorf("%s: %v", content, err)
		}
		if l, err := source(t.Context(), List{entry("ann", 1)}); (err == nil && len(l) == 1) != replaced {
			t.Errorf("%s: %v, %v", content, l, err)
		}
	}
}
