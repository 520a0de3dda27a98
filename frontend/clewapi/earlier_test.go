package clewapi_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/clewapi"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

type earlierResponse struct {
	Start, End, Step int64
	Coverage         string
	Expired          bool
	Lines            *struct{ Rate []*float64 }
	Figures          *servicemap.Figures
	Changes          []servicemap.Change
}

// summary leaves out the lines, but for the number of their points that have a rate.
func (r earlierResponse) summary() string {
	words := []string{r.Coverage}
	if r.Expired {
		words = append(words, "expired")
	}
	if r.Lines != nil {
		words = append(words, fmt.Sprint(len(slices.DeleteFunc(r.Lines.Rate, func(v *float64) bool { return v == nil })), " points"))
	}
	if r.Figures != nil {
		words = append(words, fmt.Sprintf("%d calls of %.0f0 ms", r.Figures.Calls, math.Round(r.Figures.P95*100)))
	}
	for _, c := range r.Changes {
		words = append(words, fmt.Sprintf("%s times %.0f", c.Of, c.Now/c.Before))
	}
	return strings.Join(words, ", ")
}

// losesBlocks cannot read what is older than a time.
type losesBlocks struct {
	*querier.Querier
	before time.Time
}

func (q losesBlocks) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	got, err := q.Querier.Rollups(ctx, id, r)
	if err == nil && r.From.Time().Before(q.before) {
		got.Completeness.Failed = append(got.Completeness.Failed, storage.FailedSource{})
	}
	return got, err
}

func TestComparisonWithAnEarlierDay(t *testing.T) {
	l, now := lab.New(t), time.Now()
	start := now.Truncate(time.Hour).Add(-3 * time.Hour)
	var traces uint64
	// serve adds calls to some minutes from a start. Each calls the bank for all of its time.
	serve := func(service, name string, start time.Time, from, to, perMinute int, took time.Duration) {
		for n := from * perMinute; n < to*perMinute; n++ {
			traces++
			s := spans.Span{Trace: spans.TraceID(traces), ID: spans.ID(1), Service: service, Name: name, Kind: ptrace.SpanKindServer,
				Start: start.Add(time.Duration(n/perMinute)*time.Minute + time.Second), Duration: took}
			l.Next.Join(s)
			if name == "POST /pay" {
				s.ID, s.Parent, s.Kind, s.Attributes = spans.ID(2), s.ID, ptrace.SpanKindClient, spans.Attributes{"server.address": "bank.test"}
				l.Next.Join(s)
			}
		}
	}
	const fast, slow = 100 * time.Millisecond, 300 * time.Millisecond
	for days, fill := range map[int]func(at time.Time){
		0: func(at time.Time) {
			serve("shop", "POST /pay", at, 0, 60, 2, slow)
			serve("shop", "GET /cart", at, 0, 60, 2, fast)
			serve("job", "POST /run", at, 5, 6, 40, fast)
			serve("job", "POST /run", at, 45, 46, 40, fast)
			serve("rare", "GET /", at, 0, 4, 1, fast)
			serve("new", "GET /", at, 0, 60, 1, fast)
		},
		1: func(at time.Time) {
			serve("shop", "POST /pay", at, 0, 60, 2, fast)
			serve("shop", "GET /cart", at, 0, 60, 2, fast)
			serve("shop", "GET /healthz", at, 0, 60, 1, fast)
			serve("job", "POST /run", at, 20, 21, 40, fast)
			serve("job", "POST /run", at, 55, 56, 40, fast)
			serve("rare", "GET /", at, 50, 54, 1, fast)
		},
		2: func(at time.Time) { serve("shop", "GET /cart", at, 30, 60, 2, fast) },
		3: func(at time.Time) {
			serve("shop", "GET /cart", at, 0, 20, 2, fast)
			serve("shop", "GET /cart", at, 40, 60, 2, fast)
		},
		7: func(at time.Time) {
			serve("shop", "POST /pay", at, 0, 60, 1, slow)
			serve("rare", "GET /", at, 50, 54, 1, fast)
		},
	} {
		at := start.Add(-time.Duration(days) * wholeDay)
		fill(at)
		l.Received = at.Add(time.Hour)
		l.AddBlock("shop", 0)
	}

	// The retention ends in the middle of the hour of last week.
	o := frontend.Options{Multitenancy: true, Retention: func(tenant.ID) time.Duration { return 7*wholeDay + now.Sub(start) - 30*time.Minute }}
	api := shopAPI{t: t, Handler: clewapi.New(frontend.DefaultConfig(), l.Querier, o)}
	between := func(from, to time.Time) string { return fmt.Sprintf(";start=%d;end=%d", from.Unix(), to.Unix()) }
	hour := between(start, start.Add(time.Hour))
	ask := func(api shopAPI, id tenant.ID, params string) (r earlierResponse) {
		w := api.get(id, "/api/clew/earlier?"+params, "")
		if err := json.Unmarshal(w.Body.Bytes(), &r); err != nil || w.Code != http.StatusOK {
			t.Fatalf("%s: %d %s", params, w.Code, w.Body)
		}
		return r
	}
	points := regexp.MustCompile(`, \d+ points`)
	const pay, cart, bank = "service=shop;operation=POST /pay;kind=server", "service=shop;operation=GET /cart", "dependency=bank.test;dependencyKind=external"
	for params, want := range map[string]string{
		"service=shop;ago=1d" + hour: "whole, 60 points, 240 calls of 100 ms, p95 times 3",
		pay + ";ago=1d" + hour:       "whole, 60 points, 120 calls of 100 ms, p95 times 3",
		cart + ";ago=1d" + hour:      "whole, 60 points, 120 calls of 100 ms",
		bank + ";ago=1d" + hour:      "whole, 60 points, 120 calls of 100 ms, p95 times 3",
		pay + ";ago=7d" + hour:       "whole, 60 points, 60 calls of 300 ms, rate times 2",
		// Pauses are no gaps.
		"service=job;ago=1d" + hour:  "whole, 60 points, 80 calls of 100 ms",
		"service=rare;ago=1d" + hour: "whole, 60 points, 4 calls of 100 ms",

		"service=new;ago=1d" + hour:  "none",
		cart + ";ago=2d" + hour:      "part, 29 points",
		cart + ";ago=3d" + hour:      "part, 38 points",
		cart + ";ago=23h" + hour:     "none",
		"service=rare;ago=7d" + hour: "part, expired, 9 points",
		bank + ";ago=14d" + hour:     "none, expired",
		cart + ";ago=1d" + between(start.Add(-2*wholeDay), start.Add(-wholeDay).Add(-time.Hour)): "whole, 80 calls of 100 ms",
		cart + ";ago=1d" + between(start.Add(-2*wholeDay), start.Add(time.Hour)):                 "overlap",
		// Rounding makes these 25 hours.
		pay + ";ago=1d" + between(start.Add(-12*time.Hour-time.Minute), start.Add(12*time.Hour-time.Minute)): "whole, 120 calls of 100 ms, p95 times 3",
		cart + ";ago=1d" + between(start.Add(wholeDay), start.Add(wholeDay+time.Hour)):                       "none",
	} {
		got := ask(api, "shop", params).summary()
		if !strings.HasSuffix(params, hour) { // the points of these depend on the rounding, and on the time of day
			got = points.ReplaceAllString(got, "")
		}
		if got != want {
			t.Errorf("%s: %s, want %s", params, got, want)
		}
	}

	// After a change of daylight saving time.
	if got := ask(api, "shop", cart+";ago=25h"+hour); got.Start != start.Add(-25*time.Hour).UnixMilli() || got.End != start.Add(-wholeDay).UnixMilli() || got.Step != 60_000 {
		t.Errorf("25 hours ago: %+v", got)
	}
	if got := ask(api, "other", cart+";ago=1d"+hour); got.summary() != "none" {
		t.Errorf("another tenant: %s", got.summary())
	}
	lossy := shopAPI{t: t, Handler: clewapi.New(frontend.DefaultConfig(), losesBlocks{l.Querier, start.Add(-12 * time.Hour)}, o)}
	if got := ask(lossy, "shop", pay+";ago=1d"+hour); got.summary() != "unread" {
		t.Errorf("with a lost block: %s", got.summary())
	}
	for _, params := range []string{pay, pay + ";ago=90s", pay + ";ago=36500d", "ago=1d", pay + ";ago=1d;" + bank} {
		if w := api.get("shop", "/api/clew/earlier?"+params+hour, ""); w.Code != http.StatusBadRequest {
			t.Errorf("%s: %d %s", params, w.Code, w.Body)
		}
	}
}
