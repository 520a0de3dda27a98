package logs

import (
	"errors"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/loadgen"
)

func TestPruningKeepsAllRecords(t *testing.T) {
	for _, fleet := range loadgen.Fleets {
		c := loadgen.DefaultConfig()
		c.Fleet, c.Origin, c.Spans, c.SpansPerSecond, c.Assistant = fleet, time.Unix(1e9, 0), 20_000, 50, true
		gen, err := loadgen.New(c)
		if err != nil {
			t.Fatal(err)
		}
		total := 0
		for r, more := gen.Next(nil); more; r, more = gen.Next(r.Body) {
			want, records, wholeErr := recordsOf(r.Body)
			got, n, err := Of(r.Body)
			if errors.Join(wholeErr, err) != nil || n != records || len(got) != len(want) { // the keys of messages have no order
				t.Fatalf("%s: %d records in %d bytes, want %d in %d: %v, %v", fleet, n, len(got), records, len(want), err, wholeErr)
			}
			total += records
		}
		if total == 0 {
			t.Errorf("%s has no records", fleet)
		}
	}
}
