package errorkind

import (
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/clewtrace/clew/storage/dialect/errortext"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

func TestTemplate(t *testing.T) {
	for want, messages := range map[string][]string{
		"":                                  {""},
		"timed out after <*>":               {"timed out after 30000ms", "timed out after 1.5s", "timed out after 1m3s", "timed out after 250µs", "timed out after -1"},
		"no order <*>.":                     {"no order 7.", "no order 3f2b8c1e-aaaa-4bcd-beef-0123456789ab.", "no order ABCDEFAB-ABCD-ABCD-ABCD-ABCDEFABCDEF.", "no order deadbeef.", "no order ORD12.", "no order 0x1f.", "no order ٤٢."},
		"dial tcp <*>: connection refused":  {"dial tcp 10.0.3.7:5432: connection refused", "dial tcp 127.0.0.1:1: connection refused"},
		"expired at <*> UTC":                {"expired at 2026-03-04 14:00:01.5 UTC", "expired at 2026-03-04T14:00:01+01:00 UTC"},
		"unknown user '<*>'":                {"unknown user 'ann.b+x@mail.example.com'", "unknown user 'u1'"},
		"items [<*>] are gone":              {"items [1] are gone", "items [1, 22, 333] are gone"},
		"pod cart-<*> is not ready":         {"pod cart-7d4f9c-xkqzp is not ready", "pod cart-5b6-2x7zq is not ready"},
		"GET /users/<*>/cart?item=<*>":      {"GET /users/17/cart?item=a9"},
		"no utf8 in S3 over HTTP2":          {"no utf8 in S3 over HTTP2"},
		`"index" is null in getElementById`: {`"index" is null in getElementById`},
		"'address_line<*>'":                 {"'address_line2'", "'address_line10'"},
		"no getUserV<*>_field":              {"no getUserV2_field"},
		"'avatar_url_<*>'":                  {"'avatar_url_v2'"},
		"no phone<*> in getUserV<*>":        {"no phone2 in getUserV2"},
		"bad md<*>Checksum of s3_bucket":    {"bad md5Checksum of s3_bucket"},
		"no order ord_<*>.":                 {"no order ord_NffrFeUfNVxHib.", "no order ord_7.", "no order ord_face12.", "no order ord_aB3_xY_9."},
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

func TestRandomIDsAreHardlyEverNames(t *testing.T) {
	const lower, digits, rounds = "abcdefghijklmnopqrstuvwxyz", "0123456789", 4000
	rnd := rand.New(rand.NewPCG(testseed.New(t), 0))
	upper := strings.ToUpper(lower)
	for _, alphabet := range []string{digits + "abcdef", digits + lower, digits + upper, digits + lower + upper, digits + lower + upper + "_"} {
		for _, length := range []int{8, 12, 22} {
			kept := 0
			for range rounds {
				id := make([]byte, length)
				for i := range id {
					id[i] = alphabet[rnd.IntN(len(alphabet))]
				}
				if hasDigit(string(id)) && template(string(id)) != Gap {
					kept++
				}
			}
			if kept > rounds/100 {
				t.Errorf("%d of %d IDs with %d of %q get a group of their own", kept, rounds, length, alphabet)
			}
		}
	}
}

// TestStatusCodes puts two status codes into each message, which must then differ.
func TestStatusCodes(t *testing.T) {
	for codes, messages := range map[[2]string][]string{
		{"401", "503"}: {
			"Request failed with status code N", "unexpected status: N", "HTTP N", "HTTP Error N: no", "HTTP/1.1 N", "got HTTP_N", "N", "N: no", "N from GET /cart",
			`upstream said {"status":N,"id":7}`, `{\"statusCode\": \"N\"}`, `{"code":N}`, "StatusCode=N, request 17", "http.status_code=N", "server returned N", "responded with N.",
			"responded with a status of N ()", "Response status code does not indicate success: N (X).", "Der Remoteserver hat einen Fehler zurückgegeben: (N) X.",
			"N Client Error: x for url: http://a/7", "An error occurred (N) when calling", "[N] during [GET] to [http://a]", "Error code: N - {}", "ApiError: N",
			"Server returned HTTP response code: N for URL", "GET http://a/users/7: N", "POST /pay -> N", "请求失败，状态码：N", "Statuscode N", "googleapi: Error N: no",
		},
		{"5", "14"}:                       {"rpc error: code = N desc = x", "grpc-status: N", "gRPC status code N", "failed with code N", "N UNAVAILABLE: x", `{"code":N,"details":"x"}`, "exit status N"},
		{"200", "302"}:                    {"unexpected status N", "HTTP/2 N"},
		{"404 Not Found", "409 Conflict"}: {"call to stock N"},
	} {
		for _, m := range messages {
			for _, code := range codes {
				if got := template(strings.Replace(m, "N", code, 1)); !strings.Contains(got, code) {
					t.Errorf("%q with %s: %q", m, code, got)
				}
			}
		}
	}
}

func TestIDsThatLookLikeStatusCodes(t *testing.T) {
	for _, m := range []string{
		"user N not found", "User N Not Found", "no such order: N", "order #N failed", "GET /users/N failed", "timed out after N ms", "query returned N rows", "N items failed",
		"dial tcp 10.0.0.1:N: refused", "bad coupon code N", "line N: syntax", "GET /cart failed for user N", "item (N) is gone", "status 7N1", "took N.5s", "http://shop:N/x", "error id=N",
	} {
		want := template(strings.Replace(m, "N", "98765", 1))
		for _, id := range []string{"404", "500", "200", "14"} {
			if got := template(strings.Replace(m, "N", id, 1)); got != want {
				t.Errorf("%q with %s: %q, want %q", m, id, got, want)
			}
		}
	}
}

// TestShortcuts compares the fast paths with the rules that they stand for.
func TestShortcuts(t *testing.T) {
	rnd := rand.New(rand.NewPCG(testseed.New(t), 0))
	parts := append([]string{" ", " ", " ", " ", "a", "Fad", "bee", "QxZwKp", "g", "7", "_", "@", "[", "é", "onn"}, networkWords...)
	for range 5000 {
		s := ""
		for range rnd.IntN(8) {
			s += parts[rnd.IntN(1+rnd.IntN(len(parts)))]
		}
		if IsAboutNetwork(s) != errortext.ContainsAny(s, networkWords) {
			t.Fatalf("%q is about the network: %t", s, IsAboutNetwork(s))
		}
		for at, end := 0, proseLength(s); at < end; {
			n, varies := nextToken(s[at:], false)
			at += n
			if varies || at > end {
				t.Fatalf("the first %d bytes of %q count as prose", end, s)
			}
		}
	}
}

// TestTemplateFitsItsMessage holds what a group's query rests on.
func TestTemplateFitsItsMessage(t *testing.T) {
	rnd := rand.New(rand.NewPCG(testseed.New(t), 0))
	parts := []string{"a", "word", "user_", "status ", "404", " ", "-", "7", ".", "@", "x.y", "\n", "\r", "\xff", "\xe4\xb8", "é", "µs", Gap, "<", "*", "\\", `"`, "(", "_", "\x00", strings.Repeat("z", 90), strings.Repeat("y ", 100)}
	for range 1000 {
		message := ""
		for range rnd.IntN(12) {
			message += parts[rnd.IntN(len(parts))]
		}
		for _, text := range []string{template(message), Clip(message, 20)} {
			operator, quoted, _ := strings.Cut(strings.TrimPrefix(matches("f", text), "f "), " ")
			pattern, err := strconv.Unquote(quoted)
			if operator == "=" {
				pattern = regexp.QuoteMeta(pattern)
			}
			if err != nil || !utf8.ValidString(text) || len(text) > MaxText+maxWord+len(Gap) || !regexp.MustCompile("^(?s:"+pattern+")$").MatchString(message) {
				t.Fatalf("%q: %q does not fit: %v", message, text, err)
			}
		}
	}
}
