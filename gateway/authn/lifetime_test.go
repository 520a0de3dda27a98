package authn

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/clewtrace/clew/gateway/kube"
	"github.com/clewtrace/clew/gateway/tenants"
)

// stopClock returns the function that advances the clock.
func stopClock(t *testing.T) (pass func(time.Duration)) {
	clock := time.Now()
	now = func() time.Time { return clock }
	t.Cleanup(func() { now = time.Now })
	return func(d time.Duration) { clock = clock.Add(d) }
}

func TestWithdrawnKey(t *testing.T) {
	for _, c := range []struct {
		cacheControl string
		left         []string
		after        time.Duration
	}{
		{"", []string{"two"}, time.Minute},
		{"public, max-age=86400", []string{"two"}, time.Minute},
		{"public, Max-Age=20", []string{"two"}, 20 * time.Second},
		{"max-age=0", nil, 10 * time.Second},
	} {
		pass := stopClock(t)
		i := newTestIssuer(t)
		var published atomic.Pointer[[]string]
		published.Store(&[]string{"one", "two"})
		i.answers(map[string]http.HandlerFunc{"/keys": func(w http.ResponseWriter, r *http.Request) {
			i.fetched.Add(1)
			set := jose.JSONWebKeySet{Keys: []jose.JSONWebKey{}}
			for _, id := range *published.Load() {
				set.Keys = append(set.Keys, jose.JSONWebKey{Key: i.key.Public(), KeyID: id})
			}
			w.Header().Set("Cache-Control", c.cacheControl)
			says(set)(w, r)
		}})
		o := i.login(t, tenants.OIDC{})
		token := i.token(t, nil)
		cookies, err := o.loggedIn(session{Subject: "ann", Key: keyID(token), Expiry: now().Add(time.Hour)})
		if err != nil {
			t.Fatal(err)
		}
		try := func(want bool, when string) {
			for _, with := range []*Credentials{bearer(token), browserWith(cookies)} {
				if _, err := o.Authenticate(t.Context(), with); (err == nil) != want {
					t.Errorf("%q, %s: %v", c.cacheControl, when, err)
				}
			}
		}
		try(true, "at first")
		published.Store(&c.left)
		pass(c.after - time.Second)
		try(true, "while the keys are fresh")
		pass(time.Second)
		try(false, "after that")
		if n := i.fetched.Load(); n != 2 {
			t.Errorf("%q: the keys were fetched %d times", c.cacheControl, n)
		}
	}
}

func TestKeysOutlastTheirIssuer(t *testing.T) {
	pass := stopClock(t)
	i := newTestIssuer(t)
	o := i.login(t, tenants.OIDC{})
	token := bearer(i.token(t, map[string]any{"exp": now().Add(100 * time.Hour).Unix()}))
	for range 3 {
		if _, err := o.Authenticate(t.Context(), token); err != nil {
			t.Error(err)
		}
		i.away.Store(true)
		pass(24 * time.Hour)
	}
	i.id.Store("two")
	i.away.Store(false)
	if _, err := o.Authenticate(t.Context(), token); !errors.As(err, new(*Refused)) {
		t.Errorf("the issuer is back without the key: %v", err)
	}
}

// TestCookieExpiresOnTheServer keeps a cookie for longer than a browser would.
func TestCookieExpiresOnTheServer(t *testing.T) {
	pass := stopClock(t)
	i := newTestIssuer(t)
	i.rotate(t)
	o := i.login(t, tenants.OIDC{})
	cookies, err := o.loggedIn(session{Subject: "ann", Refresh: "ann.0"})
	if err != nil {
		t.Fatal(err)
	}
	pass(7 * 24 * time.Hour)
	if got, err := o.Authenticate(t.Context(), browserWith(cookies)); !errors.Is(err, ErrNone) {
		t.Errorf("after a week: %+v, %v", got, err)
	}
}

func TestLogoutEndsRenewedCopies(t *testing.T) {
	i := newTestIssuer(t)
	i.rotate(t)
	s := newShared(t, i.URL, 2)
	old := s.expired("ann", 0)
	got, err := s.all[1].Authenticate(t.Context(), old)
	if err != nil {
		t.Fatal(err)
	}
	s.all[0].EndSession(httptest.NewRecorder(), &http.Request{Header: old.Header})
	if got, err := s.all[0].Authenticate(t.Context(), browserWith(got.Renewed)); !errors.Is(err, ErrNone) {
		t.Errorf("a copy that another gateway has renewed: %+v, %v", got, err)
	}
}

func TestOpenShiftSessionsEnd(t *testing.T) {
	pass := stopClock(t)
	var deleted atomic.Bool
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"status":{"authenticated":%t,"user":{"username":"ann"}}}`, !deleted.Load())
	}))
	defer api.Close()
	o, err := NewOpenShift("shop", tenants.OpenShift{}, &kube.Server{Address: api.URL, Client: api.Client()}, LoginOptions{Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	token := strings.Repeat("t", 5000)
	for _, end := range []func([]*http.Cookie){
		func(cookies []*http.Cookie) { o.logOut(cookies) },
		func([]*http.Cookie) {
			deleted.Store(true)
			pass(time.Minute)
		},
	} {
		cookies, _ := o.loggedIn(session{Subject: "ann", Token: token, Expiry: now().Add(time.Hour)})
		if got, err := o.Authenticate(t.Context(), browserWith(cookies)); err != nil || got.Token != token {
			t.Fatalf("at first: %v", err)
		}
		end(cookies)
		if _, err := o.Authenticate(t.Context(), browserWith(cookies)); !errors.Is(err, ErrNone) {
			t.Errorf("with a deleted token: %t, %v", deleted.Load(), err)
		}
	}
}

// TestEarlierReleaseRefusesSomeGroups decodes sessions as 0.6.0 does, which would take any groups for all of them.
func TestEarlierReleaseRefusesSomeGroups(t *testing.T) {
	for readable, s := range map[bool]session{true: {Groups: []string{"a"}}, false: {Shelved: shelved{Groups: "hash"}}} {
		var old struct {
			Groups []string `json:"g"`
		}
		data, _ := json.Marshal(s)
		if err := json.Unmarshal(data, &old); (err == nil) != readable {
			t.Errorf("%s: %v", data, err)
		}
	}
}

func TestShelfIsBounded(t *testing.T) {
	var s Shelf
	used := s.put(&part{Token: "used"})
	unused := s.put(&part{Token: "unused"})
	for n := range 40 {
		s.put(&part{Groups: []string{fmt.Sprint(n)}, Token: strings.Repeat("t", 1<<20)})
		s.get(used)
	}
	if s.bytes > maxShelfBytes || s.get(used) == nil || s.get(unused) != nil {
		t.Errorf("%d bytes, with %v and %v", s.bytes, s.get(used), s.get(unused))
	}
}

func TestOneResponseSetsOneLargeSession(t *testing.T) {
	large := []*http.Cookie{{Value: strings.Repeat("v", 2500)}}
	if got := AddRenewed(AddRenewed(nil, large), large); len(got) != 1 {
		t.Errorf("%d cookies", len(got))
	}
}
