package s3_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/backend/s3"
	"github.com/clewtrace/clew/storage/backend/s3test"
)

// against is a configuration for a server with a fault: a test can wait for the limit that
// ends it. The others are as usual, for a busy machine is late without a fault.
func against(s *s3test.Server, f s3test.Fault) s3.Config {
	cfg := s.Config()
	cfg.PartBytes, cfg.HedgeAfter = 5<<20, 0
	if f.Hang {
		cfg.ResponseTimeout = 300 * time.Millisecond
	}
	if f.Stall {
		cfg.StallTimeout = 300 * time.Millisecond
	}
	return cfg
}

// passing are faults after which trying again helps.
var passing = map[string]s3test.Fault{
	"slow down":      {Status: 503, Code: "SlowDown"},
	"internal error": {Status: 500, Code: "InternalError"},
	"reset":          {Reset: true},
	"lost answer":    {Lost: true},
	"truncated":      {Truncate: true},
	"stalled":        {Stall: true},
	"no answer":      {Hang: true},
	"flipped bit":    {Flip: true},
}

// inside are those that the status does not tell of.
var inside = map[string]s3test.Fault{
	"error inside":       {Status: 200, Code: "InternalError"},
	"slow down inside":   {Status: 200, Code: "SlowDown"},
	"empty answer":       {Status: 200, Foreign: "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"},
	"page of a proxy's":  {Status: 200, Foreign: "<!DOCTYPE html><html><body>Welcome</body></html>"},
	"nobody's not found": {Status: 404, Foreign: "default backend - 404"},
}

// The first attempt of every request fails, and retries hide the failures.
func TestFaultsThatPass(t *testing.T) {
	all := maps.Clone(passing)
	maps.Copy(all, inside)
	for name, fault := range all {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testFault(t, s3test.Start(t), fault)
		})
	}
}

func testFault(t *testing.T, srv *s3test.Server, fault s3test.Fault) {
	p := srv.Proxy(t)
	var mu sync.Mutex
	seen := map[string]bool{}
	p.Hook(func(op, key string) s3test.Fault {
		mu.Lock()
		defer mu.Unlock()
		bare := op == "get" || op == "head" || op == "put" || op == "upload_part"         // no document
		if fault.Status == http.StatusOK && bare || fault.Foreign != "" && op == "head" { // nobody could tell
			seen[op+" "+key] = true
		}
		if what := op + " " + key; !seen[what] {
			seen[what] = true
			return fault
		}
		return s3test.Fault{}
	})
	cfg := against(&p.Server, fault)
	cfg.MaxAttempts = 20 // a busy machine is late as well
	if fault.Stall {
		// Some answers stand still before they begin.
		cfg.ResponseTimeout = cfg.StallTimeout
	}
	s := open(t, cfg, "some/prefix")
	small, large := bytes.Repeat([]byte("small"), 1000), bytes.Repeat([]byte("large"), 11<<18)
	for key, data := range map[string][]byte{"a/small": small, "a/large": large} {
		w, err := s.Create(t.Context(), key)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write(data); err != nil {
			t.Fatal(err)
		}
		if err := w.Commit(); err != nil {
			t.Fatal(err)
		}
		if o, err := s.Stat(t.Context(), key); err != nil || o.Size != int64(len(data)) {
			t.Errorf("%s: %+v, %v", key, o, err)
		}
		if got, err := s.ReadRange(t.Context(), key, 1, int64(len(data)-1)); err != nil || !bytes.Equal(got, data[1:]) {
			t.Errorf("%s: %d of %d bytes, %v", key, len(got), len(data), err)
		}
	}
	if err := s.Put(t.Context(), "b/x", nil); err != nil {
		t.Error(err)
	}
	if got, err := s.Folders(t.Context(), ""); err != nil || !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("folders %q, %v", got, err)
	}
	if err := s.Delete(t.Context(), "a/small", "b/x"); err != nil {
		t.Error(err)
	}
	var keys []string
	if err := s.List(t.Context(), "", func(o backend.Object) error { keys = append(keys, o.Key); return nil }); err != nil || !slices.Equal(keys, []string{"a/large"}) {
		t.Errorf("left %q, %v", keys, err)
	}
	if !seen["upload_end some/prefix/a/large"] || !seen["upload_part some/prefix/a/large"] {
		t.Errorf("the large object was not uploaded in parts: %v", seen)
	}
}

// A conditional write is sent once unless it is throttled or certainly lost, and its error never claims
// to know the outcome.
func TestSwapIsSentOnce(t *testing.T) {
	for name, fault := range passing {
		if fault.Code == "SlowDown" || fault.Reset {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := s3test.Start(t).Proxy(t)
			p.Hook(func(op, _ string) s3test.Fault {
				if op == "put" {
					return fault
				}
				return s3test.Fault{}
			})
			s := open(t, against(&p.Server, fault), "")
			tag, err := s.Swap(t.Context(), "a/root", []byte("x"), "")
			if n := p.Requests()["put"]; n != 1 {
				t.Errorf("sent %d times", n)
			}
			applied := fault.Lost || fault.Truncate || fault.Stall
			got, now, rerr := open(t, p.Config(), "").Read(t.Context(), "a/root", "")
			switch {
			case err == nil && (rerr != nil || now != tag):
				t.Errorf("it succeeded, and reads as tag %q, %v", now, rerr)
			case err != nil && errors.Is(err, backend.ErrConflict):
				t.Errorf("an unknown outcome is a conflict: %v", err)
			case applied && string(got) != "x":
				t.Errorf("the test did not apply it: %q, %v", got, rerr)
			case !applied && !errors.Is(rerr, backend.ErrNotFound):
				t.Errorf("the test applied it: %v", rerr)
			}
		})
	}
}

// A permanent error is returned at once, with the bucket, the endpoint and a remedy.
func TestErrors(t *testing.T) {
	srv := s3test.Start(t)
	inject := func(status int, code string) func(*testing.T, *s3.Config) {
		return func(t *testing.T, cfg *s3.Config) {
			p := srv.Proxy(t)
			p.Hook(func(string, string) s3test.Fault {
				return s3test.Fault{Status: status, Code: code, Region: "eu-north-1"}
			})
			cfg.Endpoint = p.Endpoint
		}
	}
	for name, c := range map[string]struct {
		spoil func(*testing.T, *s3.Config)
		says  string // code or reason, then the remedy
	}{
		"wrong secret":       {func(_ *testing.T, c *s3.Config) { c.SecretAccessKey = "wrong" }, "SignatureDoesNotMatch…storage.s3.access_key_id"},
		"wrong key":          {func(_ *testing.T, c *s3.Config) { c.AccessKeyID = "nobody" }, "InvalidAccessKeyId…storage.s3.access_key_id"},
		"no bucket":          {func(_ *testing.T, c *s3.Config) { c.Bucket = "no-such-bucket" }, "NoSuchBucket…create the bucket"},
		"wrong region":       {func(_ *testing.T, c *s3.Config) { c.Region = "mars-1" }, "AuthorizationHeaderMalformed…storage.s3.region"},
		"TLS to a plain one": {func(_ *testing.T, c *s3.Config) { c.Endpoint = strings.Replace(c.Endpoint, "http", "https", 1) }, "HTTP response to HTTPS client…http://"},
		"no server":          {func(t *testing.T, c *s3.Config) { p := srv.Proxy(t); p.Down(); c.Endpoint = p.Endpoint }, "connection refused…check that the server is running"},
		"expired":            {inject(400, "ExpiredToken"), "ExpiredToken…storage.s3.session_token"},
		"clock":              {inject(403, "RequestTimeTooSkewed"), "RequestTimeTooSkewed…clock of this machine"},
		"denied":             {inject(403, "AccessDenied"), "AccessDenied…docs/storage.md"},
		"other region":       {inject(301, "PermanentRedirect"), "PermanentRedirect…storage.s3.region to eu-north-1"},
		"overload":           {inject(503, "SlowDown"), "SlowDown…throttling requests"},
		"broken":             {inject(500, "InternalError"), "InternalError…log"},
		"damaged":            {inject(400, "BadDigest"), "BadDigest…corrupted in transit"},
		"full":               {inject(507, "XMinioStorageFull"), "XMinioStorageFull…no space left"},
		"http to https": {func(t *testing.T, c *s3.Config) {
			p := srv.Proxy(t)
			p.Hook(func(string, string) s3test.Fault {
				return s3test.Fault{Status: 308, Location: srv.Endpoint + "/login", Foreign: "moved"}
			})
			c.Endpoint = p.Endpoint
		}, "redirects to " + srv.Endpoint + "/login…storage.s3.endpoint"},
		"truncated": {func(t *testing.T, c *s3.Config) {
			p := srv.Proxy(t)
			p.Hook(func(string, string) s3test.Fault { return s3test.Fault{Truncate: true} })
			c.Endpoint = p.Endpoint
		}, "after 2 of 4 bytes…truncates responses"},
		"no ranges": {func(t *testing.T, c *s3.Config) {
			p := srv.Proxy(t)
			p.Hook(func(string, string) s3test.Fault { return s3test.Fault{Whole: true} })
			c.Endpoint = p.Endpoint
		}, "the response has the whole object…ignores the Range header"},
		"slow": {func(t *testing.T, c *s3.Config) {
			p := srv.Proxy(t)
			p.Hook(func(string, string) s3test.Fault { return s3test.Fault{Stall: true} })
			c.Endpoint, c.StallTimeout = p.Endpoint, 300*time.Millisecond
		}, "stood still…stall_timeout"},
		"silent": {func(t *testing.T, c *s3.Config) {
			p := srv.Proxy(t)
			p.Hook(func(string, string) s3test.Fault { return s3test.Fault{Hang: true} })
			c.Endpoint, c.ResponseTimeout = p.Endpoint, 300*time.Millisecond
		}, "timeout awaiting response headers…response_timeout"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if err := open(t, srv.Config(), "").Put(t.Context(), name, []byte("hello")); err != nil {
				t.Fatal(err)
			}
			cfg := against(srv, s3test.Fault{})
			cfg.MaxAttempts = 2
			c.spoil(t, &cfg)
			_, err := open(t, cfg, "").ReadRange(t.Context(), name, 0, 4)
			if err == nil {
				t.Fatal("it succeeded")
			}
			code, remedy, _ := strings.Cut(c.says, "…")
			for _, want := range []string{name, cfg.Bucket, cfg.Endpoint, code, remedy} {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("does not say %q: %v", want, err)
				}
			}
			if strings.Contains(err.Error(), "%!") || errors.Is(err, backend.ErrNotFound) {
				t.Errorf("got %v", err)
			}
		})
	}
}

// Probe detects a server that ignores conditions, and Swap then refuses to use it.
func TestNoConditions(t *testing.T) {
	p := s3test.Start(t).Proxy(t)
	p.Hook(func(string, string) s3test.Fault { return s3test.Fault{Unconditional: true} })
	s := open(t, p.Config(), "")
	if err := s.Probe(t.Context()); !errors.Is(err, backend.ErrNoConditions) {
		t.Fatalf("the probe says %v", err)
	}
	p.Requests()
	if _, err := s.Swap(t.Context(), "x", nil, ""); !errors.Is(err, backend.ErrNoConditions) || len(p.Requests()) > 0 {
		t.Errorf("a conditional write was sent: %v", err)
	}
}

// A hedged request answers a read that hangs. A server that is always slow gets few extra requests.
func TestHedgedReads(t *testing.T) {
	p := s3test.Start(t).Proxy(t)
	cfg := p.Config()
	cfg.HedgeAfter, cfg.MaxConnections = 300*time.Millisecond, 200 // the first reads must not be hedged, or none may be later
	cfg.ResponseTimeout = time.Hour                                // a read that hangs does so beyond the end of the test
	s := open(t, cfg, "")
	const reads = 100
	if err := s.Put(t.Context(), "x", []byte("x")); err != nil {
		t.Fatal(err)
	}
	read := func() {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		if b, err := s.ReadRange(ctx, "x", 0, 1); err != nil || string(b) != "x" {
			t.Errorf("read %q, %v", b, err)
		}
	}
	for range reads {
		read()
	}
	var mu sync.Mutex
	hang := true
	p.Hook(func(string, string) s3test.Fault {
		mu.Lock()
		defer mu.Unlock()
		f := s3test.Fault{Hang: hang}
		hang = false
		return f
	})
	read()
	p.Requests()
	p.Hook(func(string, string) s3test.Fault { return s3test.Fault{Delay: time.Second} })
	var wg sync.WaitGroup
	for range reads {
		wg.Go(read)
	}
	wg.Wait()
	if n := p.Requests()["get"]; n <= reads || n > reads+20 {
		t.Errorf("%d requests for %d slow reads, want a tenth more and 10 at most", n, reads)
	}
}

// An upload that fails permanently leaves nothing behind, and cancels its other parts.
func TestUploadGivenUp(t *testing.T) {
	p := s3test.Start(t).Proxy(t)
	cfg := against(&p.Server, s3test.Fault{})
	cfg.MaxAttempts = 2
	s := open(t, cfg, "")
	p.Hook(func(op, _ string) s3test.Fault {
		if op == "upload_part" {
			return s3test.Fault{Status: 403, Code: "AccessDenied"}
		}
		return s3test.Fault{}
	})
	w, err := s.Create(t.Context(), "x")
	if err != nil {
		t.Fatal(err)
	}
	if _, err = io.Copy(w, io.LimitReader(zeros{}, 30<<20)); err == nil {
		err = w.Commit()
	}
	if err == nil || !strings.Contains(err.Error(), "part ") {
		t.Errorf("got %v", err)
	}
	w.Abort()
	if n := p.Requests(); n["upload_abort"] != 1 || n["upload_end"] != 0 {
		t.Errorf("requests %v", n)
	}
}

// The parts that a killed process uploaded use space until DropUploads aborts the upload.
func TestDropUploads(t *testing.T) { testDropUploads(t, s3test.Start(t)) }

func testDropUploads(t *testing.T, srv *s3test.Server) {
	p := srv.Proxy(t)
	cfg := against(&p.Server, s3test.Fault{})
	s, other := open(t, cfg, "some"), open(t, cfg, "other")
	p.Hook(func(op, _ string) s3test.Fault {
		if op == "upload_abort" {
			return s3test.Fault{Status: 403, Code: "AccessDenied"} // as if nobody had sent it
		}
		return s3test.Fault{}
	})
	began := time.Now()
	for _, key := range []string{"t/blocks/b/data", "t/blocks/c/data"} {
		w, err := s.Create(t.Context(), key)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.Copy(w, io.LimitReader(zeros{}, 6<<20)); err != nil {
			t.Fatal(err)
		}
		w.Abort()
	}
	p.Hook(func(string, string) s3test.Fault { return s3test.Fault{} })
	for _, c := range []struct {
		s      *s3.Store
		prefix string
		before time.Time
		want   int
	}{{s, "", began.Add(-time.Minute), 0}, {other, "", began.Add(time.Hour), 0}, {s, "u/", began.Add(time.Hour), 0}, {s, "t/", began.Add(time.Hour), 2}} {
		if n, err := c.s.DropUploads(t.Context(), c.prefix, c.before); err != nil || n != c.want {
			t.Errorf("dropped %d of %v, %v; want %d", n, c.s, err, c.want)
		}
	}
	// A part that was on its way when its upload was dropped may bring it back: S3 says that
	// dropping has to be repeated then.
	for begin := time.Now(); ; {
		n, err := s.DropUploads(t.Context(), "", began.Add(time.Hour))
		if err != nil || time.Since(begin) > time.Minute {
			t.Fatalf("dropped %d of %v again, %v", n, s, err)
		}
		if n == 0 {
			break
		}
	}
}

// An upload holds in memory only the parts in flight and the part being filled.
func TestUploadWaitsForParts(t *testing.T) {
	p := s3test.Start(t).Proxy(t)
	held, release := make(chan bool, 100), make(chan bool)
	p.Hook(func(op, _ string) s3test.Fault {
		if op == "upload_part" {
			held <- true
			<-release
		}
		return s3test.Fault{}
	})
	cfg := p.Config()
	cfg.PartBytes, cfg.UploadConcurrency = 5<<20, 2
	w, err := open(t, cfg, "").Create(t.Context(), "x")
	if err != nil {
		t.Fatal(err)
	}
	var taken atomic.Int64
	done := make(chan error)
	go func() {
		for range 40 {
			if _, err := w.Write(make([]byte, 1<<20)); err != nil {
				done <- err
				return
			}
			taken.Add(1)
		}
		done <- w.Commit()
	}()
	<-held
	<-held
	time.Sleep(100 * time.Millisecond) // for more than is allowed
	if n := taken.Load(); n > 15 {
		t.Errorf("%d MiB were taken while 2 parts of 5 MiB were under way", n)
	}
	close(release)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

// TestUploadsWithoutMarkers uses a server that ignores pagination markers when it lists uploads.
func TestUploadsWithoutMarkers(t *testing.T) {
	r := record(t)
	r.uploads = "<ListMultipartUploadsResult><IsTruncated>true</IsTruncated><NextKeyMarker>a/blocks/b</NextKeyMarker><NextUploadIdMarker>1</NextUploadIdMarker></ListMultipartUploadsResult>"
	cfg := s3.DefaultConfig()
	cfg.Bucket, cfg.Endpoint, cfg.Region, cfg.AccessKeyID, cfg.SecretAccessKey = "bucket", r.URL, "eu-north-1", "key", "secret"
	if n, err := open(t, cfg, "").DropUploads(t.Context(), "", time.Now()); n != 0 || err != nil || len(r.got) != 2 {
		t.Errorf("%d dropped after %d lists, %v", n, len(r.got), err)
	}
}

// TestStatSaysWhy checks that Stat gives the reason for a refused HEAD request, whose response has no
// body.
func TestStatSaysWhy(t *testing.T) {
	cfg := s3test.Start(t).Config()
	cfg.Region = "mars-1"
	if _, err := open(t, cfg, "").Stat(t.Context(), "x"); err == nil || !strings.Contains(err.Error(), "storage.s3.region to us-east-1") {
		t.Errorf("got %v", err)
	}
}

// TestTouched uses a proxy that modifies responses, and ignores the conditions of reads.
func TestTouched(t *testing.T) {
	p := s3test.Start(t).Proxy(t)
	p.Hook(func(op, _ string) s3test.Fault { return s3test.Fault{Touched: true, Unconditional: op == "get"} })
	backendtest.Test(t, open(t, p.Config(), ""))
}

// testPages lists pages of three keys, before each of which the server fails.
func testPages(t *testing.T, srv *s3test.Server) {
	p := srv.Proxy(t)
	s := open(t, p.Config(), "pages/of keys")
	want := []string{"a!/x", "a-b/x", "a.b/x", "a/x", "a/y/z", "a/z", "a0/x", "b", "c d+e%/x"}
	for _, key := range want {
		if err := s.Put(t.Context(), key, nil); err != nil {
			t.Fatal(err)
		}
	}
	var lists atomic.Int64
	p.Hook(func(op, _ string) s3test.Fault {
		if op == "list" && lists.Add(1)%2 == 1 {
			return s3test.Fault{Status: 503, Code: "SlowDown"}
		}
		return s3test.Fault{Page: 3}
	})
	var got []string
	if err := s.List(t.Context(), "", func(o backend.Object) error { got = append(got, o.Key); return nil }); err != nil {
		t.Fatal(err)
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if n := lists.Load(); n < 6 {
		t.Errorf("%d requests: there were no pages", n)
	}
	folders, err := s.Folders(t.Context(), "")
	if want := []string{"a", "a!", "a-b", "a.b", "a0", "c d+e%"}; err != nil || !slices.Equal(folders, want) {
		t.Errorf("got folders %q, %v; want %q", folders, err, want)
	}
}

func TestPages(t *testing.T) { testPages(t, s3test.Start(t)) }

// TestBothRefused uses a server that answers both concurrent writers with a conflict.
func TestBothRefused(t *testing.T) {
	p := s3test.Start(t).Proxy(t)
	var mu sync.Mutex
	puts := map[string]int{}
	p.Hook(func(op, key string) s3test.Fault {
		mu.Lock()
		defer mu.Unlock()
		if puts[op+key]++; op == "put" && puts[op+key] <= 4 {
			return s3test.Fault{Status: 409, Code: "ConditionalRequestConflict"}
		}
		return s3test.Fault{}
	})
	if err := open(t, p.Config(), "").Probe(t.Context()); err != nil {
		t.Error(err)
	}
}

type zeros struct{}

func (zeros) Read(b []byte) (int, error) { clear(b); return len(b), nil }
