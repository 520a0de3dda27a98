package child

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestOutput(t *testing.T) {
	var lines []string
	p, err := Start(exec.Command("sh", "-c", `printf '%0100000d\n\n' 0; seq 30 >&2; printf end; exit 3`), func(l string) { lines = append(lines, l) })
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Wait(); err == nil || p.Cmd.ProcessState.ExitCode() != 3 || !p.Exited() {
		t.Errorf("it ended with %v", err)
	}
	if len(lines) != 33 || len(lines[0]) != 100000 {
		t.Errorf("%d lines, want 33, of which the first is long", len(lines))
	}
	if tail := p.Tail(); !strings.HasPrefix(tail, "12\n13\n") || !strings.HasSuffix(tail, "\n30\nend") {
		t.Errorf("the tail is %q", tail)
	}
}

func TestEnd(t *testing.T) {
	for _, c := range []struct {
		trap   string
		sig    os.Signal
		within time.Duration
		want   string
	}{
		{"exit 0", syscall.SIGTERM, time.Minute, ""},
		{"exit 1", syscall.SIGTERM, time.Minute, "exit status 1:\nup"},
		{"", syscall.SIGTERM, time.Millisecond, "runs on"},
		{"", syscall.SIGKILL, time.Minute, ""},
	} {
		up := make(chan string, 1)
		p, err := Start(exec.Command("sh", "-c", "trap '"+c.trap+"' TERM; echo up; while :; do sleep 0.01; done"), func(l string) { up <- l })
		if err != nil {
			t.Fatal(err)
		}
		<-up
		err = p.End(c.sig, c.within)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
		p.Kill()
	}
}
