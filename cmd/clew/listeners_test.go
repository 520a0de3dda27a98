package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestSlowConnections checks that very slow clients are disconnected, and that other clients are served
// meanwhile.
func TestSlowConnections(t *testing.T) {
	s := newHTTPServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, err := io.Copy(io.Discard, r.Body); err != nil {
			w.WriteHeader(http.StatusRequestTimeout)
		}
	}), nil, 64<<10)
	for _, limit := range []*time.Duration{&s.ReadHeaderTimeout, &s.ReadTimeout, &s.IdleTimeout} {
		if *limit <= 0 || *limit > 2*time.Minute {
			t.Fatalf("a limit of %s", *limit)
		}
		*limit /= 100
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error)
	go func() { served <- s.Serve(l) }()
	const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00"
	var slow sync.WaitGroup
	for name, c := range map[string][2]string{ // what comes at once, and what byte by byte
		"nothing":             {"", ""},
		"headers":             {"GET / HTTP/1.1\r\nHost: x\r\n", strings.Repeat("X-Y: z\r\n", 1000)},
		"a line without end":  {"GET /", strings.Repeat("x", 10_000)},
		"a body":              {"POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 10000\r\n\r\n", strings.Repeat("x", 9999)},
		"a body in chunks":    {"POST / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n", strings.Repeat("1\r\nx\r\n", 2000)},
		"no second request":   {"GET / HTTP/1.1\r\nHost: x\r\n\r\n", ""},
		"HTTP/2, nothing":     {preface, ""},
		"HTTP/2, headers":     {preface + "\x00\x10\x00\x01\x04\x00\x00\x00\x01", strings.Repeat("\x82", 4000)},
		"HTTP/2, signs alone": {preface, strings.Repeat("\x00\x00\x08\x06\x01\x00\x00\x00\x0012345678", 1000)},
	} {
		slow.Go(func() {
			conn, err := net.Dial("tcp", l.Addr().String())
			if err != nil {
				t.Error(err)
				return
			}
			defer conn.Close()
			begin := time.Now()
			go func() {
				_, _ = io.WriteString(conn, c[0])
				for i := range len(c[1]) {
					if _, err := conn.Write([]byte{c[1][i]}); err != nil {
						return
					}
					time.Sleep(20 * time.Millisecond)
				}
			}()
			_ = conn.SetReadDeadline(begin.Add(time.Minute))
			_, err = io.Copy(io.Discard, bufio.NewReader(conn))
			var late net.Error
			if errors.As(err, &late) && late.Timeout() {
				t.Errorf("%s: the connection stays", name)
			}
			t.Log(fmt.Sprint(name, ": ended after ", time.Since(begin)))
		})
	}
	for range 20 {
		testwait.Until(t, "others are served", func() bool {
			begin := time.Now()
			resp, err := http.Get("http://" + l.Addr().String())
			if err != nil {
				// On a busy machine this client may be a slow one itself.
				if took := time.Since(begin); took < s.ReadHeaderTimeout {
					t.Errorf("others get %v after %s", err, took)
				}
				return false
			}
			if resp.Body.Close(); resp.StatusCode != 200 {
				t.Errorf("others get %s", resp.Status)
			}
			return true
		})
		time.Sleep(10 * time.Millisecond)
	}
	slow.Wait()
	s.Close()
	<-served
}
