package main

import (
	"fmt"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
	"github.com/clewtrace/clew/internal/loadgen/drive"
)

// writeRun is one server that was fed, flushed and stopped.
type writeRun struct {
	report     *drive.Report
	ackCPU     time.Duration // of the server, until the last acknowledgement
	allCPU     time.Duration // and until all was in blocks
	decodeCPU  time.Duration // of pdata, to decode the same requests
	peak       int64
	written    int64 // bytes written to disk according to the kernel; 0 if unknown
	reported   int64 // the same according to the server's metrics; 0 if unknown
	blocks     int64 // bytes
	blockFiles int
	stopped    time.Duration
	flushErr   error
	stopErr    error
}

// perMillion scales a duration to a million spans, in seconds.
func (w *writeRun) perMillion(d time.Duration) float64 {
	return d.Seconds() * 1e6 / float64(w.report.Spans.Acked)
}

func (w *writeRun) perSpan(bytes int64) float64 {
	return float64(bytes) / float64(w.report.Spans.Acked)
}

// writeRuns feeds as many servers as there are runs, one after the other.
func (l *lab) writeRuns() ([]writeRun, error) {
	for len(l.writes) < l.Runs && l.writesErr == nil {
		w, err := l.defaultWriteRun()
		if err != nil {
			l.writesErr = err
			break
		}
		l.writes = append(l.writes, *w)
		l.Progress("write run %d: %.0f spans/s, %.2f + %.2f CPU-s; decoding alone %.2f", len(l.writes), w.report.SpansPerSecond, w.ackCPU.Seconds(), (w.allCPU - w.ackCPU).Seconds(), w.decodeCPU.Seconds())
	}
	return l.writes, l.writesErr
}

// defaultWriteRun feeds a server with default settings, and then decodes the same requests.
func (l *lab) defaultWriteRun() (*writeRun, error) {
	s, err := l.NewServer("")
	if err != nil {
		return nil, err
	}
	defer l.Discard(s)
	w, err := l.writeRun(s, harness.Traffic{})
	if err != nil {
		return nil, err
	}
	w.decodeCPU, err = l.decodeCPU()
	return w, err
}

// writeRun sends -spans spans with the given timing to a new server, flushes it and stops it.
func (l *lab) writeRun(s *harness.Server, t harness.Traffic) (*writeRun, error) {
	if err := s.WaitRead(l.Ctx); err != nil {
		return nil, err
	}
	w := new(writeRun)
	before, err := host.CPU(s.PID())
	if err != nil {
		return nil, err
	}
	t.To, t.Seed, t.Spans = []*harness.Server{s}, l.Seed, l.Spans
	if w.report, err = l.Send(l.Ctx, t); err != nil {
		return nil, err
	}
	after, err := host.CPU(s.PID())
	if err != nil {
		return nil, err
	}
	w.ackCPU = after - before
	w.flushErr = s.Flush(l.Ctx)
	if after, err = host.CPU(s.PID()); err != nil {
		return nil, err
	}
	w.allCPU = after - before
	if w.peak, err = host.Peak(s.PID()); err != nil {
		return nil, err
	}
	// Neither counter is available on every system. A missing counter stays 0.
	w.written, _ = host.Written(s.PID())
	if values, err := s.Metrics(); err == nil {
		for _, name := range harness.WrittenMetrics {
			w.reported += int64(values[name])
		}
	}
	if w.blocks, w.blockFiles, err = s.BlockBytes(); err != nil {
		return nil, err
	}
	w.stopped, w.stopErr = s.Stop()
	return w, nil
}

// ofWrites collects one value from each write run. If settled is set, every run must have flushed all
// spans to blocks.
func (l *lab) ofWrites(settled bool, format string, value func(*writeRun) float64, note func(*writeRun) string) (measured, error) {
	runs, err := l.writeRuns()
	if err != nil {
		return measured{}, err
	}
	m := measured{format: format}
	for i := range runs {
		if settled && runs[i].flushErr != nil {
			return m, runs[i].flushErr
		}
		m.values = append(m.values, value(&runs[i]))
	}
	if note != nil {
		m.note = note(&runs[len(runs)-1])
	}
	return m, nil
}

func serverCPU(l *lab) (measured, error) {
	return l.ofWrites(true, "%.2f CPU-s", func(w *writeRun) float64 { return w.perMillion(w.allCPU) }, nil)
}

func serverCPUUntilAck(l *lab) (measured, error) {
	return l.ofWrites(false, "%.2f CPU-s", func(w *writeRun) float64 { return w.perMillion(w.ackCPU) }, nil)
}

func blockBytesPerSpan(l *lab) (measured, error) {
	return l.ofWrites(true, "%.1f B", func(w *writeRun) float64 { return w.perSpan(w.blocks) }, func(w *writeRun) string {
		return fmt.Sprintf("%d files; %.0f B/span as sent", w.blockFiles, w.report.BytesPerSpan)
	})
}

func writtenBytesPerSpan(l *lab) (measured, error) {
	return l.ofWrites(true, "%.0f B", func(w *writeRun) float64 { return w.perSpan(max(w.written, w.reported)) }, func(w *writeRun) string {
		return fmt.Sprintf("the kernel counts %.0f B, the server's metrics %.0f B", w.perSpan(w.written), w.perSpan(w.reported))
	})
}

func acceptedPerSecond(l *lab) (measured, error) {
	return l.ofWrites(false, "%.0f", func(w *writeRun) float64 { return w.report.SpansPerSecond }, func(w *writeRun) string {
		return fmt.Sprintf("500 spans a request, 4 connections; ack p50 %.1f ms, p99 %.1f ms; the generator used %.2f CPU-s", w.report.AckMS.P50, w.report.AckMS.P99, w.report.CPU.Process)
	})
}

func peakMemory(l *lab) (measured, error) {
	return l.ofWrites(false, "%.2f GiB", func(w *writeRun) float64 { return float64(w.peak) / (1 << 30) }, func(w *writeRun) string {
		return fmt.Sprintf("%d spans", w.report.Spans.Acked)
	})
}

func stopTime(l *lab) (measured, error) {
	m, err := l.ofWrites(false, "%.2f s", func(w *writeRun) float64 { return w.stopped.Seconds() }, nil)
	for _, w := range l.writes {
		if err == nil && w.stopErr != nil {
			err = w.stopErr
		}
	}
	return m, err
}
