package system

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/ingester/portionlog"
	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/storeclock"
	"github.com/clewtrace/clew/storage/tenant"
)

// diskInTrouble runs one process whose local store exceeds its size limits. It must keep spans that are
// younger than the minimum retention, and delete them without one. One limit lacks its unit, and the clock
// seems to jump by a month at the restart.
func diskInTrouble(t *testing.T, all *harness.Prometheus) {
	dir := t.TempDir()
	free, err := vfs.OS{}.Free(dir)
	if err != nil {
		t.Fatal(err)
	}
	args := []string{"--set", "compactor.interval=1s", "--set", "self_tracing.enabled=false", "--set", fmt.Sprint("ingester.log.min_free_bytes=", free/3),
		"--set", "compactor.retention_bytes=1B", "--set", "compactor.tenant_retention_bytes={acme: 500}", "--set", "compactor.retention_disk_percent=1",
		"--set", "ruler.history.retention=6m"}
	c, tr := harness.Start(t, dir, args...), harness.NewTraffic()
	c.MustSend(t, tr.Request(0))
	c.Flush(t)
	all.Watch(t, "disk", c.Tempo).Await(t, "ClewDiskFullWithinADay", "ClewRetentionShortened", "ClewDiskLimitUnreachable", "ClewSizeLimitIgnored", "ClewSettingDoubtful")
	if len(c.SpansOf(t, tr.ID(0))) == 0 {
		t.Error("spans that are younger than the minimum retention are gone")
	}
	c.Stop(t, syscall.SIGTERM)
	lastSeen := time.Now().AddDate(0, -1, 0)
	if err := os.Chtimes(filepath.Join(dir, "store", storeclock.Key), lastSeen, lastSeen); err != nil {
		t.Fatal(err)
	}
	c = harness.Start(t, dir, append(args, "--set", "compactor.min_retention=0s", "--set", "compactor.retention_rules_delay=0s")...)
	all.Watch(t, "disk", c.Tempo).Await(t, "ClewClockJumped")
	testwait.Until(t, "the block has expired", func() bool { return c.Metric(t, "clew_compactor_size_expired_blocks_total") > 0 })
	if spans := c.SpansOf(t, tr.ID(0)); len(spans) > 0 {
		t.Errorf("%d spans are left", len(spans))
	}
}

// deletionInTrouble runs one process that was down until after the deadline of a deletion.
func deletionInTrouble(t *testing.T, all *harness.Prometheus) {
	dir, args := t.TempDir(), []string{"--set", "deletion.enabled=true", "--set", "self_tracing.enabled=false", "--set", "frontend.query_timeout=4m"}
	c := harness.Start(t, dir, args...)
	r, err := harness.API{Address: c.Tempo}.Submit(map[string]any{"traceIds": []string{"1"}})
	if err != nil {
		t.Fatal(err)
	}
	c.Stop(t, syscall.SIGTERM)
	store, err := local.Open(vfs.OS{}, filepath.Join(dir, "store"))
	if err == nil {
		_, err = deletion.Update(t.Context(), store, tenant.Single, ulid.MustParse(r.ID), func(r *deletion.Record) error { r.Deadline = r.Created; return nil })
		store.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	all.Watch(t, "deletion", harness.Start(t, dir, args...).Tempo).Await(t, "ClewDeletionOverdue")
}

// machineInTrouble runs one process on a failing machine: its clock is wrong, its disks flip bits and fill
// up, and it is killed repeatedly.
func machineInTrouble(t *testing.T, all *harness.Prometheus) {
	began := time.Now()
	step := func(what string) { t.Logf("%5.1f s: %s", time.Since(began).Seconds(), what) }
	store := s3test.Start(t).Proxy(t)
	store.Hook(func(op, key string) s3test.Fault {
		return s3test.Fault{Ahead: 90 * time.Second, Rot: op == "get" && strings.HasSuffix(key, "/data.parquet")}
	})
	dir := t.TempDir()
	free, err := vfs.OS{}.Free(dir)
	if err != nil {
		t.Fatal(err)
	}
	args := append(harness.OnS3(&store.Server), "--set", "compactor.interval=1s", "--set", "ingester.max_live_bytes=1MiB", "--set", "ingester.block.max_bytes=256KiB",
		"--set", fmt.Sprint("ingester.log.min_free_bytes=", free/3))
	var now atomic.Pointer[harness.Process]
	now.Store(harness.Start(t, dir, args...))
	// Prometheus knows it by the same address after each start.
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite:      func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", now.Load().Tempo },
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	})
	t.Cleanup(proxy.Close)
	p := all.Watch(t, "machine", proxy.Listener.Addr().String())

	tr, n := harness.NewTraffic(), 0
	push := func() error {
		n++
		return now.Load().Send(t.Context(), tr.Request(n))
	}
	for now.Load().Metric(t, "clew_compactor_damaged_blocks") == 0 {
		now.Load().Flush(t)
		if err := push(); err != nil || n >= 5000 {
			t.Fatalf("after %d blocks none is found to be damaged; %v", n, err)
		}
	}
	p.Await(t, "ClewBlocksDamaged", "ClewClockOff", "ClewDiskNearlyFull")
	step("blocks are damaged")

	for k := range 3 {
		now.Load().Stop(t, syscall.SIGKILL)
		if k == 0 {
			spoilLog(t, filepath.Join(dir, "ingester", "log"))
		}
		now.Store(harness.Start(t, dir, args...))
		if k == 0 {
			p.Await(t, "ClewLogDamaged", "ClewBug")
		}
		testwait.Until(t, fmt.Sprintf("prometheus has seen start %d", k+1), func() bool {
			seen, err := p.Has(fmt.Sprintf("changes(process_start_time_seconds{namespace=%q}[10m]) > %d", p.Namespace, k))
			if err != nil {
				t.Fatal(err)
			}
			return seen
		})
	}
	p.Await(t, "ClewRestarts")
	step("it was killed three times")

	// A file takes the place of the tenant's folder in the directory where blocks are built.
	stage := filepath.Join(dir, "stage", string(tenant.Single))
	if err := os.RemoveAll(stage); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(stage, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	tr.Weigh(20 << 10)
	for most := n + 100_000; push() == nil; {
		if n >= most {
			t.Fatalf("%d pushes are in memory, and more are taken", n)
		}
	}
	p.Await(t, "ClewBlocksNotBuilt", "ClewMemoryNearlyFull")
	step("blocks cannot be built")
}

// spoilLog appends two records to the WAL of a stopped process: one with a flipped bit, and one whose
// payload no version could have written.
func spoilLog(t *testing.T, dir string) {
	t.Helper()
	log, err := wal.Open(vfs.OS{}, dir, wal.Options{})
	if err != nil {
		t.Fatal(err)
	}
	payload := []byte("no s2")
	for seq := range uint64(2) {
		of := portion.Portion{Stream: portion.Stream{Tenant: tenant.Single, Builder: portion.Identity{Name: log.Header().Name, Incarnation: log.Header().Incarnation}},
			Seq: seq + 1, Spans: 1, Payload: payload, RawSize: 1, ReceivedUnixNano: uint64(time.Now().UnixNano())}
		if seq == 0 {
			of.Payload = []byte("a bit of this changes")
		}
		_, commit, err := log.Append(portionlog.KindPortion, of.AppendHeader(nil), of.Payload)
		if err == nil {
			err = commit.Wait(t.Context())
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := log.Close(); err != nil {
		t.Fatal(err)
	}
	files, _ := filepath.Glob(filepath.Join(dir, "*.log"))
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if at := bytes.Index(text, []byte("a bit of this")); at >= 0 {
			text[at] ^= 1
			if err := os.WriteFile(file, text, 0o600); err != nil {
				t.Fatal(err)
			}
			return
		}
	}
	t.Fatalf("no segment of %v has the record", files)
}
