package findings

import (
	"math"
	"testing"
)

// In the last six minutes, half of the requests fail behind something that answers 200.
func TestSuccessAboveAFailedRequest(t *testing.T) {
	operation := func(fails bool) *step {
		return named("POST", graphQL(internal("query Cart", 5).failing(fails, "no cart"))).with("url.path", "/graphql").answering(200)
	}
	books := func(fails bool) *step {
		return routed("/books", server("web", 5)).failing(fails, "busy").answering(pick(fails, 500, 200))
	}
	stranger := func(service string, attempts ...*step) *step {
		s := named("POST", server(service, 1)).with("url.path", "/graphql").answering(200)
		for _, a := range attempts {
			s.children = append(s.children, client(1, a))
		}
		return s
	}
	proxy := func(attempts ...*step) *step { return stranger("edge", attempts...).with("component", "proxy") }
	const outage = "errors graph own -6.."
	for name, c := range map[string]struct {
		root  func(fails bool) *step
		pages string
	}{
		"the span of HTTP":     {operation, outage},
		"a proxy":              {func(fails bool) *step { return proxy(operation(fails)) }, outage},
		"a proxy with a route": {func(fails bool) *step { return proxy(operation(fails)).with("http.route", "/shop") }, outage},
		"an unknown proxy":     {func(fails bool) *step { return stranger("lobby", operation(fails)) }, outage},
		"two proxies in a row": {func(fails bool) *step { return stranger("lobby", proxy(operation(fails))) }, outage},
		"a proxy hides a 500":  {func(fails bool) *step { return proxy(books(fails)) }, "errors web own -6.."},
		"each attempt fails":   {func(fails bool) *step { return proxy(append(unless(!fails, operation(true)), operation(fails))...) }, outage},
		"a gateway goes on to another operation": {func(fails bool) *step {
			return stranger("lobby", operation(fails), of("offers", named("POST", graphQL(internal("query Offers", 5)))).with("url.path", "/graphql"))
		}, outage},
		"a later attempt works": {func(fails bool) *step { return proxy(append(unless(!fails, operation(true)), operation(false))...) }, ""},
		"another service steps in": {func(fails bool) *step {
			return proxy(append(unless(!fails, books(true)), of(pick(fails, "spare", "web"), books(false)))...)
		}, ""},
		"an application handles the failure": {func(fails bool) *step {
			return proxy(routed("/cart", server("pages", 1, client(1, operation(fails)))).answering(200))
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.isEven = true
			found := w.run(45, 40, func(m, i int) *step { return c.root(m >= -6 && i%2 == 0) }).find(true)
			expectPages(t, found, c.pages)
			var lost float64
			for _, f := range found {
				if f.Harm != nil {
					lost += f.Harm.Lost
				}
				if f.Severity != Minor && f.Affected.Where() != pick(c.pages == outage, "all on query Cart", "all on GET /books") {
					t.Errorf("the requests are %q", f.Affected.Where())
				}
			}
			if want := pick(c.pages == "", 0.0, 120); math.Abs(lost-want) > 0.1*want {
				t.Errorf("%.0f requests are lost, want %.0f", lost, want)
			}
		})
	}
}
