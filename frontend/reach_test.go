package frontend_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// storedSpans is a querier that knows only the number of its spans.
type storedSpans int64

func (n storedSpans) Rows(context.Context, tenant.ID, storage.TimeRange) (int64, error) {
	return int64(n), nil
}

func TestFarthest(t *testing.T) {
	const day, timeout = 24 * time.Hour, 30 * time.Second
	for name, c := range map[string]struct {
		spans storedSpans
		// perDay is the time for each day but the newest, which takes newest.
		newest, perDay time.Duration
		// A query over more than refused days is refused with an offer, unless that is 0.
		refused, offer int
		limit          time.Duration
		asked          []int // days
		want           int
	}{
		"few spans":             {spans: 1e6, asked: []int{14}, want: 14},
		"cheap days":            {spans: 1e9, newest: time.Millisecond, asked: []int{1, 14}, want: 14},
		"time for some days":    {spans: 1e9, newest: time.Second, perDay: time.Second, asked: []int{1, 3}, want: 3},
		"time for one day":      {spans: 1e9, newest: 29 * time.Second, asked: []int{1}, want: 1},
		"only a day is cached":  {spans: 1e9, perDay: time.Minute, asked: []int{1, 14}, want: 1},
		"few spans, slow store": {spans: 1e6, newest: 20 * time.Second, perDay: time.Minute, asked: []int{14, 1}, want: 1},
		"bytes for some days":   {spans: 1e9, refused: 6, offer: 4, asked: []int{1, 14, 4}, want: 4},
		"querier of 0.6.0":      {spans: 1e9, refused: 1, asked: []int{1, 14}, want: 1},
		"operator's limit":      {spans: 1e6, limit: 7 * day, asked: []int{7}, want: 7},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			var asked []int
			began := time.Now()
			reach := frontend.Reach{Querier: c.spans, Tenant: tenant.Single, Start: began.Add(-14 * day), End: began, Limit: c.limit}
			got, err := frontend.Farthest(ctx, reach, func(ctx context.Context, most time.Duration) (int, *storage.Completeness, error) {
				days := int(most / day)
				if most == 0 {
					days = 14
				}
				if asked = append(asked, days); c.refused > 0 && days > c.refused {
					return 0, nil, &storage.RequestError{Field: "q", Reason: "too much", Offer: time.Duration(c.offer) * day}
				}
				select {
				case <-time.After(c.newest + time.Duration(days-1)*c.perDay):
					return days, &storage.Completeness{}, nil
				case <-ctx.Done():
					return 0, nil, errors.New("canceled")
				}
			})
			if took := time.Since(began); err != nil || got != c.want || !slices.Equal(asked, c.asked) || took > c.newest+timeout/4 {
				t.Errorf("%s: %d days after %v and %v, want %d after %v: %v", name, got, took, asked, c.want, c.asked, err)
			}
		})
	}
}
