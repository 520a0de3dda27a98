package remotewrite

import (
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestResentSamples: samples that the receiver already has must not take new ones down with them, and their
// rejection is no fault.
func TestResentSamples(t *testing.T) {
	inBothVersions(t, "", func(w *world, _ *rand.Rand) {
		p, began := w.start(nil), time.Now()
		var done atomic.Int32
		record := func(steps int, resent bool) {
			for i := range steps {
				p.Record(w.Context(), tenant.Single, duty.Recorded{Time: began.Add(time.Duration(i) * time.Second), Resent: resent, Done: func() { done.Add(1) },
					Samples: []duty.Sample{{Labels: map[string]string{"__name__": "rule"}, Value: float64(i)}}})
			}
			time.Sleep(time.Minute)
		}
		record(3, false) // at once, before the writer has read its targets
		record(7, true)
		if got := w.to.find(`"rule"`)[0].points; len(got) != 7 || done.Load() != 10 || p.metric("dropped_samples_total") > 0 {
			w.Errorf("samples %v, %d done, %v dropped", got, done.Load(), p.metric("dropped_samples_total"))
		}
		w.wantLogged(0, "rejects")
	})
}

func TestDoneWaitsForEveryTarget(t *testing.T) {
	inBubble(t, "", func(w *world) {
		w.configure("{name: up, endpoint: 'http://receiver.example/up'}, {name: down, endpoint: 'http://receiver.example/down', labels: {a: b}}")
		w.to.setAround(func(r *http.Request, do func() *http.Response) (*http.Response, error) {
			if r.URL.Path == "/down" {
				return away(r, do)
			}
			return do(), nil
		})
		var done atomic.Int32
		w.start(nil).Record(w.Context(), tenant.Single, duty.Recorded{Time: time.Now(), Done: func() { done.Add(1) }, Samples: []duty.Sample{{Labels: map[string]string{"__name__": "rule"}}}})
		time.Sleep(time.Minute)
		early := done.Load()
		w.to.setAround(nil)
		if time.Sleep(time.Minute); early != 0 || done.Load() != 1 {
			t.Errorf("done %d times while a target is down, and %d times in all", early, done.Load())
		}
	})
}

// TestEveryRefusalIsLogged has a receiver fail in one way after another, for two tenants, each way twice.
func TestEveryRefusalIsLogged(t *testing.T) {
	inBubble(t, "tenants: [a, b], version: 2", func(w *world) {
		w.multitenancy = true
		p := w.start(nil)
		for _, c := range []struct {
			status        int
			written, text string
		}{
			{503, "", "starting"}, {429, "", "rate limit"}, {401, "", "wrong password"}, {400, "0", "label too long"}, {400, "0", "too many series"},
			{400, "2", "out of order exemplar"}, {204, "1", "only some of the samples"},
		} {
			w.to.setAround(func(*http.Request, func() *http.Response) (*http.Response, error) {
				resp := answer(c.status, writtenHeader, c.written)
				resp.Body = io.NopCloser(strings.NewReader(c.text))
				return resp, nil
			})
			for range 2 {
				for _, id := range []tenant.ID{"a", "b"} {
					p.Record(w.Context(), id, duty.Recorded{Time: time.Now(), Samples: []duty.Sample{{Labels: map[string]string{"__name__": "x"}}, {Labels: map[string]string{"__name__": "y"}}}})
				}
				time.Sleep(time.Minute)
			}
			w.wantLogged(2, c.text)
		}
	})
}
