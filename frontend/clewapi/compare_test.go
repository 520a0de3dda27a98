package clewapi

import (
	"math/big"
	"net/url"
	"strings"
	"testing"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
)

func TestCompareTraces(t *testing.T) {
	h := New(frontend.DefaultConfig(), struct {
		frontend.Querier
		frontend.Counter
	}{&ft.Querier{Stored: ft.Traces()}, &ft.TraceQL{}}, frontend.Options{})
	shop, orphan := ft.Shop(), ft.Orphan()
	a, b, last := shop.ID.String(), orphan.ID.String(), shop.Spans[len(shop.Spans)-1].ID.String()
	for _, c := range []struct {
		query string
		code  int
		want  string
	}{
		{"a=" + a + "&b=" + url.QueryEscape("\ufeff \"0X"+strings.ToUpper(a)+"\"\r\n"), 200, "They make the same calls."},
		{"a=" + a + "&b=" + url.QueryEscape("INFO [cart,"+a+","+last+"] done"), 200, "They make the same calls."},
		{"a=" + a + "&b=" + new(big.Int).SetBytes(shop.ID[:]).String(), 200, "They make the same calls."},
		{"a=" + a + "&b=" + b, 200, "different operations"},
		{"a=" + a + "&b=" + a + "&span=" + last, 200, `"whole":false`},
		{"a=" + a + "&b=" + b + "&span=" + last, 404, "has no span of the operation"},
		{"a=" + a + "&span=fffe", 404, "has no span 000000000000fffe"},
		{"a=" + a + "&b=fffe", 404, "no spans of trace 0000000000000000000000000000fffe"},
		{"b=" + a, 400, "parameter a"},
		{"a=" + a + "&b=xyz", 400, "parameter b"},
		{"a=" + a + "&span=" + strings.Repeat("1", 17), 400, "1 to 16"},
		{"a=" + a + "&rows=2001", 400, "parameter rows"},
		{"a=" + a + "&ago=yesterday", 400, "parameter ago"},
	} {
		if w := ft.Get(h, "/api/clew/compare?"+c.query); w.Code != c.code || !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("%s: %d %s, want %d %s", c.query, w.Code, w.Body, c.code, c.want)
		}
	}
}
