package limits

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/derived"
)

const ratiosKey = "a/state/sampling_ratios"

// ratioLab is a store and the processes that use it, on a virtual clock.
type ratioLab struct {
	*testing.T
	store    backendtest.Memory
	began    time.Time
	requests atomic.Int64 // for the history
	down     atomic.Bool
}

func inRatioLab(t *testing.T, test func(*ratioLab)) {
	synctest.Test(t, func(t *testing.T) { test(&ratioLab{T: t, began: time.Now()}) })
}

func (l *ratioLab) must(err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

// start starts a process whose configuration gives the service shop a ratio, unless that is empty.
func (l *ratioLab) start(role RatioRole, ratio, file string) *Source {
	cfg := DefaultConfig()
	if cfg.File = file; ratio != "" {
		cfg.Metrics.SamplingRatios = map[string]string{"shop": ratio}
	}
	s, err := New(cfg, Options{Ratios: role, Store: l.store.Client(func(_, key string, do func() error) error {
		if key == ratiosKey {
			l.requests.Add(1)
		}
		if l.down.Load() {
			return context.DeadlineExceeded
		}
		return do()
	}), AllPeersNotify: func() bool { return false }})
	l.must(err)
	var wg sync.WaitGroup
	wg.Go(func() { s.Run(l.Context()) })
	l.Cleanup(wg.Wait)
	return s
}

// use lets some minutes pass in which the tenant is in use.
func (l *ratioLab) use(minutes int, all ...*Source) {
	for range 12 * minutes {
		for _, s := range all {
			s.Of("a")
		}
		time.Sleep(5 * time.Second)
	}
}

// want compares the weights of shop, and the minutes in which they changed, with a text such as "1 <5m 10".
func (l *ratioLab) want(want string, all ...*Source) {
	l.Helper()
	for i, s := range all {
		var got strings.Builder
		c := s.Derived("a").Config()
		for _, p := range c.EarlierRatios {
			fmt.Fprintf(&got, "%v <%dm ", derived.WeightOfService(p.Ratios, "shop"), time.UnixMilli(p.Until).Sub(l.began)/time.Minute)
		}
		if fmt.Fprint(&got, derived.WeightOfService(c.SamplingRatios, "shop")); got.String() != want {
			l.Errorf("process %d has the weights %s, want %s", i, &got, want)
		}
	}
}

func TestRatioAppliesFromWhenItWasSet(t *testing.T) {
	inRatioLab(t, func(l *ratioLab) {
		file := filepath.Join(t.TempDir(), "limits.yaml")
		write := func(text string) { l.must(os.WriteFile(file, []byte(text), 0o600)) }
		write("{}")
		s := l.start(RecordsRatios, "", file)
		l.use(3, s)
		if n := l.requests.Load(); n != 1 || s.Derived("a") != nil {
			t.Errorf("without ratios: %d requests, and the rules %s", n, s.Derived("a"))
		}
		write("a: {metrics: {sampling_ratios: {shop: 0.1}}}")
		l.use(2, s)
		l.want("1 <3m 10", s)

		_, _, err := s.Patch(l.Context(), "a", []byte(`{"metrics": {"sampling_ratios": {"shop": "1/4"}}}`))
		l.must(err)
		time.Sleep(20 * time.Minute)
		l.want("1 <3m 10 <5m 4", s)

		write("{}")
		time.Sleep(time.Minute)
		_, _, err = s.Patch(l.Context(), "a", []byte(`{"metrics": null}`))
		l.must(err)
		l.want("1 <3m 10 <5m 4 <26m 1", s, l.start(RecordsRatios, "", ""))

		loaded, err := LoadDerived(l.Context(), DefaultConfig(), &l.store, "a")
		if err != nil || loaded.ID() != s.Derived("a").ID() {
			t.Errorf("a command has the rules %s: %v", loaded, err)
		}
	})
}

// TestRatiosWhileSettingsDiffer has processes with the old ratio, the new one and none run side by side.
func TestRatiosWhileSettingsDiffer(t *testing.T) {
	inRatioLab(t, func(l *ratioLab) {
		old := l.start(RecordsRatios, "0.1", "")
		l.use(1, old)
		compactor := l.start(FollowsRatios, "", "")
		l.use(1, old, compactor)
		l.want("10", old, compactor)

		changed := l.start(RecordsRatios, "0.01", "")
		l.use(3, old, compactor) // the tenant is idle in the new process
		l.use(30, old, compactor, changed)
		l.want("10 <2m 100", old, compactor, changed)

		time.Sleep(10 * time.Minute)
		l.down.Store(true)
		l.want("10 <2m 100", changed)
		if fresh := l.start(RecordsRatios, "0.01", ""); changed.Derived("a").LacksHistory() || !fresh.Derived("a").LacksHistory() {
			t.Error("while the store is down, a process does not say whether it knows the history")
		}
		l.down.Store(false)
		l.use(1, changed)

		l.must(l.store.Delete(l.Context(), ratiosKey))
		l.use(1, changed)
		l.want("100", changed)
	})
}

func TestRatioChangesWhileTheStoreIsDown(t *testing.T) {
	inRatioLab(t, func(l *ratioLab) {
		file := filepath.Join(t.TempDir(), "limits.yaml")
		l.must(os.WriteFile(file, []byte("{}"), 0o600))
		s := l.start(RecordsRatios, "0.1", file)
		l.use(1, s)
		l.down.Store(true)
		l.must(os.WriteFile(file, []byte("a: {metrics: {sampling_ratios: {shop: 0.5}}}"), 0o600))
		l.use(10, s)
		l.down.Store(false)
		l.use(1, s)
		l.want("10 <1m 2", s)
	})
}

func TestStoredRatios(t *testing.T) {
	const version1 = `{"format":1,"current":{"shop":0.5},"earlier":[{"until":946684860000,"ratios":{"*":0.1}}],"crc32c":"171cd6f9"}` + "\n"
	inRatioLab(t, func(l *ratioLab) {
		l.must(l.store.Put(l.Context(), ratiosKey, []byte(version1)))
		l.want("10 <1m 2", l.start(FollowsRatios, "", ""))
		for stored, want := range map[string]string{strings.Replace(version1, "0.5", "0.6", 1): "is damaged", `{"format":2}`: "a later version"} {
			l.must(l.store.Put(l.Context(), ratiosKey, []byte(stored)))
			l.use(1, l.start(RecordsRatios, "0.25", ""))
			if _, err := Load(l.Context(), DefaultConfig(), &l.store, "a"); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %q", stored, err, want)
			}
		}
	})
}

func TestHistoryOfRatiosIsBounded(t *testing.T) {
	h := new(ratioHistory)
	for i := range 1500 {
		h = h.with(map[string]float64{"shop": 1 / float64(i+1)}, time.UnixMilli(int64(i+1)))
	}
	if len(h.Earlier) != maxEarlierRatios/2 || h.Earlier[0].Until != 501 {
		t.Errorf("%d periods, of which the first ends at %d", len(h.Earlier), h.Earlier[0].Until)
	}
}
