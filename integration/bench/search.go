package main

import (
	"net/url"
	"strconv"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
)

// everything is a search depth larger than any number of traces.
const everything = 1_000_000

// onDataset measures one kind of query against the dataset.
func onDataset(make func(*dataset) query) func(*lab) (measured, error) {
	return func(l *lab) (measured, error) {
		b, err := l.dataset()
		if err != nil {
			return measured{}, err
		}
		return l.ask(b, make(b))
	}
}

// busy are operations with far more than 20 traces.
var busy = [][2]string{
	{"catalog", "shop.v1.Catalog/GetProduct"}, {"storefront", "GET /p/{id}"}, {"reviews", "SELECT reviews"},
	{"edge", "GET /cart"}, {"checkout", "order.Prepare"}, {"search", "QueryParser.parse"},
}

// failing are services whose HTTP servers answer 500 now and then.
var failing = []string{"storefront", "edge", "search", "reviews", "profile", "media"}

func (b *dataset) newestOfOperation() query {
	return b.summaries(20, 20, 20, func(n int, v url.Values) {
		v.Set("query.serviceName", busy[n%len(busy)][0])
		v.Set("query.operationName", busy[n%len(busy)][1])
	})
}

func (b *dataset) newestOfUser() query {
	users := b.truth.rareUsers()
	return b.summaries(20, 1, 3, func(n int, v url.Values) { tags(v, "user.id", users[n*31%len(users)]) })
}

func (b *dataset) newestLongerThan() query {
	services := []string{"storefront", "checkout", "payment", "catalog", "identity"}
	return b.summaries(20, 1, 20, func(n int, v url.Values) {
		s := services[n%len(services)]
		v.Set("query.serviceName", s)
		// A third of the longest span: few spans are so long.
		v.Set("query.durationMin", (b.truth.Longest[s] / 3).Round(time.Microsecond).String())
	})
}

func (b *dataset) newestWithError() query {
	return b.summaries(20, 1, 20, func(n int, v url.Values) {
		if n%2 == 1 {
			v.Set("query.serviceName", failing[n/2%len(failing)])
		}
		tags(v, "error", "true")
	})
}

func (b *dataset) newestWith500() query {
	return b.summaries(20, 1, 20, func(n int, v url.Values) {
		v.Set("query.serviceName", "storefront")
		if n%2 == 1 {
			v.Set("query.serviceName", "search")
		}
		tags(v, "http.response.status_code", "500")
	})
}

func (b *dataset) noneOfUser() query {
	return b.summaries(20, 0, 0, func(n int, v url.Values) { tags(v, "user.id", "u0nobody"+strconv.Itoa(n)) })
}

func (b *dataset) noneLongerThan() query {
	return b.summaries(20, 0, 0, func(n int, v url.Values) {
		s := failing[n%len(failing)]
		v.Set("query.serviceName", s)
		v.Set("query.durationMin", (b.truth.Longest[s] + time.Duration(n+1)*time.Millisecond).Round(time.Microsecond).String())
	})
}

func (b *dataset) allOfOperation() query {
	return b.summaries(everything, 1, -1, func(n int, v url.Values) {
		v.Set("query.serviceName", "billing")
		v.Set("query.operationName", "Reconcile.run")
	})
}

func (b *dataset) allWith500() query {
	return b.summaries(everything, 1, -1, func(n int, v url.Values) {
		v.Set("query.serviceName", failing[n%2*2])
		tags(v, "http.response.status_code", "500")
	})
}

func (b *dataset) wholeTraces() query {
	return query{
		port: harness.PortJaeger,
		path: func(n int) string {
			v := url.Values{}
			v.Set("service", busy[n%len(busy)][0])
			v.Set("operation", busy[n%len(busy)][1])
			v.Set("limit", "20")
			v.Set("start", strconv.FormatInt(b.from.UnixMicro(), 10))
			v.Set("end", strconv.FormatInt(b.to.UnixMicro(), 10))
			return "/api/traces?" + v.Encode()
		},
		check: func(_ int, body []byte, err error) (int, error) {
			if err != nil {
				return 0, err
			}
			counts, err := countJaegerSpans(body)
			return len(counts), err
		},
	}
}
