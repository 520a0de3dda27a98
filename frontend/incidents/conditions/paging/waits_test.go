package paging

import (
	"math/rand/v2"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// The counts of a consumer of batches never agree with those of its producer.
func TestWaitsOfAPromptQueueAreSeldomRead(t *testing.T) {
	const stalls = 10 * hour
	const minutes = stalls + 4
	rng := rand.New(rand.NewPCG(testseed.New(t), 1))
	all := make([]Minute, minutes+1)
	for i := range all {
		all[i].Sent = 90 + 20*rng.Float64()
		if i < stalls {
			all[i].Calls = 130 + 40*rng.Float64()
		}
	}
	reads := 0
	for now := History; now <= minutes; now++ {
		e := &Entry{Type: Queue, First: origin, Minutes: all[:now+1]}
		j := &judge{From: e.minute(now - waitsBefore), To: e.minute(now)}
		if !j.mayHaveNewLag(e) {
			t.Fatalf("at minute %d, a request without an earlier answer reads no waits", now)
		}
		j.Followed = j.To - 1
		switch isRead := j.mayHaveNewLag(e); {
		case now > stalls && !isRead:
			t.Errorf("%d minutes after the consumer has stalled, no waits are read", now-stalls)
		case now <= stalls && isRead:
			reads++
		}
	}
	if rounds := stalls - History; reads < rounds/surveyStep || reads > rounds/3 {
		t.Errorf("the waits were read in %d of %d calm rounds", reads, rounds)
	}
}
