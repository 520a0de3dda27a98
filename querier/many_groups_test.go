package querier_test

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestQuantilesOfManyOperations asks for a day of 2,000 operations in steps of five minutes, with the default limits.
func TestQuantilesOfManyOperations(t *testing.T) {
	const operations = 2000
	points := effort.Size(t, 18, 288) // with spans
	day := time.Now().Truncate(time.Hour).Add(-25 * time.Hour)
	durationOf := func(operation, point int) time.Duration {
		return time.Duration(1+operation*(point+1)) * time.Microsecond
	}
	l := lab.New(t)
	for point := range points {
		for operation := range operations {
			l.Next.Join(spans.Span{
				Trace: spans.TraceID(uint64(1 + point*operations + operation/50)), ID: spans.ID(uint64(operation + 1)),
				Service: fmt.Sprintf("service-%02d", operation/50), Name: fmt.Sprintf("GET /%c%c", 'a'+operation%50/10, 'a'+operation%10),
				Start: day.Add(time.Duration(point*288/points)*5*time.Minute + time.Second), Duration: durationOf(operation, point),
			})
		}
		if point%18 == 17 {
			l.AddBlock(tenant.Single, 50_000)
		}
	}
	for _, filter := range []string{"{ }", "{ duration > 0 }"} { // from rollups, and from spans
		query, err := traceql.Parse(filter + " | quantile_over_time(duration, .99) by (resource.service.name, name)")
		if err != nil {
			t.Fatal(err)
		}
		a, err := l.Querier.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{
			Query: query, Start: uint64(day.UnixNano()), End: uint64(day.Add(24 * time.Hour).UnixNano()), Step: 300e9, Exemplars: 100,
		})
		if err != nil {
			t.Fatal(err)
		}
		if !a.Complete() || a.Truncated != "" || len(a.Series) != operations {
			t.Fatalf("%s: %d series, %+v", filter, len(a.Series), a.Completeness)
		}
		for operation, s := range a.Series {
			if len(s.Points) != points {
				t.Fatalf("%s: %v has %d points", filter, s.Labels, len(s.Points))
			}
			for point, p := range s.Points {
				if want := durationOf(operation, point).Seconds(); math.Abs(p.Value/want-1) > 0.011 {
					t.Fatalf("%s: %v has %v at point %d, want %v", filter, s.Labels, p.Value, point, want)
				}
			}
		}
	}
}

// TestRankingOfManyUsers ranks a million users by the minute, with the default memory of a query and a quarter more for
// reading as the whole budget. The quick tier has a fraction of both.
// Each user has one request, which is slower than all before it.
func TestRankingOfManyUsers(t *testing.T) {
	const minutes = 100
	const spansOfBlock = 31_250
	blocks := effort.Size(t, 1, 32)
	users := blocks * spansOfBlock
	start := time.Now().Truncate(time.Hour).Add(-3 * time.Hour)
	l := lab.New(t)
	for user := range users {
		l.Next.Join(spans.Span{
			Trace: spans.TraceID(uint64(1 + user/50)), ID: spans.ID(uint64(user + 1)), Service: "shop", Name: "GET /cart",
			Start: start.Add(time.Duration(user%minutes)*time.Minute + time.Second), Duration: time.Duration(user + 1),
			Attributes: spans.Attributes{"user.id": fmt.Sprintf("user-%07d", user)},
		})
		if (user+1)%spansOfBlock == 0 {
			l.AddBlock(tenant.Single, 10_000)
		}
	}
	cfg := querier.DefaultConfig()
	cfg.MaxMemoryBytes = cfg.MaxMemoryBytes / 32 * setting.Bytes(blocks)
	budget := memory.NewForRequests(cfg.MaxMemoryBytes*5/4, "some.key", nil, nil) // one query may use all of it
	q := l.NewQuerier(cfg, querier.Options{Memory: budget})
	query, err := traceql.Parse("{ } | max_over_time(duration) by (span.user.id) | topk(1)")
	if err != nil {
		t.Fatal(err)
	}
	a, err := q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{
		Query: query, Start: uint64(start.UnixNano()), End: uint64(start.Add(minutes * time.Minute).UnixNano()), Step: 60e9, Exemplars: 100,
	})
	if err != nil {
		t.Fatal(err)
	}
	if !a.Complete() || a.Truncated != "" || len(a.Series) != minutes {
		t.Fatalf("%d series, %+v", len(a.Series), a.Completeness)
	}
	for i, s := range a.Series {
		user := users - minutes + i
		if s.Labels[0].Value.S != fmt.Sprintf("user-%07d", user) || len(s.Exemplars) != 1 {
			t.Fatalf("series %d is %+v, want user %d with an exemplar", i, s, user)
		}
	}
}
