package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/cluster/ring"
)

func ringOf(own string, members ...string) *ring.Status {
	st := &ring.Status{Name: own}
	for _, m := range members {
		f := strings.Fields(m)
		st.Members = append(st.Members, ring.MemberStatus{Name: f[0], Zone: strings.Trim(f[1], "-"), Condition: f[2], Roles: []string{f[3]}})
	}
	return st
}

func TestTurn(t *testing.T) {
	for _, c := range []struct {
		name  string
		ring  *ring.Status
		place int
		there bool
	}{
		{"alone", ringOf("x", "x a ACTIVE ingester"), 0, true},
		{"first", ringOf("x", "x a ACTIVE ingester", "y b ACTIVE ingester", "z c ACTIVE ingester"), 0, true},
		{"last", ringOf("z", "x a ACTIVE ingester", "x2 a ACTIVE ingester", "y b ACTIVE ingester", "z c ACTIVE ingester"), 2, true},
		{"another zone stops", ringOf("z", "x a LEAVING ingester", "z c ACTIVE ingester"), 1, false},
		{"another zone is stopped", ringOf("x", "x a ACTIVE ingester", "z c stopped ingester"), 0, false},
		{"only its own zone lacks one", ringOf("z", "x a ACTIVE ingester", "z c ACTIVE ingester", "z2 c dead ingester"), 1, true},
		{"others do not count", ringOf("z", "q - dead querier", "z c ACTIVE ingester"), 0, true},
		{"without zones", ringOf("y", "x - ACTIVE ingester", "y - ACTIVE ingester"), 1, true},
	} {
		if place, there := zoneOrder(c.ring); place != c.place || there != c.there {
			t.Errorf("%s: %d, %v", c.name, place, there)
		}
	}
}

// TestAwaitTurn checks that an ingester may stop only after another one has come back.
func TestAwaitTurn(t *testing.T) {
	var asked atomic.Int32
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		state := "stopped"
		if asked.Add(1) > 3 {
			state = "ACTIVE"
		}
		_ = json.NewEncoder(w).Encode(ringStatus{Enabled: true, Status: ringOf("y", "x a "+state+" ingester", "y b ACTIVE ingester")})
	}))
	defer s.Close()
	l := &leaver{client: s.Client(), base: s.URL, pause: time.Millisecond, notice: 50 * time.Millisecond}
	began := time.Now()
	if err := l.awaitOtherZones(t.Context()); err != nil || asked.Load() < 5 || time.Since(began) < l.notice {
		t.Errorf("%v after %d questions", err, asked.Load())
	}
}

func TestLeave(t *testing.T) {
	var asked atomic.Int32
	code := http.StatusOK
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if asked.Add(1) == 1 {
			http.Error(w, "not yet", http.StatusServiceUnavailable)
			return
		}
		w.WriteHeader(code)
		_, _ = w.Write([]byte(r.Method + r.URL.Path))
	}))
	defer s.Close()
	l := &leaver{client: s.Client(), base: s.URL, pause: time.Millisecond}
	var out strings.Builder
	if err := l.leave(t.Context(), &out); err != nil || out.String() != "POST/ring/prepare-shutdown" || asked.Load() != 2 {
		t.Errorf("%v, %s, after %d questions", err, &out, asked.Load())
	}
	code = http.StatusNotFound
	if err := l.leave(t.Context(), &out); err == nil || !strings.Contains(err.Error(), "does not leave") {
		t.Error(err)
	}
}
