package authn

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/gateway/tenants"
)

// rotate has an issuer take each refresh token, such as ann.3, once. If one comes again, its
// family ends, as RFC 9700 wants.
func (i *testIssuer) rotate(t *testing.T) *families {
	f := &families{next: map[string]int{}}
	old := i.Config.Handler
	i.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/token" || i.away.Load() {
			old.ServeHTTP(w, r)
			return
		}
		family, token, _ := strings.Cut(r.FormValue("refresh_token"), ".")
		f.mu.Lock()
		defer f.mu.Unlock()
		if token != fmt.Sprint(f.next[family]) {
			f.next[family] = -1
			http.Error(w, `{"error":"invalid_grant"}`, http.StatusBadRequest)
			return
		}
		f.next[family]++
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(map[string]any{"access_token": "a", "token_type": "Bearer",
			"refresh_token": fmt.Sprint(family, ".", f.next[family]), "id_token": i.token(t, map[string]any{"sub": family, "exp": now().Add(time.Hour).Unix()})})
	})
	return f
}

type families struct {
	mu   sync.Mutex
	next map[string]int // the token that is good; -1: none is any more
}

func (f *families) of(name string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.next[name]
}

// shared are gateways that know each other.
type shared struct {
	*testing.T
	all    []*OIDC
	inside []*httptest.Server
	dying  atomic.Bool // the first one breaks off every renewal
}

func newShared(t *testing.T, issuer string, n int) *shared {
	t.Helper()
	s := &shared{T: t}
	var addresses []string
	for range n {
		in := httptest.NewUnstartedServer(nil)
		s.inside, addresses = append(s.inside, in), append(addresses, in.Listener.Addr().String())
	}
	for i, in := range s.inside {
		log := slog.New(slog.DiscardHandler)
		o, err := NewOIDC("shop", tenants.OIDC{ClientID: "clew", ClientSecret: "s", IssuerURL: issuer, RedirectURL: "http://localhost/oidc/shop/callback"}, LoginOptions{Log: log, Peers: NewPeers(addresses, nil, log)})
		if err != nil {
			t.Fatal(err)
		}
		s.all = append(s.all, o)
		mux := http.NewServeMux()
		mux.HandleFunc("POST "+RenewalPath+"oidc/shop", func(w http.ResponseWriter, r *http.Request) {
			if i == 0 && s.dying.Load() {
				panic(http.ErrAbortHandler)
			}
			o.ServeRenewal(w, r)
		})
		in.Config.Handler = mux
		in.Start()
		t.Cleanup(in.Close)
	}
	return s
}

// expired is what a browser sends whose session must be renewed.
func (s *shared) expired(user string, token int) *Credentials {
	s.Helper()
	cookies, err := s.all[0].loggedIn(session{Subject: user, Expiry: now().Add(-time.Second), Refresh: fmt.Sprint(user, ".", token)})
	if err != nil {
		s.Fatal(err)
	}
	return browserWith(cookies)
}

// loggedIn returns the cookies of a new login with the content of s.
func (b *browserLogin) loggedIn(s session) ([]*http.Cookie, error) {
	s.Login = b.sessions.begin(&http.Request{}, s.Subject)
	return b.cookies(&s, maxSessionBytes)
}

// logOut ends the session of some cookies, and returns the hint.
func (b *browserLogin) logOut(cookies []*http.Cookie) string {
	return b.EndSession(httptest.NewRecorder(), &http.Request{Header: browserWith(cookies).Header})
}

func browserWith(cookies []*http.Cookie) *Credentials {
	h := http.Header{}
	for _, c := range cookies {
		if c.MaxAge > 0 {
			h.Add("Cookie", c.Name+"="+c.Value)
		}
	}
	return &Credentials{Header: h}
}

// at sends requests of one browser to all gateways at a time, several to each.
func (s *shared) at(gateways []*OIDC, user string, c *Credentials) {
	s.Helper()
	var all sync.WaitGroup
	for n := range 3 * len(gateways) {
		all.Go(func() {
			got, err := gateways[n%len(gateways)].Authenticate(s.Context(), c)
			if err != nil || got.Subject != user {
				s.Errorf("%s at gateway %d: %+v, %v", user, n%len(gateways), got, err)
				return
			}
			var next session
			if err := s.all[0].sessions.open(browserWith(got.Renewed).Header, &next); err != nil || !strings.HasPrefix(next.Refresh, user+".") || !next.Expiry.After(now()) {
				s.Errorf("%s goes on with %+v, %v", user, next, err)
			}
		})
	}
	all.Wait()
}

// TestSharedRenewal has browsers whose sessions must be renewed send their requests to three
// gateways at a time. Then gateways go.
func TestSharedRenewal(t *testing.T) {
	issuer := newTestIssuer(t)
	f := issuer.rotate(t)
	s := newShared(t, issuer.URL, 3)
	const users = 8 // so that it is the turn of each gateway
	for n := range users {
		user := fmt.Sprint("user", n)
		s.at(s.all, user, s.expired(user, 0))
		if got := f.of(user); got != 1 {
			t.Errorf("%s was renewed %d times, want once", user, got)
		}
	}

	// One takes requests and dies, before the issuer has heard of them; another is gone.
	s.dying.Store(true)
	s.inside[1].Close()
	for n := range users {
		user := fmt.Sprint("user", n)
		s.at(s.all[2:], user, s.expired(user, 1))
	}

	// None can be asked: each renews what comes to it.
	for _, in := range s.inside {
		in.Close()
	}
	s.at(s.all[2:], "last", s.expired("last", 0))
	s.at(s.all[:1], "one", s.expired("one", 0))
	if _, err := s.all[1].Authenticate(t.Context(), s.expired("one", 0)); err == nil || f.of("one") != -1 {
		t.Errorf("an issuer that should take a refresh token once took it twice: %v", err)
	}
}
