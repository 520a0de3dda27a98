package errorgroups

import (
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/clewtrace/clew/storage/testseed"
)

func TestTemplate(t *testing.T) {
	for want, messages := range map[string][]string{
		"":                                  {""},
		"timed out after <*>":               {"timed out after 30000ms", "timed out after 1.5s", "timed out after 1m3s", "timed out after 250µs", "timed out after -1"},
		"no order <*>.":                     {"no order 7.", "no order 3f2b8c1e-aaaa-4bcd-beef-0123456789ab.", "no order ABCDEFAB-ABCD-ABCD-ABCD-ABCDEFABCDEF.", "no order deadbeef.", "no order ORD12.", "no order 0x1f.", "no order ord_NffrFeUfNVxHib.", "no order ٤٢."},
		"dial tcp <*>: connection refused":  {"dial tcp 10.0.3.7:5432: connection refused", "dial tcp 127.0.0.1:1: connection refused"},
		"expired at <*> UTC":                {"expired at 2026-03-04 14:00:01.5 UTC", "expired at 2026-03-04T14:00:01+01:00 UTC"},
		"unknown user '<*>'":                {"unknown user 'ann.b+x@mail.example.com'", "unknown user 'u1'"},
		"items [<*>] are gone":              {"items [1] are gone", "items [1, 22, 333] are gone"},
		"pod cart-<*> is not ready":         {"pod cart-7d4f9c-xkqzp is not ready", "pod cart-5b6-2x7zq is not ready"},
		"GET /users/<*>/cart?item=<*>":      {"GET /users/17/cart?item=a9"},
		"no utf8 in S3 over HTTP2":          {"no utf8 in S3 over HTTP2"},
		`"index" is null in getElementById`: {`"index" is null in getElementById`},
		"订单<*>不存在":                          {"订单123不存在", "订单4不存在"},
		"deadlock<*>":                       {"deadlock\n  Detail: process 7 waits", "deadlock\r\nother", "deadlock\xff"},
		"<*> first<*>":                      {"\n first\nsecond"},
		strings.Repeat("word ", 48) + "<*>": {strings.Repeat("word ", 50), strings.Repeat("word ", 5000)},
	} {
		for _, m := range messages {
			if got := template(m); got != want {
				t.Errorf("%.80q: %q, want %q", m, got, want)
			}
		}
	}
}

// TestTemplateFitsItsMessage holds what a group's query rests on.
func TestTemplateFitsItsMessage(t *testing.T) {
	rnd := rand.New(rand.NewPCG(testseed.New(t), 0))
	parts := []string{"a", "word", " ", "-", "7", ".", "@", "x.y", "\n", "\r", "\xff", "\xe4\xb8", "é", "µs", Gap, "<", "*", "\\", `"`, "(", "_", "\x00", strings.Repeat("z", 90), strings.Repeat("y ", 100)}
	for range 1000 {
		message := ""
		for range rnd.IntN(12) {
			message += parts[rnd.IntN(len(parts))]
		}
		for _, text := range []string{template(message), clip(message, 20)} {
			operator, quoted, _ := strings.Cut(strings.TrimPrefix(matches("f", text), "f "), " ")
			pattern, err := strconv.Unquote(quoted)
			if operator == "=" {
				pattern = regexp.QuoteMeta(pattern)
			}
			if err != nil || !utf8.ValidString(text) || len(text) > maxText+maxWord+len(Gap) || !regexp.MustCompile("^(?s:"+pattern+")$").MatchString(message) {
				t.Fatalf("%q: %q does not fit: %v", message, text, err)
			}
		}
	}
}
