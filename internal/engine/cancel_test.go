package engine

import (
	"context"
	"errors"
	"reflect"
	"sync"
	"testing"

	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
)

// countdown is a context that becomes canceled after a number of checks.
type countdown struct {
	context.Context
	left *int
}

func (c countdown) Err() error {
	if *c.left--; *c.left < 0 {
		return context.Canceled
	}
	return nil
}

// TestCancelled cancels queries at each of their context checks. The result must be an error, never a
// partial answer, and the checks must be frequent.
func TestCancelled(t *testing.T) {
	batch := enginetest.BatchesOf(t, enginetest.BlockOf(t, traceqltest.ManySpans(t, 30_000, enginetest.Epoch)))[0]
	for _, query := range []string{
		`{ }`,
		`{ span.db.statement =~ ".*WHERE [a-z]+ = 7.*" }`,
		`{ .http.status_code >= 500 } || { span.user.id = nil }`,
		`{ status = error } >> { duration > 1ms }`,
		`{ span.http.status_code * 2 > span.http.size }`,
		`{ trace:rootName = "op-1" && parent.span:name != "op-1" }`,
		`{ } | by(resource.service.name) | count() > 1 | { } > { } | avg(duration) > 1ms`,
	} {
		p := compile(t, query, storage.TimeRange{})
		want, err := p.Match(derivedtest.Context(t), batch, nil)
		if err != nil {
			t.Fatal(err)
		}
		ask := func(ctx context.Context) ([]uint32, error) {
			got, err := p.Match(ctx, batch, nil)
			if err != nil {
				return nil, err
			}
			_, err = p.Spansets(ctx, batch, got, 0)
			return got, err
		}
		looks := 0
		for {
			left := looks
			got, err := ask(countdown{derivedtest.Context(t), &left})
			if err == nil {
				if !reflect.DeepEqual(got, want) {
					t.Errorf("%s: cancelled after %d looks: %d traces, want %d", query, looks, len(got), len(want))
				}
				break
			}
			if !errors.Is(err, context.Canceled) {
				t.Fatalf("%s: %v", query, err)
			}
			looks++
		}
		if least := 2 + batch.Rows()/storage.StepsPerCheck/4; looks < least {
			t.Errorf("%s looks at its context %d times in %d rows, want %d or more", query, looks, batch.Rows(), least)
		}
	}
}

// TestManyGoroutines uses one program on one batch at the same time, for the race
// detector.
func TestManyGoroutines(t *testing.T) {
	b := pipelineBatch(t)
	for _, query := range []string{
		`{ span.n * 2 > 1 || name =~ "(?i).*B.*" } | by(span.k) | avg(-duration) < 0`,
		`{ -span.n < 0 && trace:rootName = "a" } &>> { parent.span.k != nil } | count() + 1 > 1`,
	} {
		p := compile(t, query, storage.TimeRange{})
		want, err := p.Match(derivedtest.Context(t), b, nil)
		if err != nil || len(want) == 0 {
			t.Fatalf("%s matches %v: %v", query, want, err)
		}
		var wg sync.WaitGroup
		for range 8 {
			wg.Go(func() {
				for range 50 {
					got, err := p.Match(derivedtest.Context(t), b, nil)
					if err == nil {
						_, err = p.Spansets(derivedtest.Context(t), b, got, 1)
					}
					if err != nil || !reflect.DeepEqual(got, want) {
						t.Errorf("%s matches %v, want %v: %v", query, got, want, err)
						return
					}
				}
			})
		}
		wg.Wait()
	}
}
