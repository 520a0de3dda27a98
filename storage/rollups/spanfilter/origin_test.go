package spanfilter

import (
	"regexp"
	"testing"
)

func FuzzOrigin(f *testing.F) {
	for _, url := range []string{"https://me:pw@A.example:8443/a@b?c", "http://a.example/\n", "http:///path", "/x?to=http://a.example", "://a.example#", "http://a/b", "http://[::1]/x"} {
		f.Add(url)
	}
	ofHost := func(host string) string {
		return beforeHost + `\[?` + regexp.QuoteMeta(host) + `\]?(:[0-9]+)?` + afterHost
	}
	var patterns []*regexp.Regexp
	for pattern, want := range map[string]bool{anyHost: true, anyURL: true, ofHost("a.example"): true, ofHost("::1"): true, ofHost("a/b"): false, ".*/pay": false} {
		if MatchesOrigin(pattern) != want {
			f.Errorf("%s: want %t", pattern, want)
		}
		if want {
			patterns = append(patterns, regexp.MustCompile("^(?:"+pattern+")$"))
		}
	}
	f.Fuzz(func(t *testing.T, url string) {
		for _, p := range patterns {
			if p.MatchString(url) != p.MatchString(Origin(url)) {
				t.Errorf("%s tells %q from %q", p, url, Origin(url))
			}
		}
	})
}
