package ring

import (
	"errors"
	"math"
	"reflect"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/vfs"
)

// TestPlaceOutlivesPowerCuts cuts the power while tokens are written, and after.
func TestPlaceOutlivesPowerCuts(t *testing.T) {
	rng := seeded(t)
	for range 300 {
		disk := vfs.NewMemory()
		cut := rng.IntN(12)
		first, _, err := loadTokens(&vfs.Faulty{FS: disk, Hook: func(string, string) (int, error) {
			if cut--; cut < 0 {
				return rng.IntN(200), errors.New("power cut")
			}
			return 0, nil
		}}, "data/ring", rng, time.Now())
		kept := err == nil
		disk = disk.Crash(rng)
		again, problem, err := loadTokens(disk, "data/ring", rng, time.Now())
		if err != nil || problem != nil {
			t.Fatalf("after a power cut: %v, %v", err, problem)
		}
		if kept && !reflect.DeepEqual(first, again) {
			t.Fatal("tokens that were kept are lost")
		}
	}
}

// TestDamagedTokens checks that an unusable token file is replaced and reported.
func TestDamagedTokens(t *testing.T) {
	for _, text := range []string{"", "{", `{"tokens":[]}`, `{"tokens":[2,1]}`, `{"tokens":[-1]}`} {
		disk := vfs.NewMemory()
		if err := disk.MkdirAll("d"); err != nil {
			t.Fatal(err)
		}
		f, err := disk.Create("d/" + tokensFile)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.Write([]byte(text)); err != nil {
			t.Fatal(err)
		}
		f.Close()
		p, problem, err := loadTokens(disk, "d", seeded(t), time.Now())
		if err != nil || problem == nil || len(p.Tokens) != tokensEach {
			t.Errorf("%q: %v, %v", text, problem, err)
		}
		if _, problem, err = loadTokens(disk, "d", seeded(t), time.Now()); err != nil || problem != nil {
			t.Errorf("%q: a second time: %v, %v", text, problem, err)
		}
	}
}

// TestSpread checks that ingesters get about equal shares.
func TestSpread(t *testing.T) {
	rng := seeded(t)
	for _, n := range []int{3, 10, 100} {
		worst, square := 0.0, 0.0
		const rounds = 20
		for range rounds {
			v := newView(ringOf(rng, n, 3), allAlive)
			sum := 0.0
			for _, m := range v.Members() {
				off := m.Share*float64(n) - 1
				worst, square, sum = max(worst, off), square+off*off, sum+m.Share
			}
			if math.Abs(sum-1) > 1e-9 {
				t.Fatalf("shares add up to %f", sum)
			}
		}
		deviation := math.Sqrt(square / float64(n*rounds))
		t.Logf("%d ingesters: standard deviation %.1f %%, highest %.0f %% above the mean", n, 100*deviation, 100*worst)
		if deviation > 0.12 {
			t.Errorf("%d ingesters: shares deviate by %.0f %%", n, 100*deviation)
		}
	}
}
