package findings

import "testing"

// Web has no callees, so no span behind it shows that its requests go on.
func TestCallersAndProbesShowLostSpans(t *testing.T) {
	const from = -8
	checkPaging(t, map[string]pagingCase{
		"an app still gets its answers": {root: func(m, _ int) *step {
			call := client(1, server("web", 5).open(m >= from)).with("server.address", "shop.example")
			call.service = "app"
			return call
		}},
		"the probes of another service are lost too": {whyMinor: "lost_spans", root: func(m, i int) *step {
			return pick(m >= from && i%10 > 0, nil, pick(i < 40, server("web", 5), probe("cart")))
		}},
		"they all arrive": {pages: "traffic web -8..", root: func(m, i int) *step {
			return pick(i < 40, pick(m >= from && i%10 > 0, nil, server("web", 5)), probe("cart"))
		}},
	})
}
