package remotewrite

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"testing"

	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// someLedger has what a version can hold.
func someLedger(version uint32) *ledger {
	l := newLedger(100)
	l.attributes = []string{"span.a"}
	if version > 1 {
		l.options, l.kinds, l.rules = withWeights|withNative, allKinds, "/1"
	}
	if version > 2 {
		l.options, l.rules = l.options|withEnvironment, l.rules+"//1"
	}
	for _, s := range subjects {
		c, p := newCounters(s), &rollups.Point{Calls: 2, Errors: 1}
		if p.Durations.Observe(3e6); version > 1 {
			p.Calls = 2.5
		}
		c.addPoint(p, version > 1)
		e := l.add(newEntry(s, []label{{"a", "b"}}))
		e.active, e.created, e.idleSamples, e.inherits, e.tier[days].classic[atCalls], e.sent.classic[atCalls] = true, 5, 6, 2, -1, 1<<53
		l.extend(l.edges[0]+1, &table{subject: s, of: map[*entry]*counters{e: c}})
	}
	return l
}

// TestKeptState reads what each version saved, and saves all of it again.
func TestKeptState(t *testing.T) {
	for version := uint32(1); version <= stateVersion; version++ {
		kept, err := os.ReadFile(fmt.Sprint("testdata/state-v", version))
		must(t, err)
		l, err := decodeLedger(kept, version)
		must(t, err)
		again, err := decodeLedger(l.encode(), stateVersion)
		must(t, err)
		if !reflect.DeepEqual(l, someLedger(version)) || !reflect.DeepEqual(again, l) {
			t.Errorf("version %d is read as %+v, and saved as %+v", version, l, again)
		}
		if version == stateVersion && !bytes.Equal(l.encode(), kept) {
			t.Error("the present version is saved in other bytes")
		}
	}
}

func FuzzDecodeLedger(f *testing.F) {
	for version := uint32(1); version <= stateVersion; version++ {
		data, err := os.ReadFile(fmt.Sprint("testdata/state-v", version))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(data, version > 1)
	}
	f.Fuzz(func(t *testing.T, data []byte, second bool) {
		if l, err := decodeLedger(data, map[bool]uint32{false: 1, true: 2}[second]); err == nil {
			_, err = decodeLedger(l.encode(), stateVersion)
			must(t, err)
		}
	})
}

func saveLedger(t *testing.T, l *ledger) {
	t.Helper()
	must(t, duty.NewState(&backendtest.Memory{}, "t", "x").Save(t.Context(), stateVersion, l.encode()))
}

// TestMostSeriesAreSaved has as many as a target may, with long names and billions of calls each.
func TestMostSeriesAreSaved(t *testing.T) {
	rng, l := rand.NewChaCha8([32]byte{byte(testseed.New(t))}), newLedger(100)
	l.maxSeries = seriesLimit
	var claims []claim
	for name := make([]byte, 100); len(claims) < seriesLimit/24+10; {
		_, _ = rng.Read(name)
		claims = append(claims, claim{labels: []label{{"span_name", hex.EncodeToString(name)[:185]}}})
	}
	l.admit(claims)
	for _, e := range l.entries {
		for i, c := range []*counters{e.tier[lastMinute], e.tier[hours], e.tier[days], e.total} {
			for j := range 12 {
				c.classic[j] = float64(rng.Uint64() >> (54 - 7*i))
			}
			c.classic[len(c.classic)-1] = float64(rng.Uint64()) / 1e9
		}
		e.sent = e.total.clone()
	}
	if l.series < seriesLimit-24 || l.series > seriesLimit {
		t.Errorf("%d series have room", l.series)
	}
	saveLedger(t, l)
}

// TestGrownHistogramsAreSaved has weighted native histograms that fill ever more buckets after they got room.
func TestGrownHistogramsAreSaved(t *testing.T) {
	rng, l := rand.New(rand.NewPCG(testseed.New(t), 0)), newLedger(100)
	l.maxSeries, l.options, l.kinds = defaultMaxSeries, withWeights|withNative, allKinds
	for i := range 1000 {
		e := l.add(newEntry(rollups.Operations, []label{{"service", []string{"small", "large"}[min(i/20, 1)]}, {"span_name", fmt.Sprint(i)}}))
		for _, c := range []*counters{e.tier[hours], e.tier[days], e.total} {
			c.classic[atCalls] = 1000
			for key := range 300 {
				c.native = append(c.native, cell{keyOneSecond - 300 + key, rng.Float64() * 100})
			}
		}
		e.sent = e.total.clone()
	}
	l.fitState()
	saveLedger(t, l)
	small := slices.DeleteFunc(slices.Clone(l.entries), func(e *entry) bool { return valueOf(e.labels, "service") != "small" })
	if len(small) != 20 || len(l.entries) < 500 || l.spans(days).calls != 1000*1000 {
		t.Errorf("%d entries are left with %v calls, and %d of the small service", len(l.entries), l.spans(days).calls, len(small))
	}
}
