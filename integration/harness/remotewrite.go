package harness

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// Counted adds up the increases of all raw samples, and takes a decrease for a counter reset as PromQL does.
func (p *Prometheus) Counted(t *testing.T, selector string) (sum float64) {
	t.Helper()
	for _, points := range p.Matrix(t, "query", url.Values{"query": {selector + "[3h]"}}) {
		for i, point := range points[1:] {
			if sum += point[1]; point[1] >= points[i][1] {
				sum -= points[i][1]
			}
		}
	}
	return sum
}

// RemoteWriteTo returns the flags of a process that remote-writes to the targets without waiting for late
// spans.
func RemoteWriteTo(t *testing.T, targets string, interval time.Duration) []string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "remote-write.yaml")
	if err := os.WriteFile(file, []byte("targets: ["+targets+"]"), 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{"--set", "remote_write.file=" + file, "--set", "remote_write.delay=0s", "--set", "remote_write.interval=" + interval.String()}
}

// StartReceiver starts a Prometheus that accepts remote write, and waits until it is ready.
func StartReceiver(t *testing.T, flags ...string) *Prometheus {
	t.Helper()
	p := StartPrometheus(t, "none", flags...)
	testwait.NoError(t, "prometheus is ready", func() error { _, err := p.Has("vector(1)"); return err })
	return p
}

// Matrix returns the series of a query by their labels, each with its values by Unix seconds.
func (p *Prometheus) Matrix(t *testing.T, path string, parameters url.Values) map[string][][2]float64 {
	t.Helper()
	var data struct {
		Result []struct {
			Metric map[string]string
			Values [][2]any
		}
	}
	if err := p.Ask(path, parameters, &data); err != nil {
		t.Fatal(err)
	}
	out := map[string][][2]float64{}
	for _, r := range data.Result {
		name := fmt.Sprint(r.Metric)
		for _, v := range r.Values {
			n, err := strconv.ParseFloat(v[1].(string), 64)
			if err != nil {
				t.Fatal(err)
			}
			out[name] = append(out[name], [2]float64{v[0].(float64), n})
		}
	}
	return out
}

// AwaitGrowth waits until the selected counters have grown by want in total, from their first raw samples
// to their last. The test fails if a series decreases or the total exceeds want.
func (p *Prometheus) AwaitGrowth(t *testing.T, selector string, want int) {
	t.Helper()
	testwait.NoError(t, selector+" has grown by "+strconv.Itoa(want), func() error {
		var sum float64
		for name, points := range p.Matrix(t, "query", url.Values{"query": {selector + "[3h]"}}) {
			for i, point := range points[1:] {
				if point[1] < points[i][1] {
					t.Fatalf("%s falls: %v", name, points)
				}
			}
			sum += points[len(points)-1][1] - points[0][1]
		}
		if sum > float64(want) {
			t.Fatalf("%s has grown by %v, want %d", selector, sum, want)
		} else if sum < float64(want) {
			time.Sleep(200 * time.Millisecond) // queries cost CPU
			return fmt.Errorf("by %v", sum)
		}
		return nil
	})
}
