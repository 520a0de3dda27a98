package demo

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/internal/loadgen"
)

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func TestOnlyAbandonedFoldersAreRemoved(t *testing.T) {
	parent, elsewhere := t.TempDir(), t.TempDir()
	t.Setenv("TMPDIR", parent)
	made := func() *folder {
		f, err := newFolder()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { f.lock.Close() })
		return f
	}
	running, killed := made(), made()
	killed.lock.Close() // as the kernel does
	namesake, link := filepath.Join(parent, folderPrefix+"notes"), filepath.Join(parent, folderPrefix+"link")
	err := errors.Join(os.Mkdir(namesake, 0o700), os.Symlink(elsewhere, link), os.WriteFile(filepath.Join(elsewhere, markerName), nil, 0o600))
	if err != nil {
		t.Fatal(err)
	}
	made()
	for path, want := range map[string]bool{running.path: true, killed.path: false, namesake: true, filepath.Join(link, markerName): true} {
		if exists(path) != want {
			t.Errorf("%s exists: %v", path, !want)
		}
	}
}

func TestSettingsCannotReachRealData(t *testing.T) {
	for _, set := range []string{"data_dir=real", "storage.backend=s3", "ring.enabled=true", "self_tracing.endpoint=real:4317", "distributor.forward_file=f", "ruler.receivers_file=f"} {
		_, err := (&demo{sets: []string{set}}).config()
		if err == nil || !strings.Contains(err.Error(), "stays away from real data") {
			t.Errorf("%s: %v", set, err)
		}
	}
}

func TestInterruptWhileLoading(t *testing.T) {
	parent := t.TempDir()
	t.Setenv("TMPDIR", parent)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	starts := 0
	d := &demo{out: io.Discard, freePorts: true, serve: func(ctx context.Context, c *config.Config, _ io.Writer, _ func(config.OpenPorts)) error {
		starts++
		err := os.Mkdir(c.DataDir, 0o700)
		interrupt()
		<-ctx.Done()
		return err
	}}
	err := d.run(ctx)
	left, _ := os.ReadDir(parent)
	if err != nil || starts != 1 || len(left) > 0 {
		t.Errorf("%v after %d starts, and %v is left", err, starts, left)
	}
}

func TestPortTakenAtTheLastMoment(t *testing.T) {
	var tried []int
	inUse := errors.New("in use")
	d := &demo{serve: func(_ context.Context, c *config.Config, _ io.Writer, _ func(config.OpenPorts)) error {
		tried = append(tried, c.Ports.TempoGRPC)
		return inUse
	}}
	err := d.show(t.Context(), config.Config{Ports: config.Ports{TempoGRPC: 7}}, story{})
	if !errors.Is(err, inUse) || len(tried) != 2 || tried[1] != 0 {
		t.Errorf("%v after the ports %v", err, tried)
	}
}

func TestPortOfAnotherAddressIsLeftAlone(t *testing.T) {
	for _, host := range []string{"127.0.0.1", "::1"} {
		other, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
		if err != nil && host == "::1" { // a machine without IPv6
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, own := range []string{"127.0.0.1", "0.0.0.0"} {
			got := available(own, config.Ports{OTLPGRPC: other.Addr().(*net.TCPAddr).Port})
			if got.OTLPGRPC != 0 {
				t.Errorf("the demo on %s shares the port of %s", own, other.Addr())
			}
		}
		other.Close()
	}
}

func TestNoteOnTheUsualPort(t *testing.T) {
	usual := config.Default().Ports
	for got, want := range map[config.Ports]bool{usual: true, freePorts(): false} {
		text := notes(usual, got)
		if strings.Contains(text, "has the usual OTLP port") != want || !strings.Contains(text, "thrown away") {
			t.Errorf("%+v: %s", got, text)
		}
	}
}

// spanCounter is a sender that counts.
type spanCounter struct{ requests, spans int }

func (c *spanCounter) Send(_ context.Context, r loadgen.Request) error {
	c.requests++
	c.spans += r.Spans
	return nil
}

func (*spanCounter) Close() error { return nil }

func TestTrafficKeepsPaceWithTheClock(t *testing.T) {
	// After a long sleep of the machine, only the newest hours are made up for.
	for slept, wantFor := range map[time.Duration]time.Duration{0: 10 * time.Minute, 3 * history: 2*history + 10*time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			c := story{now: time.Now()}.environments()[1]
			c.Origin, c.BatchTimeout = time.Now().Add(-slept), sendEvery
			gen, err := loadgen.New(c)
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
			defer cancel()
			var sent spanCounter
			err = pace(ctx, gen, &sent)
			share := float64(sent.spans) / (c.SpansPerSecond * wantFor.Seconds())
			if !errors.Is(err, context.DeadlineExceeded) || share < 0.95 || share > 1.05 || slept == 0 && sent.requests > 300 {
				t.Errorf("after %v: %v, %+v, which is %.2f of the rate", slept, err, sent, share)
			}
		})
	}
}
