//go:build unix

package querier_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// oddShapes are mistakes of faulty clients. Each changes span i of a trace of ten spans.
var oddShapes = map[string]func(s *oSpan, i int){
	"one ID": func(s *oSpan, _ int) { s.trace, s.id, s.parent = [16]byte{1}, [8]byte{1}, [8]byte{1} },
	"one ID and start": func(s *oSpan, i int) {
		s.trace, s.id, s.parent, s.start, s.attrs = [16]byte{1}, [8]byte{1}, [8]byte{}, base, []oAttr{{"n", int64(i)}}
	},
	"IDs in names of services": func(s *oSpan, i int) {
		s.trace, s.service = [16]byte{1}, strconv.Itoa(i)
		binary.BigEndian.PutUint32(s.id[:], uint32(i))
	},
	"IDs in keys":              func(s *oSpan, i int) { s.attrs = []oAttr{{strconv.Itoa(i), true}} },
	"IDs in keys of resources": func(s *oSpan, i int) { s.resource = append(s.resource, oAttr{strconv.Itoa(i), true}) },
}

// oddQuery returns the number of spans, or -1 if the query does not count spans.
type oddQuery func(t *testing.T, q *querier.Querier) (spans int, err error)

var oddQueries = map[string]oddQuery{
	"count": func(t *testing.T, q *querier.Querier) (int, error) { return countOf(t, q, `{ } | count_over_time()`) },
	"whole traces": func(t *testing.T, q *querier.Querier) (int, error) {
		return countOf(t, q, `{ trace:duration >= 0s } | count_over_time()`)
	},
	"compare": func(t *testing.T, q *querier.Querier) (int, error) { return compareAll(t.Context(), t, q) },
	"compare for a limited reader": func(t *testing.T, q *querier.Querier) (int, error) {
		return compareAll(redact.NewContext(t.Context(), redact.Parse("n0")), t, q)
	},
	"search": func(t *testing.T, q *querier.Querier) (int, error) {
		_, _, err := q.Search(t.Context(), tenant.Single, &storage.Query{}, 20)
		return -1, err
	},
	"service graph": func(t *testing.T, q *querier.Querier) (int, error) {
		_, err := q.Rollups(t.Context(), tenant.Single, allMinutes(rollups.Edges))
		return -1, err
	},
}

func compareAll(ctx context.Context, t *testing.T, q *querier.Querier) (int, error) {
	_, err := q.QueryMetrics(ctx, tenant.Single, &traceql.MetricsRequest{Query: parse(t, `{ } | compare({ status = error })`), Start: base - 1, End: base + uint64(time.Hour), Step: uint64(time.Minute)})
	return -1, err
}

func countOf(t *testing.T, q *querier.Querier, query string) (int, error) {
	m, err := q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: parse(t, query), Start: base - 1, End: base + uint64(time.Hour), Instant: true})
	if err != nil || len(m.Series) == 0 {
		return 0, err
	}
	return int(m.Series[0].Points[0].Value), nil
}

// TestOddShapesAreNotQuadratic compares the time per span for small and large inputs. A third of the spans
// is in a block, a third is live, and a third is in both.
func TestOddShapesAreNotQuadratic(t *testing.T) {
	const few, times = 1000, 16
	effort.Require(t, effort.Full)
	for shape, change := range oddShapes {
		small, large := newOddSpans(t, few, change), newOddSpans(t, times*few, change)
		for name, ask := range oddQueries {
			ratio := math.Inf(1) // of the time for each span
			for try := 0; try < 3 && ratio > times/3; try++ {
				ratio = large.cost(t, ask) / (times*small.cost(t, ask) + 0.02)
			}
			if ratio > times/3 {
				t.Errorf("%s, %s: with %d times as many spans each takes %.1f times as long", shape, name, times, ratio)
			}
		}
	}
}

type oddSpans struct {
	n      int // copies count once
	live   []byte
	blocks *memoryBlocks
}

func newOddSpans(t *testing.T, n int, change func(s *oSpan, i int)) oddSpans {
	spans, distinct := make([]*oSpan, n), map[string]bool{}
	for i := range spans {
		spans[i] = &oSpan{trace: [16]byte{1, byte(i / 10), byte(i / 2560)}, id: [8]byte{7: byte(1 + i%10)}, parent: [8]byte{7: byte(i % 10)}, service: "a", name: "get", start: base + uint64(i), end: base + uint64(n)}
		spans[i].resource = []oAttr{{"k8s.namespace.name", "n" + strconv.Itoa(i%2)}}
		change(spans[i], i)
		distinct[fmt.Sprint(spans[i].trace, spans[i].id, spans[i].service, spans[i].start)] = true
	}
	cache, err := block.NewCache(64<<20, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cache.Close)
	s := oddSpans{len(distinct), encode(t, spans[n/3:]), newMemoryBlocks(cache)}
	e := s.blocks.writeGroups(t, rand.New(rand.NewPCG(1, 1)), setOf(t, encode(t, spans[:2*n/3])), 0, 0)
	s.blocks.objects(e.ID).local = true
	return s
}

// cost returns the CPU time of the first query, in seconds.
func (s oddSpans) cost(t *testing.T, ask oddQuery) float64 {
	q := newQuerier(sets{setOf(t, s.live)}, s.blocks)
	began := cpu(t)
	if got, err := ask(t, q); err != nil || got >= 0 && got != s.n {
		t.Fatalf("%d of %d spans: %v", got, s.n, err)
	}
	return cpu(t) - began
}
