package leave

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/cmd/internal/pages"
	"github.com/clewtrace/clew/gateway/kube"
	"github.com/clewtrace/clew/internal/cluster/ring"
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
		_ = json.NewEncoder(w).Encode(pages.RingStatus{Enabled: true, Status: ringOf("y", "x a "+state+" ingester", "y b ACTIVE ingester")})
	}))
	defer s.Close()
	l := &leaver{client: s.Client(), base: s.URL, pause: time.Millisecond, notice: 50 * time.Millisecond}
	began := time.Now()
	if err := l.awaitOtherZones(t.Context(), newZonePeers(nil, nil)); err != nil || asked.Load() < 5 || time.Since(began) < l.notice {
		t.Errorf("%v after %d questions", err, asked.Load())
	}
}

// TestHookWaitsForForgottenZone checks that an ingester keeps running while a pod of another zone is down,
// whether or not the ring remembers that pod.
func TestHookWaitsForForgottenZone(t *testing.T) {
	const a, b, c = "in-a-0 a ACTIVE ingester", "in-b-0 b ACTIVE ingester", "in-c-0 c ACTIVE ingester"
	whole, withoutA := ringOf("in-b-0", a, b, c), ringOf("in-b-0", b, c)
	dead := ringOf("in-b-0", "in-a-0 a dead ingester", b, c)
	for _, tt := range []struct {
		name  string
		sets  []string
		codeA int            // of the answer about zone a, if it is an error
		rings []*ring.Status // the hook must end at the last one
	}{
		{"forgotten while the hook waits", nil, 0, []*ring.Status{dead, withoutA, withoutA, whole}},
		{"forgotten before", []string{"in-a", "in-b", "in-c"}, 0, []*ring.Status{withoutA, withoutA, whole}},
		{"Kubernetes fails", nil, http.StatusInternalServerError, []*ring.Status{dead, withoutA, withoutA, whole}},
		{"the zone was removed", []string{"in-a"}, http.StatusNotFound, []*ring.Status{dead, withoutA}},
		{"the zone left the Role", []string{"in-a"}, http.StatusForbidden, []*ring.Status{dead, withoutA}},
		{"this ingester takes no spans", nil, 0, []*ring.Status{ringOf("in-b-0", "in-a-0 a dead ingester", "in-b-0 b JOINING ingester")}},
	} {
		var asked atomic.Int32
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			i := int(asked.Add(1)) - 1
			if i >= len(tt.rings) {
				http.NotFound(w, r)
				return
			}
			_ = json.NewEncoder(w).Encode(pages.RingStatus{Enabled: true, Status: tt.rings[i]})
		}))
		read := func(name string) (*kube.StatefulSet, error) {
			if name == "in-a" && tt.codeA != 0 {
				return nil, &kube.Status{Code: tt.codeA}
			}
			return &kube.StatefulSet{Metadata: kube.Metadata{Name: name}}, nil
		}
		l := &leaver{client: s.Client(), base: s.URL, pause: time.Millisecond}
		err := l.awaitOtherZones(t.Context(), newZonePeers(read, tt.sets))
		if err != nil || int(asked.Load()) != len(tt.rings) {
			t.Errorf("%s: %v after %d of %d rings", tt.name, err, asked.Load(), len(tt.rings))
		}
		s.Close()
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
