package setting

import (
	"reflect"
	"strings"
	"testing"
)

func TestHideInValue(t *testing.T) {
	for value, want := range map[string]string{
		"http://clew:hush@proxy:3128":                       "http://<hidden>@proxy:3128",
		"SOCKS5://hush@proxy":                               "SOCKS5://<hidden>@proxy",
		"http://clew:h/u#s?h@ %@proxy/":                     "http://<hidden>@proxy/",
		"clew:hush@proxy:3128":                              "<hidden>@proxy:3128",
		"https://a.example/c?sv=2024&sig=hush%3D":           "https://a.example/c?sv=<hidden>&sig=<hidden>",
		"https://a.example/c?key=hu@sh":                     "https://<hidden>",
		"https://a.example?hush==":                          "https://a.example?<hidden>",
		"https://a.example/#hush":                           "https://a.example/#<hidden>",
		"https://a.example/hook/Zk3hushQ81mmTT0aa77bbQ/":    "https://a.example/hook/<hidden>/",
		"Logs https://a.example/?q=#{traceID}&api_key=hush": "Logs https://a.example/?q=#{traceID}&api_key=<hidden>",
	} {
		got := HideInValue(value)
		if got != want {
			t.Errorf("%s: %s, want %s", value, got, want)
		}
		if err := SetText(reflect.ValueOf(new("")).Elem(), got); err == nil || !strings.Contains(err.Error(), "placeholder") {
			t.Errorf("%s is read back: %v", got, err)
		}
	}
	for _, value := range []string{"", "a@b.example", "/data/a:b@c", "host:4317", "http://[::1]:9000/devstoreaccount1", "https://gateway/api/traces/v1/{tenant}",
		"http://alertmanager-0123456789-0123456789.example/alertmanager-of-the-platform", "Logs https://a.example/?org=1&key=#{traceID}"} {
		if got := HideInValue(value); got != value {
			t.Errorf("%s became %s", value, got)
		}
	}
}

func TestHideURLs(t *testing.T) {
	const want = `Post "https://<hidden>@a/w?t=<hidden>": failed, see http://b/?c=<hidden>.`
	for _, message := range []string{`Post "https://u:p@a/w?t=hush": failed, see http://b/?c=hush.`, want} {
		if got := HideURLs(message); got != want {
			t.Errorf("%s\nwant %s", got, want)
		}
	}
}
