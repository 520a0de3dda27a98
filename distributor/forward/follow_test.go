package forward

import (
	"encoding/pem"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/clewtrace/clew/internal/cluster/certs/certstest"
	"github.com/clewtrace/clew/internal/cluster/rpc/porttest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// lines is a log that can be read while it is written.
type lines struct {
	mu sync.Mutex
	strings.Builder
}

func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.Builder.Write(b)
}

func (l *lines) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.String(), text)
}

// TestFollow changes the file of targets, for better and for worse, while copies wait.
func TestFollow(t *testing.T) {
	first, second := &backend{}, &backend{}
	s, s2 := httptest.NewServer(first), httptest.NewTLSServer(second)
	defer s.Close()
	defer s2.Close()
	dir := t.TempDir()
	file, ca := filepath.Join(dir, "forward.yaml"), filepath.Join(dir, "ca.pem")
	write := func(file, text string) {
		t.Helper()
		if err := os.WriteFile(file+".new", []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(file+".new", file); err != nil {
			t.Fatal(err)
		}
	}
	target := func(endpoint string) string {
		return fmt.Sprintf("targets:\n- {name: old, endpoint: '%s', tls: {ca_file: '%s'}}\n", endpoint, ca)
	}
	write(ca, string(certstest.New(t).PEM())) // that of no server here
	nobody, _ := porttest.Closed(t)
	write(file, target("http://"+nobody+"/v1/traces"))
	list, err := Read(file, false)
	if err != nil {
		t.Fatal(err)
	}
	var log lines
	f, err := New(list, Options{QueueBytes: 1 << 20, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close(0)
	go f.Follow(t.Context(), file, time.Millisecond)
	send := func(name string) { f.Forward(tenant.Single, spanNamed(t, name), 1) }
	// A copy whose answer has not been read when its target changes goes the new way as well.
	answered := func(n float64) {
		t.Helper()
		testwait.Until(t, "answers to copies", func() bool { return testutil.ToFloat64(f.m.sent.WithLabelValues("old", string(tenant.Single))) == n })
	}

	for range 6 { // more than are under way at a time
		send("a")
	}
	write(file, target(s.URL+"/v1/traces"))
	first.wait(t, strings.TrimSuffix(strings.Repeat("a  , ", 6), ", "))

	write(file, "targets: [{name: old}]")
	testwait.Until(t, "the log says what is wrong", func() bool {
		return log.count("cannot reload forwarding targets") > 0 && testutil.ToFloat64(f.m.stale) == 1
	})
	send("b")
	first.wait(t, strings.Repeat("a  , ", 6)+"b  ")
	answered(7)
	if n := log.count("cannot reload forwarding targets"); n != 1 {
		t.Errorf("the same problem is logged %d times", n)
	}

	write(file, target(s2.URL+"/v1/traces"))
	testwait.Until(t, "another target", func() bool {
		return log.count("forwarding targets loaded") == 2 && testutil.ToFloat64(f.m.stale) == 0
	})
	send("c") // its certificate is not known
	write(ca, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s2.Certificate().Raw})))
	second.wait(t, "c  ")
	answered(8)

	write(file, target("http://"+nobody+"/v1/traces"))
	testwait.Until(t, "one that is away", func() bool { return log.count("forwarding targets loaded") == 4 })
	for range 6 {
		send("d")
	}
	write(file, "targets: []")
	testwait.Until(t, "what waits is dropped", func() bool {
		return testutil.ToFloat64(f.m.dropped.WithLabelValues("old", string(tenant.Single), "target_gone")) == 6
	})
	testwait.Until(t, "nothing waits", func() bool { return testutil.ToFloat64(f.m.waiting.WithLabelValues("old", string(tenant.Single))) == 0 })
	send("e")
	if n := testutil.CollectAndCount(f.m.dropped); n != 1 {
		t.Errorf("copies were dropped for %d reasons", n)
	}
}
