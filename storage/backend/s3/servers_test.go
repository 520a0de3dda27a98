package s3_test

import (
	"crypto/sha256"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/s3"
)

// oddServer is a bucket in memory whose quirk may answer a request, or change it. A test reads its fields
// only between requests.
type oddServer struct {
	quirk   func(s *oddServer, w http.ResponseWriter, r *http.Request) (answered bool)
	mu      sync.Mutex
	objects map[string]oddObject
	bulk    int // requests to delete in bulk
}

type oddObject struct{ data, tag, mark string }

func (s *oddServer) open(t *testing.T) *s3.Store {
	s.objects = map[string]oddObject{}
	srv := httptest.NewServer(s)
	t.Cleanup(srv.Close)
	cfg := s3.DefaultConfig()
	cfg.Bucket, cfg.Endpoint, cfg.Region, cfg.AccessKeyID, cfg.SecretAccessKey = "bucket", srv.URL, "us-east-1", "key", "secret"
	return open(t, cfg, "")
}

func (s *oddServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.Method == http.MethodPost {
		s.bulk++
	}
	if !s.quirk(s, w, r) {
		s.serve(w, r)
	}
}

func (s *oddServer) serve(w http.ResponseWriter, r *http.Request) {
	const markHeader = "X-Amz-Meta-Clew-Upload"
	key := strings.TrimPrefix(r.URL.Path, "/bucket/")
	body, _ := io.ReadAll(r.Body)
	o, exists := s.objects[key]
	switch match := r.Header.Get("If-Match"); {
	case r.Method == http.MethodPost:
		var list struct {
			Keys []string `xml:"Object>Key"`
		}
		_ = xml.Unmarshal(body, &list)
		for _, k := range list.Keys {
			delete(s.objects, k)
		}
		io.WriteString(w, "<DeleteResult/>")
	case r.Method == http.MethodDelete:
		delete(s.objects, key)
		w.WriteHeader(http.StatusNoContent)
	case r.Method == http.MethodPut && (match != "" && match != o.tag || r.Header.Get("If-None-Match") != "" && exists):
		refuse(w, http.StatusPreconditionFailed, "PreconditionFailed", "")
	case r.Method == http.MethodPut:
		s.objects[key] = oddObject{string(body), fmt.Sprintf(`"%x"`, sha256.Sum256(body)), r.Header.Get(markHeader)}
		w.Header().Set("ETag", s.objects[key].tag)
	case !exists:
		refuse(w, http.StatusNotFound, "NoSuchKey", "")
	default:
		w.Header().Set("ETag", o.tag)
		w.Header().Set(markHeader, o.mark)
		http.ServeContent(w, r, "", time.Now(), strings.NewReader(o.data))
	}
}

func refuse(w http.ResponseWriter, status int, code, message string) bool {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, message)
	return true
}

// TestBareTags uses a server that compares If-Match with the ETag without its quotes, as Ceph and Spaces do.
func TestBareTags(t *testing.T) {
	s := (&oddServer{quirk: func(_ *oddServer, _ http.ResponseWriter, r *http.Request) bool {
		if tag := r.Header.Get("If-Match"); tag != "" {
			r.Header.Set("If-Match", `"`+tag+`"`)
		}
		return false
	}}).open(t)
	if err := s.Probe(t.Context()); err != nil {
		t.Fatal(err)
	}
	first, err := s.Swap(t.Context(), "x", []byte("1"), "")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Swap(t.Context(), "x", []byte("2"), first); err != nil {
		t.Error(err)
	}
	if _, err := s.Swap(t.Context(), "x", []byte("3"), first); !errors.Is(err, backend.ErrConflict) {
		t.Errorf("an old tag: %v", err)
	}
}

func TestProbeOfRefusedWrites(t *testing.T) {
	for name, c := range map[string]struct {
		header        string // of the writes that are refused
		status        int
		code, message string
		says          string // empty: the bucket works without conditions
	}{
		"no conditions":      {"If-None-Match", 400, "NotImplemented", "", ""},
		"invalid conditions": {"If-None-Match", 400, "InvalidArgument", "Conditional headers are not supported", ""},
		"invalid otherwise":  {"If-None-Match", 400, "InvalidArgument", "This storage class is not supported", "storage class"},
		"no If-Match":        {"If-Match", 501, "NotImplemented", "", ""},
		"no other header":    {"Authorization", 501, "NotImplemented", "", "lacks a feature"},
		"no tag matches":     {"If-Match", 412, "PreconditionFailed", "", "refuses writes whose condition holds"},
		"locked for a while": {"Authorization", 400, "InvalidRequest", "A checksum is required with Object Lock parameters", "remove the default retention"},
	} {
		err := (&oddServer{quirk: func(_ *oddServer, w http.ResponseWriter, r *http.Request) bool {
			return r.Method == http.MethodPut && r.Header.Get(c.header) != "" && refuse(w, c.status, c.code, c.message)
		}}).open(t).Probe(t.Context())
		if err == nil || errors.Is(err, backend.ErrNoConditions) != (c.says == "") || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestWebPageInPlaceOfAnObject(t *testing.T) {
	s := (&oddServer{quirk: func(_ *oddServer, w http.ResponseWriter, _ *http.Request) bool {
		w.Header().Set("Content-Type", "text/html")
		fmt.Fprint(w, "<html>console</html>")
		return true
	}}).open(t)
	if _, _, err := s.Read(t.Context(), "x", ""); err == nil || !strings.Contains(err.Error(), "not from an S3 server") || !strings.Contains(err.Error(), "storage.s3.endpoint") {
		t.Errorf("got %v", err)
	}
}

func TestBlockedCustomerKey(t *testing.T) {
	r := record(t)
	r.denied = true
	cfg := s3.DefaultConfig()
	cfg.Bucket, cfg.Endpoint, cfg.Region, cfg.CAFile = "bucket", r.tls.URL, "eu-north-1", r.authority(t)
	cfg.AccessKeyID, cfg.SecretAccessKey, cfg.Encryption, cfg.EncryptionKey = "key", "secret", "customer", "a2tra2tra2tra2tra2tra2tra2tra2tra2tra2tra2s="
	if err := open(t, cfg, "").Probe(t.Context()); err == nil || !strings.Contains(err.Error(), "blocks SSE-C") {
		t.Errorf("got %v", err)
	}
}

func TestDeleteWithoutBulk(t *testing.T) {
	for code, status := range map[string]int{"AccessDenied": 403, "NotImplemented": 501, "MethodNotAllowed": 405, "InvalidRequest": 400} {
		srv := &oddServer{quirk: func(_ *oddServer, w http.ResponseWriter, r *http.Request) bool {
			return r.Method == http.MethodPost && refuse(w, status, code, "")
		}}
		s := srv.open(t)
		srv.objects = map[string]oddObject{"a": {}, "b": {}, "c": {}, "kept": {}}
		err := errors.Join(s.Delete(t.Context(), "a", "b", "missing"), s.Delete(t.Context(), "c"))
		if err != nil || len(srv.objects) != 1 || srv.bulk != 1 {
			t.Errorf("%s: %v are left after %d bulk deletes, %v", code, srv.objects, srv.bulk, err)
		}
	}
}

// The objects of later requests are deleted although the first request has failed once.
func TestThrottledDeleteOfMany(t *testing.T) {
	srv := &oddServer{quirk: func(s *oddServer, w http.ResponseWriter, _ *http.Request) bool {
		return s.bulk == 1 && refuse(w, http.StatusServiceUnavailable, "SlowDown", "")
	}}
	s := srv.open(t)
	var keys []string
	for n := range 2500 {
		keys = append(keys, fmt.Sprint(n))
		srv.objects[keys[n]] = oddObject{}
	}
	if err := s.Delete(t.Context(), keys...); err != nil || len(srv.objects) > 0 {
		t.Errorf("%d objects are left, %v", len(srv.objects), err)
	}
}

func TestThrottledSwap(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(*oddServer, *http.Request)
		want      error
	}{
		"not applied": {func(*oddServer, *http.Request) {}, nil},
		"applied":     {func(s *oddServer, r *http.Request) { s.serve(httptest.NewRecorder(), r) }, nil},
		"another writer of the same bytes wins": {func(s *oddServer, r *http.Request) {
			r.Header.Del("X-Amz-Meta-Clew-Upload")
			s.serve(httptest.NewRecorder(), r)
		}, backend.ErrConflict},
	} {
		throttled := false
		s := (&oddServer{quirk: func(s *oddServer, w http.ResponseWriter, r *http.Request) bool {
			if throttled {
				return false
			}
			throttled = true
			c.meanwhile(s, r)
			return refuse(w, http.StatusServiceUnavailable, "SlowDown", "")
		}}).open(t)
		tag, err := s.Swap(t.Context(), "x", []byte("x"), "")
		if !errors.Is(err, c.want) {
			t.Errorf("%s: %v", name, err)
		}
		if _, now, readErr := s.Read(t.Context(), "x", ""); readErr != nil || err == nil && now != tag {
			t.Errorf("%s: returned tag %q, stored %q, %v", name, tag, now, readErr)
		}
	}
}

func TestUnusableSettings(t *testing.T) {
	for _, c := range []struct{ bucket, endpoint, region, says string }{
		{"traces", "", "eu-north-1", ""},
		{"traces", "", "cn-north-1", ""},
		{"traces", "", "eusc-de-east-1", "must name the S3 endpoint"},
		{"traces", "https://s3.amazonaws.com", "eu-new-9", "must name the S3 endpoint"},
		{"traces", "https://s3.eusc-de-east-1.amazonaws.eu", "eusc-de-east-1", ""},
		{"traces", "https://s3.eu-new-9.amazonaws.com", "", ""},
		{"my.traces", "https://s3.eu-north-1.amazonaws.com", "", ""},
		{"my.traces", "https://s3.eu-new-9.amazonaws.com", "", "a dot in its name"},
		{"traces--use1-az4--x-s3", "", "us-east-1", "directory bucket"},
	} {
		cfg := s3.DefaultConfig()
		cfg.Bucket, cfg.Endpoint, cfg.Region = c.bucket, c.endpoint, c.region
		if err := cfg.Validate(); (err == nil) != (c.says == "") || err != nil && !strings.Contains(err.Error(), c.says) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
