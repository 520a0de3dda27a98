package view

import (
	"context"
	"fmt"
	"math"
	"syscall"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// longList is a list of two weeks: windows of an hour, in each blocks that divide
// the IDs among them.
type longList struct{ manifest.State }

const (
	listHours = 14 * 24
	hour      = uint64(time.Hour)
)

func newLongList(blocks int) *longList {
	l := &longList{}
	perHour := max(blocks/listHours, 1)
	for n := range blocks {
		from, share := uint64(n/perHour)*hour, math.MaxUint64/uint64(perHour)
		e := &manifest.Entry{ID: ulid.ULID{10: byte(n >> 16), 11: byte(n >> 8), 12: byte(n)}, IndexBytes: 1 << 20, DataBytes: 1 << 28, Level: 2, MinReader: 1,
			Normal: manifest.Part{Rows: 1 << 22, Traces: 100_000, MinStart: from, MaxStart: from + hour, MaxEnd: from + hour, MaxTraceStart: from + hour}}
		first := uint64(n%perHour) * share
		for range 4 {
			e.Blooms = append(e.Blooms, manifest.Bloom{First: first, Last: first + share/4 - 1, Traces: 25_000, Probe: 45_000, Size: 80_000})
			first += share / 4
		}
		l.Blocks = append(l.Blocks, e)
	}
	return l
}

func (l *longList) View(context.Context, tenant.ID, uint64) (*manifest.State, error) {
	return &l.State, nil
}

func (l *longList) Open(id tenant.ID, e *manifest.Entry) (*block.Block, error) {
	return block.Open(context.Background(), nil, e.Meta(id), nil)
}

func (l *longList) Recent(context.Context, tenant.ID, uint64) (r storage.Recent, newer uint64) {
	return r, 0
}

// cpuTime is what the process has used: other programs do not disturb it as much
// as they do the clock.
func cpuTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		panic(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkPlan chooses the blocks of a query.
func BenchmarkPlan(b *testing.B) {
	for _, blocks := range []int{1000, 100_000} {
		l := newLongList(blocks)
		env := &snapshot.Env{Recent: l, Blocks: l, Report: snapshot.NewReporter(nil, nil)}
		id := trace.ID{3, 1, 4, 1, 5, 9, 2, 6}
		day := storage.TimeRange{Start: listHours*hour - 24*hour, End: listHours * hour}
		for _, c := range []struct {
			name   string
			choose func(*Set)
		}{
			{"by ID", func(s *Set) { s.addHolders(b.Context(), []trace.ID{id}, []int{0}, storage.TimeRange{}, 1) }},
			{"by ID and day", func(s *Set) { s.addHolders(b.Context(), []trace.ID{id}, []int{0}, day, 1) }},
			{"search of a day", func(s *Set) { s.InRange(day) }},
			{"search of all", func(s *Set) { s.InRange(storage.TimeRange{}) }},
		} {
			b.Run(fmt.Sprintf("%d/%s", blocks, c.name), func(b *testing.B) {
				b.ReportAllocs()
				chosen, before := 0, cpuTime()
				for b.Loop() {
					_, err := Run(context.Background(), env, snapshot.Request{Tenant: tenant.Single}, func(_ context.Context, s *Set) error {
						c.choose(s)
						chosen = len(s.Sources)
						return nil
					})
					if err != nil {
						b.Fatal(err)
					}
				}
				b.ReportMetric(float64((cpuTime()-before).Microseconds())/1000/float64(b.N), "cpu-ms")
				b.ReportMetric(float64(chosen), "chosen")
			})
		}
	}
}
