// Package lab gives a test a store, an ingester and a querier in memory. A lab runs on the clock of its test,
// which is virtual inside At. The compactor is in lab/compaction, so that only the tests that need it link it.
package lab

import (
	"testing"
	"time"
	"uuid"

	"github.com/klauspost/compress/s2"

	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/ingester/ingestertest"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/recent"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// Lab is a running ingester with its store and a querier. Its methods fail the test after an error, and must not
// be called concurrently.
type Lab struct {
	testing.TB
	Blocks  *blocklist.List
	Live    querier.Recent   // the ingester, as a querier sees it
	Querier *querier.Querier // has the default configuration
	// Next collects the spans for Push or AddBlock.
	Next *spans.Batch
	// Received is the arrival time of pushes. If it is zero, they arrive at the current time.
	Received time.Time

	ingester *ingestertest.Instance
	boot     uuid.UUID
	pushes   map[tenant.ID]uint64
}

// New starts a lab, which stops at the end of the test.
func New(t testing.TB) *Lab {
	t.Helper()
	return around(t, ingestertest.Open(t, vfs.NewMemory(), "data", ingester.DefaultConfig()))
}

// InBucket is New with a store that queriers take for a bucket.
func InBucket(t testing.TB) *Lab {
	t.Helper()
	in, err := ingestertest.OpenOn(t, vfs.NewMemory(), "data", ingester.DefaultConfig(), new(backendtest.Memory))
	must(t, err)
	return around(t, in)
}

func around(t testing.TB, in *ingestertest.Instance) *Lab {
	t.Cleanup(in.Stop)
	l := &Lab{TB: t, Blocks: in.Blocks, Live: recent.Alone(in.Identity(), in), Next: spans.New(),
		ingester: in, boot: uuid.New(), pushes: map[tenant.ID]uint64{}}
	l.Querier = l.NewQuerier(querier.DefaultConfig(), querier.Options{})
	return l
}

// At runs a test on a virtual clock that begins at now, which must be after the year 2000.
func At(t *testing.T, now time.Time, run func(t *testing.T)) {
	t.Helper()
	testwait.Bubble(t, func(t *testing.T) {
		time.Sleep(time.Until(now))
		run(t)
	})
}

// NewQuerier returns another querier for the lab's spans.
func (l *Lab) NewQuerier(cfg querier.Config, o querier.Options) *querier.Querier {
	return querier.New(cfg, l.Live, l.Blocks, o)
}

// Push sends Next to the ingester, and replaces it with an empty batch. With flush, all live spans go into blocks.
func (l *Lab) Push(id tenant.ID, flush bool) {
	l.Helper()
	l.PushOTLP(id, l.Next.OTLP(), flush)
	l.Next = spans.New()
}

// PushOTLP is Push for encoded TracesData. It leaves Next alone.
func (l *Lab) PushOTLP(id tenant.ID, otlp []byte, flush bool) {
	l.Helper()
	l.pushes[id]++
	_, err := l.ingester.Push(l.Context(), &portion.Portion{
		Stream:           portion.Stream{Tenant: id, Boot: l.boot, Builder: l.ingester.Identity()},
		Seq:              l.pushes[id],
		Payload:          s2.Encode(nil, otlp),
		RawSize:          len(otlp),
		ReceivedUnixNano: uint64(l.received().UnixNano()),
	})
	must(l, err)
	if flush {
		must(l, l.ingester.Flush(l.Context()))
	}
}

// AddBlock writes Next straight into a block, with row groups of a size that an ingester would not choose.
// It replaces Next with an empty batch.
func (l *Lab) AddBlock(id tenant.ID, rowGroupRows int) {
	l.Helper()
	addBlock(l, l.Blocks, SetOf(l, l.Next, l.received()), block.WriteOptions{Tenant: id, RowGroupRows: rowGroupRows})
	l.Next = spans.New()
}

func (l *Lab) received() time.Time {
	if l.Received.IsZero() {
		return time.Now()
	}
	return l.Received
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
