package remotewrite

import (
	"bytes"
	"os"
	"reflect"
	"testing"

	"github.com/clewtrace/clew/engine/minutes"
)

func someLedger() *ledger {
	l := newLedger(100)
	l.attributes = []string{"span.a"}
	for _, s := range subjects {
		c, p := newCounters(s), &minutes.Point{Calls: 2, Errors: 1}
		p.Durations.Observe(3e6)
		c.addPoint(p)
		e := l.add(s, []label{{"a", "b"}})
		e.active, e.born, e.quiet, e.inherits, e.tier[days][atCalls], e.sent[atCalls] = true, 5, 6, 2, -1, 1<<53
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
