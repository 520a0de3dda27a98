//go:build unix

package spanfile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/clewtrace/clew/internal/transfer/importer"
	it "github.com/clewtrace/clew/internal/transfer/importer/importertest"
)

func TestPipes(t *testing.T) {
	dir := t.TempDir()
	named := filepath.Join(dir, "named")
	it.Must(0, syscall.Mkfifo(named, 0o600))
	go func() { it.Must(0, os.WriteFile(named, []byte(gzipped(jsonOf(2))), 0o600)) }()

	substituted, w, err := os.Pipe()
	it.Must(0, err)
	defer substituted.Close()
	it.Must(io.WriteString(w, framed(protoOf(3))))
	it.Must(0, w.Close())

	files, out := List([]string{"-", named, fmt.Sprint("/dev/fd/", substituted.Fd()), "-"}, strings.NewReader(jsonOf(1))), &it.Output{}
	for _, u := range files.Units {
		if err := u.Read(t.Context(), importer.Always, out); err != nil || u.Key != "" {
			t.Errorf("%s has the key %q: %v", u.Name, u.Key, err)
		}
	}
	if traces(out) != "123" || files.Pipes != 3 {
		t.Errorf("traces %s of %d pipes", traces(out), files.Pipes)
	}
	if err := List([]string{dir}, nil).Units[0].Read(t.Context(), importer.Always, out); err == nil || !strings.Contains(err.Error(), "name it in the command") {
		t.Errorf("a pipe in a folder: %v", err)
	}
}

func TestSilentPipeCanBeInterrupted(t *testing.T) {
	stdin, w := io.Pipe()
	defer w.Close()
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		it.Must(io.WriteString(w, "{"))
		cancel()
	}()
	if err := List([]string{"-"}, stdin).Units[0].Read(ctx, importer.Always, &it.Output{}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
