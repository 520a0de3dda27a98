package s3_test

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/backend/s3"
	"github.com/clewtrace/clew/storage/backend/s3test"
)

func open(t *testing.T, cfg s3.Config, prefix string) *s3.Store {
	t.Helper()
	s, err := s3.Open(cfg, prefix, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

// TestConformance runs against the test server and third-party servers, or against the bucket that the
// environment names.
func TestConformance(t *testing.T) {
	if bucket := os.Getenv("CLEW_S3_BUCKET"); bucket != "" {
		for k, v := range surroundings {
			t.Setenv(k, v)
		}
		cfg := s3.DefaultConfig()
		cfg.Bucket, cfg.Endpoint = bucket, os.Getenv("CLEW_S3_ENDPOINT")
		test(t, open(t, cfg, ""), backendtest.Allow{Unconditional: true, Revived: true, Remains: true, SlowRaces: true})
		return
	}
	t.Run("bucket", func(t *testing.T) { backendtest.Test(t, open(t, s3test.Start(t).Config(), "")) })
	t.Run("prefix", func(t *testing.T) { backendtest.Test(t, open(t, s3test.Start(t).Config(), "team/traces")) })
	for _, m := range s3test.Vendors {
		t.Run(m.Name, func(t *testing.T) {
			t.Parallel()
			srv := m.Start(t)
			test(t, open(t, srv.Config(), "team/traces"), m.Allow)
			t.Run("LostAnswers", func(t *testing.T) { testFault(t, srv, passing["lost answer"]) })
			t.Run("Pages", func(t *testing.T) { testPages(t, srv) })
			t.Run("Clock", func(t *testing.T) { testClock(t, srv) })
			t.Run("DropUploads", func(t *testing.T) { testDropUploads(t, srv) })
			if m.Versions {
				t.Run("Versions", func(t *testing.T) { testVersions(t, srv) })
			}
		})
	}
}

// test holds a server to what Clew needs. Whether it heeds conditions the probe finds out.
func test(t *testing.T, s *s3.Store, may backendtest.Allow) {
	err := s.Probe(t.Context())
	switch may.Unconditional = may.Unconditional && errors.Is(err, backend.ErrNoConditions); {
	case may.Unconditional:
		t.Logf("Clew works in LIST mode here: %v", err)
	case err != nil:
		t.Fatal(err)
	}
	backendtest.TestServer(t, s, may)
}

// testVersions has a bucket keep what is deleted: it is gone all the same.
func testVersions(t *testing.T, srv *s3test.Server) {
	c, err := minio.New(strings.TrimPrefix(srv.Endpoint, "http://"), &minio.Options{Creds: credentials.NewStaticV4(srv.AccessKey, srv.SecretKey, ""), Region: srv.Region})
	if err == nil {
		err = c.EnableVersioning(t.Context(), srv.Bucket)
	}
	if err != nil {
		t.Fatal(err)
	}
	s := open(t, srv.Config(), "versions")
	for n := range 3 {
		tag, err := s.Swap(t.Context(), "a/root", fmt.Append(nil, n), "")
		if err != nil {
			t.Fatalf("%d: %v", n, err)
		}
		if _, err := s.Swap(t.Context(), "a/root", []byte("next"), tag); err != nil {
			t.Fatalf("%d: %v", n, err)
		}
		if err := errors.Join(s.Put(t.Context(), "a/b", nil), s.Delete(t.Context(), "a/root", "a/b", "a/never")); err != nil {
			t.Fatal(err)
		}
		if _, _, err := s.Read(t.Context(), "a/root", tag); !errors.Is(err, backend.ErrNotFound) {
			t.Errorf("read what was deleted: %v", err)
		}
		if _, err := s.Stat(t.Context(), "a/root"); !errors.Is(err, backend.ErrNotFound) {
			t.Errorf("stat what was deleted: %v", err)
		}
		if err := s.List(t.Context(), "", func(o backend.Object) error { return errors.New(o.Key) }); err != nil {
			t.Errorf("listed what was deleted: %v", err)
		}
	}
}

func TestProbe(t *testing.T) {
	s := open(t, s3test.Start(t).Config(), "")
	if err := s.Probe(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := s.List(t.Context(), "", func(o backend.Object) error {
		t.Errorf("%s is left", o.Key)
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}
