package reload

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func parseNumber(text []byte) (*int, error) {
	n, err := strconv.Atoi(string(text))
	return &n, err
}

func TestValueKeepsTheLastValidContent(t *testing.T) {
	path := filepath.Join(t.TempDir(), "number")
	var v Value[int]
	v.Store(new(7))
	if _, err := v.ReadFile(path, parseNumber); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
	for _, c := range []struct {
		text           string
		want           int
		changed, fails bool
	}{
		{"", 7, false, true},
		{"1", 1, true, false},
		{"1", 1, false, false},
		{"x", 1, false, true},
		{"x", 1, false, true},
		{"1", 1, false, false},
		{"2", 2, true, false},
	} {
		if err := os.WriteFile(path, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		changed, err := v.ReadFile(path, parseNumber)
		namesFile := err != nil && strings.HasPrefix(err.Error(), path)
		if *v.Load() != c.want || changed != c.changed || namesFile != c.fails {
			t.Errorf("%+v: got %d, %t, %v", c, *v.Load(), changed, err)
		}
	}
}

func TestValueTellsItsTextsApart(t *testing.T) {
	var v Value[int]
	for _, texts := range [][2]string{{"ab", "c"}, {"a", "bc"}, {"a", "bd"}} {
		changed, err := v.Update(func() (*int, error) { return new(0), nil }, []byte(texts[0]), []byte(texts[1]))
		if !changed || err != nil {
			t.Errorf("%q: %t, %v", texts, changed, err)
		}
	}
}

type gauge []float64

func (g *gauge) Set(v float64) { *g = append(*g, v) }

func TestWatcherReportsEachErrorOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		outcomes := []error{nil, errors.New("a"), errors.New("a"), errors.New("b"), nil, nil, errors.New("b")}
		var reports []string
		var stale gauge
		w := &Watcher{
			Interval:  time.Minute,
			Load:      func() error { return outcomes[len(stale)] },
			Failed:    func(err error) { reports = append(reports, err.Error()) },
			Recovered: func() { reports = append(reports, "recovered") },
			Stale:     &stale,
		}
		go w.Run(t.Context())
		time.Sleep(7*time.Minute + time.Second)
		if err := w.ReloadIfDue(); err == nil || err.Error() != "b" {
			t.Errorf("the latest error: %v", err)
		}
		if !slices.Equal(reports, []string{"a", "b", "recovered", "b"}) || !slices.Equal(stale, gauge{0, 1, 1, 1, 0, 0, 1}) {
			t.Errorf("reports %q, gauge %v", reports, stale)
		}
	})
}

func TestReloadIfDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		loads := 0
		w := &Watcher{Interval: 2 * time.Second, Load: func() error { loads++; return nil }}
		for second, want := range []int{1, 1, 2, 2, 3} {
			if err := w.ReloadIfDue(); err != nil || loads != want {
				t.Errorf("second %d: %d loads, %v", second, loads, err)
			}
			time.Sleep(time.Second)
		}
	})
}
