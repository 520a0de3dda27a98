package receivers

import (
	"html"
	"strings"
	"testing"
)

func TestNamesArriveUnchanged(t *testing.T) {
	for _, name := range []string{
		"shop.v1.Cart/AddItem", "grpc.health.v1.Health/Check", "/grpc.health.v1.Health/Check", "shop.Pay/Charge", "com.shop.CartService/addItem",
		"com.shop.Cart.add", "db.orders", "SELECT shop.orders", "GET /api/v1.2/items", "GET /api/v1.10/items", "GET /apis/networking.k8s.io/v1/*",
		"ratings.shop.svc.cluster.local:9080/*", "ratings.default:9080/*", "cart_v2.cart_service/add_item", "CartController#show",
		"etcdserverpb.KV/Range", "shop.v1.Store/getItem", "reviews.shop:9080/*", "[grpc.health.v1.Health/Check]", "GET /socket.io/",
		"GET /users/@me", "cart@1.2.3", "__init__", "GET /*/items/*", "~a~ `b` :smile:", "List<Item>.add", "R&D &lt;", "注文.作成",
	} {
		m := example()
		m.URLs = []string{"https://wiki.test/cart"}
		m.Labels["operation"] = name
		m.Annotations = map[string]string{"summary": "Calls to " + name + " fail", "description": "Slow: " + name + ". See https://wiki.test/cart"}
		// Slack has the heading twice.
		for s, want := range map[service]int{&Slack{}: 4, &PagerDuty{}: 3} {
			arrived := 0
			textsOf(bodyOf(t, s, m), func(in object, key, text string) {
				if key == "text" {
					text = html.UnescapeString(text) // as Slack shows it
				}
				if in["type"] != "mrkdwn" {
					arrived += strings.Count(text, name)
				}
			})
			if arrived != want {
				t.Errorf("%s gets %q as plain text %d times, want %d", s.traits().name, name, arrived, want)
			}
		}
	}
}

func TestLinksAndMentionsAreBroken(t *testing.T) {
	for text, want := range map[string]string{
		"https://evil.com/login":      "https[:]//evil[.]com/login",
		"https:/evil.com/login":       "https:/evil[.]com/login",
		"//evil.com/login":            "//evil[.]com/login",
		"www.evil.com":                "www[.]evil.com",
		"see a.evil.health/check":     "see a.evil[.]health/check",
		"GET /go?to=bit.ly/x":         "GET /go?to=bit[.]ly/x",
		"EVIL.COM:8080/X":             "EVIL[.]COM:8080/X",
		"evil.Com/Login":              "evil[.]Com/Login",
		"evil.Shop/Login?next=1":      "evil[.]Shop/Login?next=1",
		"зло.рф/x":                    "зло[.]рф/x",
		"203.0.113.7/x":               "203.0.113[.]7/x",
		"EVIL.COM/Login":              "EVIL[.]COM/Login",
		"evil.shop:80/*x":             "evil[.]shop:80/*x",
		"a/@channel":                  "a/[@]channel",
		"help@evil.com":               "help[@]evil.com",
		"@channel (@ann) in #general": "[@]channel ([@]ann) in [#]general",
	} {
		if got := inert(text); got != want {
			t.Errorf("%q becomes %q, want %q", text, got, want)
		}
	}
}
