// Package s3test starts a real S3 server for tests.
package s3test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/backend/s3"
)

// Server describes a test's own bucket on an S3 server. The tests of a process share one server.
type Server struct {
	Endpoint             string // a URL
	Bucket               string
	AccessKey, SecretKey string
	Region               string

	running io.Closer // keeps the server's stdin open; the server exits if this is garbage-collected
}

// Config returns the configuration for a store in the bucket.
func (s *Server) Config() s3.Config {
	cfg := s3.DefaultConfig()
	cfg.Endpoint, cfg.Bucket, cfg.Region = s.Endpoint, s.Bucket, s.Region
	cfg.AccessKeyID, cfg.SecretAccessKey = s.AccessKey, setting.Secret(s.SecretKey)
	cfg.HedgeAfter = time.Second // by the observed latency, a busy machine would add requests to those that tests count
	return cfg
}

// Start returns a new, empty bucket. The server ends with the process.
func Start(t testing.TB) *Server {
	t.Helper()
	s, err := shared()
	if err == nil {
		s.Bucket = fmt.Sprintf("test-%d", buckets.Add(1))
		err = s.makeBucket()
	}
	if err != nil {
		t.Fatal(err)
	}
	return &s
}

var buckets atomic.Int64

// shared starts the server once.
var shared = sync.OnceValues(func() (s Server, err error) {
	s, s.running, err = run()
	return s, err
})

// Serve starts a server with its data in dir, which it creates if necessary, and returns the named bucket.
// The server stops when the closer is closed or this process exits.
func Serve(dir, bucket string) (*Server, io.Closer, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, nil, err
	}
	s, stop, err := run("-dir", dir)
	if err != nil {
		return nil, nil, err
	}
	s.Bucket = bucket
	if err := s.makeBucket(); err != nil {
		return nil, nil, errors.Join(err, stop.Close())
	}
	return &s, stop, nil
}

func (s *Server) makeBucket() error {
	c, err := minio.New(strings.TrimPrefix(s.Endpoint, "http://"), &minio.Options{Creds: credentials.NewStaticV4(s.AccessKey, s.SecretKey, ""), Region: s.Region})
	if err == nil {
		err = c.MakeBucket(context.Background(), s.Bucket, minio.MakeBucketOptions{})
	}
	if err != nil && minio.ToErrorResponse(err).Code != minio.BucketAlreadyOwnedByYou {
		return fmt.Errorf("make bucket %s on the test server: %w", s.Bucket, err)
	}
	return nil
}

// running is a server process. Closing it stops the server.
type running struct {
	*exec.Cmd
	io.Closer // its standard input
}

// run starts the server with additional arguments and waits until it responds.
func run(args ...string) (s Server, stop *running, err error) {
	file, err := program()
	if err != nil {
		return s, nil, err
	}
	s = Server{AccessKey: "clew", SecretKey: "clew-secret", Region: "us-east-1"}
	cmd := exec.Command(file, append([]string{"-access-key", s.AccessKey, "-secret-key", s.SecretKey}, args...)...)
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // shield it from interrupts: clients may still be writing
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return s, nil, err
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return s, nil, err
	}
	if err := cmd.Start(); err != nil {
		return s, nil, fmt.Errorf("start the S3 server: %w", err)
	}
	line, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil {
		return s, nil, fmt.Errorf("start the S3 server: it ended: %w", cmd.Wait())
	}
	s.Endpoint = "http://" + strings.TrimSpace(line)
	return s, &running{cmd, stdin}, nil
}
