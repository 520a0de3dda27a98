package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

// TestLastAnswers checks that connections close after the next response once shutdown begins, over HTTP/1
// and HTTP/2.
func TestLastAnswers(t *testing.T) {
	for name, two := range map[string]bool{"HTTP/1": false, "HTTP/2": true} {
		t.Run(name, func(t *testing.T) {
			p := new(process)
			s := httptest.NewUnstartedServer(p.closeOnShutdown(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				_, _ = w.Write([]byte(r.RemoteAddr)) // a client that left is the test's
			})))
			s.EnableHTTP2 = two
			s.StartTLS()
			defer s.Close()
			ask := func() string {
				resp, err := s.Client().Get(s.URL)
				if err != nil {
					t.Fatal(err)
				}
				defer resp.Body.Close()
				if resp.ProtoMajor == 2 != two {
					t.Fatalf("over %s", resp.Proto)
				}
				b, err := io.ReadAll(resp.Body)
				if err != nil {
					t.Fatal(err)
				}
				return string(b)
			}
			first := ask()
			if again := ask(); again != first {
				t.Fatalf("two connections while it runs: %s, %s", first, again)
			}
			p.stopping.Store(true)
			if last := ask(); last != first {
				t.Errorf("the connection is not used to its end: %s, %s", first, last)
			}
			if next := ask(); next == first {
				t.Error("a connection goes on that is about to be closed")
			}
		})
	}
}
