package spans

import (
	"fmt"
	"math"
	"regexp"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/trace"
)

func TestByHash(t *testing.T) {
	for _, share := range []float64{1.0 / 64, 0.5, 1, 7, math.Inf(1)} {
		sample, in := ByHash(share, 0), 0.0
		for n := range 1 << 16 {
			if sample.Has(&trace.ID{14: byte(n >> 8), 15: byte(n)}) {
				in++
			}
		}
		want := min(share, 1)
		if ShareOf(sample.MaxHash) != want || math.Abs(in/(1<<16)/want-1) > 0.1 {
			t.Errorf("a share of %v has the probability %v, and %v traces", share, ShareOf(sample.MaxHash), in)
		}
	}
}

func TestLevelAgreesWithItsCondition(t *testing.T) {
	for l := Level(1); l < 11; l++ {
		pattern := regexp.MustCompile("^" + strings.Split(l.Condition("span:id"), `"`)[1] + "$")
		for n := range 2048 {
			if id := (trace.SpanID{0: 9, 6: byte(n >> 8), 7: byte(n)}); l.Has(id) != pattern.MatchString(fmt.Sprintf("%x", id[:])) || l.Has(id) != (n%int(l.OneIn()) == 0) {
				t.Fatalf("level %d, ID %x", l, id[:])
			}
		}
	}
}
