// Package kubernetes tests the chart and the gateway against those who decide in a real
// cluster: an API server and a controller manager of Kubernetes, and an Open Policy Agent. The tests
// play the kubelet.
package kubernetes

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/child"
)

// find returns where a program is that integration/kubernetes.sh gets.
func find(t *testing.T, name string) string {
	t.Helper()
	if path, err := exec.LookPath(name); err == nil {
		return path
	}
	cache := cmp.Or(os.Getenv("XDG_CACHE_HOME"), filepath.Join(os.Getenv("HOME"), ".cache"))
	path, err := exec.LookPath(filepath.Join(cache, "clew-tests/kubernetes", name))
	if err != nil {
		t.Fatalf("%v: integration/kubernetes.sh gets it", err)
	}
	return path
}

// program is one that runs, and ends with the test.
type program struct {
	*child.Process
	log string // a file
}

func run(t *testing.T, dir string, cmd *exec.Cmd) *program {
	t.Helper()
	log, err := os.Create(filepath.Join(t.ArtifactDir(), filepath.Base(cmd.Path)+".log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { log.Close() })
	cmd.Dir = dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	p, err := child.Start(cmd, func(line string) { fmt.Fprintln(log, line) })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	return &program{p, log.Name()}
}

// await returns when ready gives nil, or with an error when the program has ended.
func (p *program) await(t *testing.T, ready func() error) error {
	t.Helper()
	for begin := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		if p.Exited() {
			return errors.New(p.lastWords())
		}
		err := ready()
		if err == nil {
			return nil
		}
		if time.Since(begin) > 3*time.Minute {
			t.Fatalf("%s is not ready: %v\n%s", p.Cmd.Path, err, p.lastWords())
		}
	}
}

func (p *program) lastWords() string { return p.Cmd.Path + " said: " + p.Tail() }

// onPort starts a program that wants to know its port beforehand: one that is free, and if
// somebody else was faster, another one.
func onPort(t *testing.T, start func(address string) error) (address string) {
	t.Helper()
	var err error
	for range 5 {
		address = freeAddress(t)
		if err = start(address); err == nil {
			return address
		}
	}
	t.Fatal(err)
	return ""
}

func freeAddress(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}
