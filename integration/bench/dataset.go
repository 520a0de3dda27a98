package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
	"github.com/clewtrace/clew/internal/loadgen/drive"
)

// dataset is a server with many spans in blocks, and facts about those spans.
type dataset struct {
	server     *harness.Server
	report     *drive.Report
	peak       int64
	settledErr error // set if the flush to blocks failed
	blocks     int64
	truth      knownSpans
	from, to   time.Time // encloses all spans
}

// dataset feeds a server with four times the spans of a write run.
func (l *lab) dataset() (*dataset, error) {
	return l.big.get(l.newDataset)
}

func (l *lab) newDataset() (*dataset, error) {
	s, err := l.NewServer("")
	if err != nil {
		return nil, err
	}
	b := &dataset{server: s, truth: newKnownSpans()}
	if b.report, err = l.Feed(s, 4*l.Spans, b.truth.watch); err == nil {
		b.truth.endTrace()
		b.settledErr = s.Flush(l.Ctx)
		b.peak, err = host.Peak(s.PID())
	}
	if err == nil {
		b.blocks, _, err = s.BlockBytes()
	}
	if err != nil {
		l.Discard(s)
		return nil, err
	}
	b.from, b.to = b.truth.times()
	l.Progress("%d spans, %.0f spans/s, blocks of %.0f MB", b.report.Spans.Acked, b.report.SpansPerSecond, float64(b.blocks)/1e6)
	return b, nil
}

// notFromBlocks explains why answers do not come from blocks, or returns "" if they do.
func (b *dataset) notFromBlocks() string {
	if b.settledErr != nil {
		return "not from blocks: " + harness.FirstLine(b.settledErr.Error())
	}
	return ""
}

func peakMemoryBig(l *lab) (measured, error) {
	b, err := l.dataset()
	if err != nil {
		return measured{}, err
	}
	return measured{
		values: []float64{float64(b.peak) / (1 << 30)}, format: "%.2f GiB",
		note: fmt.Sprintf("%d spans, %.0f spans/s", b.report.Spans.Acked, b.report.SpansPerSecond), invalid: b.notFromBlocks(),
	}, nil
}

func hexID(id [16]byte) string { return strings.ToLower(fmt.Sprintf("%x", id[:])) }
