package remotewrite

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/tenant"
)

func callOfUser(id int, start time.Time) *call {
	c := span(fmt.Sprint("GET /users/", id), start)
	c.key.Operation = "GET /users/{id}"
	return c
}

// TestSwitchToOperations begins with the ledger that release 0.6.0 stores by default, which is that of name_label: span_name.
func TestSwitchToOperations(t *testing.T) {
	inBubble(t, "name_label: span_name", func(w *world) {
		p := w.start(nil)
		began := time.Now()
		for minute := range 150 { // all tiers get calls
			w.add(callOfUser(minute%7, time.Now()), span("pay", time.Now()))
			time.Sleep(time.Minute)
		}
		p.kill()
		w.configure("{name: main, endpoint: 'http://receiver.example/write'}")
		late := func() {
			for _, start := range []time.Time{began.Add(time.Minute), time.Now().Add(-20 * time.Minute), time.Now().Add(-time.Minute)} {
				w.add(callOfUser(1, start))
			}
		}
		late()
		time.Sleep(2 * time.Minute)
		p = w.start(nil)
		time.Sleep(3 * time.Minute)
		p.kill()
		w.start(nil)
		time.Sleep(3 * time.Minute)
		late()
		w.add(callOfUser(99, time.Now()), span("pay", time.Now()))
		time.Sleep(settlingOfEdges)

		w.wantIncrease(308, calls)
		w.wantIncrease(151, calls, `span_name="pay"`)
		w.wantIncrease(6, calls, `span_name="GET /users/{id}"`) // two are of the minute that was not counted yet, and two late ones overflow
		w.wantIncrease(0, "/users/99")
		w.wantLogged(0, "restart at 0")
	})
}

func TestNamesAreMasked(t *testing.T) {
	inBubble(t, "name_label: both", func(w *world) {
		w.start(nil)
		for _, who := range []string{"ann@example.com", "bob@example.com"} {
			w.add(span("mail "+who, time.Now()), edgeOf("shop", "smtp://"+who+"@relay"))
		}
		time.Sleep(3 * time.Minute)
		w.wantIncrease(2, calls, `operation="mail <hidden>"`, `span_name="mail <hidden>"`)
		w.wantIncrease(2, promnames.MetricRequests+`"`, `@relay"`)
		if found := w.to.find("example.com"); len(found) > 0 {
			t.Errorf("%s was sent", found[0].labels)
		}
	})
}

// TestStoredNamesAreMasked loads a ledger with a name that was not masked when it was counted.
func TestStoredNamesAreMasked(t *testing.T) {
	inBubble(t, "name_label: operation", func(w *world) {
		p := w.start(nil)
		c := span("mail ann-example.com", time.Now())
		w.add(c)
		time.Sleep(5 * time.Minute)
		p.kill()
		time.Sleep(time.Second)
		state := duty.NewState(w.store.Client(nil), tenant.Single, dutyPrefix+"main")
		data, version, err := state.Load(w.Context(), stateVersion)
		must(t, err)
		must(t, state.Save(w.Context(), version, []byte(strings.ReplaceAll(string(data), "ann-", "ann@"))))
		w.change(func() { c.key.Operation = "mail ann@example.com" })

		w.start(nil)
		w.add(span("mail bob@example.com", time.Now()))
		time.Sleep(settlingOfEdges)
		w.wantIncrease(2, calls)
		w.wantIncrease(1, calls, "mail <hidden>")
		if found := w.to.find("@"); len(found) > 0 {
			t.Errorf("%s was sent", found[0].labels)
		}
	})
}
