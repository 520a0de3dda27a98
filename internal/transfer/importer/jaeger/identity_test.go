package jaeger

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/clewtrace/clew/internal/transfer/importer"
	it "github.com/clewtrace/clew/internal/transfer/importer/importertest"
)

func withHeaders(pairs ...string) *Options {
	o := &Options{URL: it.Must(url.Parse("http://jaeger.test/jaeger")), Header: http.Header{}}
	for i := 0; i < len(pairs); i += 2 {
		o.Header.Set(pairs[i], pairs[i+1])
	}
	return o
}

func withToken(claims string) *Options {
	return withHeaders("Authorization", "Bearer e30."+base64.RawURLEncoding.EncodeToString([]byte(claims))+".signature")
}

// TestWhatTellsSourcesApart has a row for each source, with the ways to reach it.
func TestWhatTellsSourcesApart(t *testing.T) {
	withUser := func(name string) *Options {
		o := withHeaders()
		o.URL.User = url.UserPassword(name, "secret")
		return o
	}
	rows := map[string]int{}
	for row, ways := range [][]*Options{
		{withHeaders()},
		{withHeaders("X-Scope-OrgID", "east"), withHeaders("x-scope-orgid", "east", "Authorization", "Bearer 1"), withHeaders("X-Scope-OrgID", "east", "Cookie", "2")},
		{withHeaders("X-Scope-OrgID", "west")},
		{withHeaders("X-Scope-OrgID", "west", "X-Cluster", "eu")},
		{withHeaders("X-Team", "a")},
		{withHeaders("X-Team", "b")},
		{withHeaders("Authorization", "Bearer 1")},
		{withHeaders("Authorization", "Bearer 2")},
		{withToken(`{"sub":"me","org":"east","exp":1,"jti":"a"}`), withToken(`{"exp":2,"jti":"b","org":"east","sub":"me"}`)},
		{withToken(`{"sub":"me","org":"west","exp":1,"jti":"a"}`)},
		{withToken(`{"jti":"a"}`)},
		{withToken(`{"jti":"b"}`)},
		{withUser("east")},
		{withUser("west")},
		{{URL: withHeaders().URL, Subject: "CN=east"}},
	} {
		for _, o := range ways {
			selectors := fmt.Sprintf("%q", selectorsOf(o))
			if other, seen := rows[selectors]; seen != (o != ways[0]) || seen && other != row {
				t.Errorf("row %d has the selectors %s", row, selectors)
			}
			rows[selectors] = row
		}
	}
}

func TestKeys(t *testing.T) {
	key := func(o *Options) string {
		s := &Source{Services: []string{"shop"}, identity: it.Must(identity(o))}
		return it.Must(s.Units(importer.Range{From: hour, To: 2 * hour}))[0].Key
	}
	// 1f598f6c has recorded progress under these keys.
	for want, o := range map[string]*Options{
		`jaeger jaeger.test/jaeger "" "shop" 3600000000000`:     withHeaders(),
		`jaeger jaeger.test/jaeger "acme" "shop" 3600000000000`: withHeaders("x-tenant", "acme", "Authorization", "Bearer 1"),
	} {
		if got := key(o); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	first, second := key(withHeaders("Authorization", "Bearer secret-1")), key(withHeaders("Authorization", "Bearer secret-2"))
	if first == second || strings.Contains(first, "secret") {
		t.Errorf("two tokens have the keys %s and %s", first, second)
	}
}
