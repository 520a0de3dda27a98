package importer

import (
	"context"
	"slices"
	"testing"
	"time"

	it "github.com/clewtrace/clew/internal/transfer/importer/importertest"
)

// TestClockAhead imports from a source that is searched, first on a machine whose clock is three hours ahead.
func TestClockAhead(t *testing.T) {
	t.Run("the source tells its time", func(t *testing.T) { importWithClockAhead(t, now) })
	t.Run("it does not", func(t *testing.T) { importWithClockAhead(t, time.Time{}) })
}

func importWithClockAhead(t *testing.T, sourceTime time.Time) {
	f := newFixture(t)
	source := [][]byte{ago(1, 5*time.Hour), ago(2, time.Minute)}
	var units []Unit
	for n := -6; n < 4; n++ {
		from := Nanos(now.Truncate(time.Hour).Add(time.Duration(n) * time.Hour))
		name := time.Duration(n * int(time.Hour)).String()
		units = append(units, Unit{Key: name, Name: name, Times: Range{from, from + hour}, Searched: true, SourceTime: sourceTime, Read: func(_ context.Context, wanted Range, out Output) (err error) {
			f.reads = append(f.reads, name)
			for _, otlp := range source {
				EachSpan(otlp, func(_, span []byte) {
					if wanted.has(StartOf(span)) {
						err = out.Spans(otlp)
					}
				})
			}
			return err
		}})
	}
	f.Now = now.Add(3 * time.Hour)
	f.run(units...)

	source = append(source, ago(3, 2*time.Minute), ago(4, -10*time.Minute), ago(5, -2*time.Hour))
	f.run(units...)
	if got := it.Identities(f.stored()); len(got) != len(source) {
		t.Errorf("%d of %d spans are imported", len(got), len(source))
	}
	if slices.Contains(f.reads, "-5h0m0s") {
		t.Errorf("the second run has read %q", f.reads)
	}
}
