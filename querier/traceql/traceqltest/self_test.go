package traceqltest

import (
	"math/rand/v2"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// Random requests are valid, and many of them find something.
func TestRandomSearch(t *testing.T) {
	seed := testseed.New(t)
	found, asked := 0, 0
	for round := range 200 {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		d, err := Read(RandomSet(rng).OTLP()...)
		if err != nil {
			t.Fatal(err)
		}
		for range 20 {
			r := RandomSearch(rng)
			asked++
			if a := d.Search(r); len(a.Traces) > 0 {
				found++
			}
		}
	}
	t.Logf("%d of %d searches find traces", found, asked)
	if found*3 < asked {
		t.Errorf("only %d of %d searches find traces", found, asked)
	}
}

// Random metrics requests are valid, and many of them count something.
func TestRandomMetrics(t *testing.T) {
	seed := testseed.New(t)
	found, asked := 0, 0
	for round := range 100 {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		d, err := Read(RandomSet(rng).OTLP()...)
		if err != nil {
			t.Fatal(err)
		}
		for range 20 {
			asked++
			if a := d.Metrics(RandomMetrics(rng)); len(a.Series) > 0 {
				found++
			}
		}
	}
	t.Logf("%d of %d requests have series", found, asked)
	if found*3 < asked {
		t.Errorf("only %d of %d requests have series", found, asked)
	}
}
