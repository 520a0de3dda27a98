package harness

import (
	"math"
	"time"
)

// Late reports whether took exceeds the limit most. On a busy machine, the limit is extended by the factor
// by which work has to wait for a CPU.
func Late(took, most time.Duration) bool {
	return took > most && took.Seconds() > most.Seconds()*waiting(time.Second)
}

// waiting measures the machine's load for the given time. It returns how many times longer work takes than
// on an idle machine, which is 1 if work never waits.
func waiting(long time.Duration) float64 {
	least, all, n := time.Duration(math.MaxInt64), time.Duration(0), 0
	for x := uint64(1); all < long || x == 0; n++ {
		began := time.Now()
		for range 200_000 { // shorter than a scheduler time slice
			x = x*6364136223846793005 + 1442695040888963407
		}
		took := time.Since(began)
		least, all = min(least, took), all+took
	}
	return all.Seconds() / (least.Seconds() * float64(n))
}
