package s3_test

import (
	"bytes"
	"io"
	"math"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/s3"
	"github.com/clewtrace/clew/storage/backend/s3test"
)

// TestClock starts every operation with a skewed signature, which the server rejects. The client must
// learn the server's time and sign correctly.
func TestClock(t *testing.T) { testClock(t, s3test.Start(t)) }

func testClock(t *testing.T, srv *s3test.Server) {
	data := bytes.Repeat([]byte("x"), 6<<20)
	for _, ahead := range []time.Duration{-time.Hour, time.Hour, 100 * time.Hour} {
		cfg := srv.Config()
		cfg.PartBytes = 5 << 20
		s := open(t, cfg, "clock of "+ahead.String())
		for _, do := range []struct {
			name string
			do   func() error
		}{
			{"put", func() error { return s.Put(t.Context(), "a key+with %", data[:10]) }},
			{"stat", func() error { _, err := s.Stat(t.Context(), "a key+with %"); return err }},
			{"read", func() error { _, _, err := s.Read(t.Context(), "a key+with %", ""); return err }},
			{"list", func() error { return s.List(t.Context(), "a key", func(backend.Object) error { return nil }) }},
			{"swap", func() error { _, err := s.Swap(t.Context(), "root", []byte("1"), ""); return err }},
			{"upload", func() error {
				w, err := s.Create(t.Context(), "large")
				if err == nil {
					_, err = io.Copy(w, bytes.NewReader(data))
				}
				if err == nil {
					err = w.Commit()
				}
				return err
			}},
			{"delete", func() error { return s.Delete(t.Context(), "a key+with %", "large") }},
		} {
			s.SetClock(ahead)
			if err := do.do(); err != nil {
				t.Errorf("%s with a clock %v ahead: %v", do.name, ahead, err)
			}
		}
	}
}

// TestClockOffset uses a clock skew that is too small for the server to reject signatures. The metric must
// report the skew, and then its correction.
func TestClockOffset(t *testing.T) {
	p, reg := s3test.Start(t).Proxy(t), prometheus.NewRegistry()
	s, err := s3.Open(p.Config(), "", reg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	for _, ahead := range []time.Duration{90 * time.Second, -5 * time.Minute, 0} {
		p.Hook(func(string, string) s3test.Fault { return s3test.Fault{Ahead: ahead} })
		if err := s.Put(t.Context(), "key", nil); err != nil {
			t.Fatal(err)
		}
		all, err := reg.Gather()
		if err != nil {
			t.Fatal(err)
		}
		said := math.NaN()
		for _, f := range all {
			if f.GetName() == "clew_storage_s3_clock_offset_seconds" {
				said = f.Metric[0].GetGauge().GetValue()
			}
		}
		// An answer that takes long leaves open when it was written.
		if off := math.Abs(said - ahead.Seconds()); math.IsNaN(off) || off > 30 {
			t.Errorf("%v ahead: the metric says %v", ahead, said)
		}
	}
}
