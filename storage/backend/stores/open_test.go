package stores

import (
	"bytes"
	"errors"
	"log/slog"
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// place is a configuration, and the data_dir of the process that has it.
type place struct {
	Config
	dir string
}

func folder(t *testing.T) *place { return &place{DefaultConfig(), t.TempDir()} }

func onBucket(t *testing.T, s *s3test.Server) *place {
	p := folder(t)
	p.Backend, p.S3 = "s3", s.Config()
	return p
}

// sharedLog is a log that a test reads while the goroutines of open stores write to it.
type sharedLog struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *sharedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *sharedLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func TestOpen(t *testing.T) {
	var logged sharedLog
	log := slog.New(slog.NewTextHandler(&logged, nil))
	open := func(p *place) (*Stores, error) {
		s, err := Open(t.Context(), &p.Config, p.dir, nil, log)
		if err == nil {
			t.Cleanup(func() { s.Close() })
			err = s.Claim(t.Context())
		}
		return s, err
	}
	t.Run("folder", func(t *testing.T) {
		c := folder(t)
		a, err := open(c)
		if err != nil {
			t.Fatal(err)
		}
		if a.Staging != a.Store || a.Cluster == "" {
			t.Errorf("got %+v", a)
		}
		a.Close()
		b, err := open(c)
		if err != nil || b.Cluster != a.Cluster {
			t.Fatalf("another cluster at the second start: %+v, %v", b, err)
		}
		b.Close()
		c.ClusterID = "other"
		if _, err := open(c); !errors.Is(err, backend.ErrClaimed) {
			t.Errorf("another cluster has the same folder: %v", err)
		}
	})
	t.Run("bucket of two clusters", func(t *testing.T) {
		srv := s3test.Start(t)
		one, err := open(onBucket(t, srv))
		if err != nil {
			t.Fatal(err)
		}
		two := onBucket(t, srv)
		_, err = open(two)
		if !errors.Is(err, backend.ErrClaimed) || !strings.Contains(err.Error(), one.Cluster) || !strings.Contains(err.Error(), srv.Bucket) {
			t.Errorf("two clusters have one bucket: %v", err)
		}
		two.Prefix = "two"
		if _, err = open(two); err != nil {
			t.Error(err)
		}
	})
	t.Run("damaged name", func(t *testing.T) {
		for _, c := range []*place{folder(t), onBucket(t, s3test.Start(t))} {
			s, err := open(c)
			if err != nil {
				t.Fatal(err)
			}
			raw, _, err := s.Store.Read(t.Context(), backend.ClaimKey, "")
			if err == nil {
				raw[len(`{"cluster":"x`)] ^= 1
				err = s.Store.Put(t.Context(), backend.ClaimKey, raw)
			}
			if err != nil {
				t.Fatal(err)
			}
			s.Close()
			if _, err := open(c); err == nil || errors.Is(err, backend.ErrClaimed) || !strings.Contains(err.Error(), backend.ClaimKey+" in "+s.Store.String()) {
				t.Errorf("%s: %v", c.Backend, err)
			}
		}
	})
	t.Run("bucket that is away", func(t *testing.T) {
		p := s3test.Start(t).Proxy(t)
		p.Down()
		c := onBucket(t, &p.Server)
		c.S3.MaxAttempts = 1
		s, err := open(c)
		if err != nil || !strings.Contains(logged.String(), "cannot be reached") {
			t.Fatalf("%v; logged: %s", err, &logged)
		}
		if err := s.Store.Put(t.Context(), "x", nil); err == nil {
			t.Error("written to a bucket that is away")
		}
		p.Up()
		testwait.Until(t, "the bucket is written to", func() bool { return s.Store.Put(t.Context(), "x", nil) == nil })
		if cluster, err := backend.Cluster(t.Context(), s.Store); err != nil || cluster != s.Cluster {
			t.Errorf("the first write did not claim the bucket: cluster %q, %v", cluster, err)
		}
	})
	t.Run("bucket that does not exist", func(t *testing.T) {
		c := onBucket(t, s3test.Start(t))
		c.S3.Bucket = "no-such-bucket"
		if _, err := open(c); err == nil || !strings.Contains(err.Error(), "create the bucket") {
			t.Errorf("got %v", err)
		}
	})
}

// TestKinds checks that Config allows exactly the backends in kinds.
func TestKinds(t *testing.T) {
	field, _ := reflect.TypeFor[Config]().FieldByName("Backend")
	var names []string
	for _, k := range kinds {
		names = append(names, k.name)
	}
	if got, want := field.Tag.Get("oneof"), strings.Join(names, " "); got != want {
		t.Errorf("storage.backend may be %s, and there are %s", got, want)
	}
}

func TestConditionsAreProbedAfterAnOutage(t *testing.T) {
	proxy := s3test.Start(t).Proxy(t)
	proxy.Hook(func(string, string) s3test.Fault { return s3test.Fault{Unconditional: true} })
	proxy.Down()
	p := onBucket(t, &proxy.Server)
	s, err := Open(t.Context(), &p.Config, p.dir, nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if _, err := s.LacksConditions(t.Context()); err == nil {
		t.Error("it knows a bucket that it has never reached")
	}
	proxy.Up()
	var lacks bool
	testwait.Until(t, "the probe", func() bool {
		lacks, err = s.LacksConditions(t.Context())
		return err == nil
	})
	if !lacks {
		t.Error("the bucket is said to have conditional writes")
	}
}
