package incidents

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

// sendThin adds four requests a minute from web to api, between two hours.
func (s *shop) sendThin(from, to int) {
	batch := testspans.New()
	for n := from * 240; n < to*240; n++ {
		span := testspans.Span{Trace: testspans.TraceID(uint64(1 + n)), ID: testspans.ID(1), Service: "web", Name: "GET /", Kind: ptrace.SpanKindServer, Start: minute(float64(n) / 4)}
		batch.Join(span)
		span.Parent, span.ID, span.Service = span.ID, testspans.ID(2), "api"
		batch.Join(span)
	}
	if _, err := s.live.Append(batch.OTLP(), uint64(minute(float64(to*60)).UnixNano())); err != nil {
		s.t.Fatal(err)
	}
}

func TestLongSilenceIsOneFindingInEveryRange(t *testing.T) {
	const began = 12
	for _, hours := range []int{2, 19, 30} {
		inShop(t, 1, func(t *testing.T, s *shop) {
			ended := began + hours
			s.sendThin(0, began)
			s.sendThin(ended, ended+17)
			time.Sleep(time.Until(minute(float64(ended+17) * 60)))
			var first string
			for _, after := range []int{2, 6, 10, 16} {
				// With 19 and 6 hours, the window is longer than querier.max_metrics_range, and ask fails on any lack.
				found := s.ask(s.Keeper, minute(0), minute(float64(ended+after)*60))
				if len(found) != 1 {
					t.Errorf("%d hours, %d hours later: %d findings", hours, after, len(found))
					continue
				}
				f := found[0]
				got := fmt.Sprint(f.Title, f.Severity, f.Since, f.Until)
				if first == "" {
					first = got
				}
				off := max(time.UnixMilli(f.Since).Sub(minute(began*60)).Abs(), time.UnixMilli(f.Until).Sub(minute(float64(ended)*60)).Abs())
				if got != first || f.Title != "All services were silent" || off >= time.Duration(f.Series.Step)*time.Millisecond || f.Hourly != (hours > 26) {
					t.Errorf("%d hours, %d hours later: %s, and first %s", hours, after, got, first)
				}
			}
		})
	}
}

func TestRetiredEnvironmentIsNoFinding(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.sendThin(0, 12)
		time.Sleep(time.Until(minute(60 * 60)))
		a, err := s.Findings(t.Context(), s.o.Querier, tenant.Single, findings.Request{Start: minute(0), End: time.Now()})
		if err != nil || len(a.Findings) > 0 {
			t.Error(a, err)
		}
	})
}

func TestPiecesAddUpToTheWhole(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.sendThin(0, 1)
		from := rollups.Of(opening)
		r := &rollups.Request{From: from, To: from + 50, Step: 5, By: rollups.ByService, Attributes: []storage.Field{{Of: storage.OfSpan, Key: "code"}}}
		want, err := s.o.Querier.Rollups(t.Context(), tenant.Single, r)
		if err != nil {
			t.Fatal(err)
		}
		got, err := inPieces{s.o.Querier, 17}.Rollups(t.Context(), tenant.Single, r)
		if err != nil || len(got.Series) != 2 || !reflect.DeepEqual(got.Series, want.Series) {
			t.Errorf("got %v, want %v: %v", got, want, err)
		}
	})
}
