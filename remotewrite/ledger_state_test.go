package remotewrite

import (
	"bytes"
	"encoding/hex"
	"math/rand/v2"
	"os"
	"reflect"
	"testing"

	"github.com/clewtrace/clew/cluster/duty"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

func someLedger() *ledger {
	l := newLedger(100)
	l.attributes = []string{"span.a"}
	for _, s := range subjects {
		c, p := newCounters(s), &rollups.Point{Calls: 2, Errors: 1}
		p.Durations.Observe(3e6)
		c.addPoint(p)
		e := l.add(s, []label{{"a", "b"}})
		e.active, e.created, e.idleSamples, e.inherits, e.tier[days][atCalls], e.sent[atCalls] = true, 5, 6, 2, -1, 1<<53
		l.extend(l.edges[0]+1, table{s, map[*entry]counters{e: c}, true})
	}
	return l
}

// TestKeptState reads what version 1 saved.
func TestKeptState(t *testing.T) {
	kept, err := os.ReadFile("testdata/state-v1")
	must(t, err)
	l, err := decodeLedger(kept)
	must(t, err)
	if !reflect.DeepEqual(l, someLedger()) || !bytes.Equal(l.encode(), kept) {
		t.Errorf("it is read as %+v", l)
	}
}

func FuzzDecodeLedger(f *testing.F) {
	f.Add(someLedger().encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		if l, err := decodeLedger(data); err == nil {
			_, err = decodeLedger(l.encode())
			must(t, err)
		}
	})
}

// TestMostSeriesAreSaved has as many as a target may, with long names and billions of calls each.
func TestMostSeriesAreSaved(t *testing.T) {
	rng, l := rand.NewChaCha8([32]byte{byte(testseed.New(t))}), newLedger(100)
	l.maxSeries = seriesLimit
	for name := make([]byte, 100); l.overflow(rollups.Operations) == nil; {
		_, _ = rng.Read(name)
		e := l.entryOf(rollups.Operations, []label{{"span_name", hex.EncodeToString(name)[:185]}})
		for i, c := range []counters{e.tier[lastMinute], e.tier[hours], e.tier[days], e.total} {
			for j := range 12 {
				c[j] = float64(rng.Uint64() >> (54 - 7*i))
			}
			c[len(c)-1] = float64(rng.Uint64()) / 1e9
		}
		copy(e.sent, e.total)
	}
	if l.series < seriesLimit-24 {
		t.Errorf("%d series have room", l.series)
	}
	must(t, duty.NewState(&backendtest.Memory{}, "t", "x").Save(t.Context(), stateVersion, l.encode()))
}
