package system

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
)

// offTime returns the build flags for a clew whose clock is offset by the number of seconds currently in
// the file CLEW_CLOCK. Go gets the time directly from the kernel, so the standard library and everything
// else must be rebuilt with a different time.Now. That takes minutes.
var offTime = sync.OnceValues(func() ([]string, error) {
	dir, err := harness.BinDir()
	if err != nil {
		return nil, err
	}
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return nil, err
	}
	source := filepath.Join(strings.TrimSpace(string(root)), "src", "time", "time.go")
	text, err := os.ReadFile(source)
	if err != nil {
		return nil, err
	}
	const reads = "\tsec, nsec, mono := runtimeNow()\n"
	if !bytes.Contains(text, []byte(reads)) {
		return nil, fmt.Errorf("%s: time.Now does not read the clock as it did: see what this test replaces", source)
	}
	text = bytes.Replace(text, []byte(reads), []byte(reads+"\tsec += *wrong\n"), 1)
	text = bytes.Replace(text, []byte("import (\n"), []byte("import (\n\t\"syscall\"\n\t\"unsafe\"\n"), 1)
	text = append(text, `
// wrong is how many seconds the clock is off.
var wrong = func() *int64 {
	name, ok := syscall.Getenv("CLEW_CLOCK")
	if !ok {
		return new(int64)
	}
	fd, err := syscall.Open(name, syscall.O_RDONLY, 0)
	if err != nil {
		panic(name + ": " + err.Error())
	}
	b, err := syscall.Mmap(fd, 0, 8, syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		panic(name + ": " + err.Error())
	}
	return (*int64)(unsafe.Pointer(&b[0]))
}()
`...)
	replaced, overlay := filepath.Join(dir, "time.go"), filepath.Join(dir, "overlay.json")
	list, err := json.Marshal(map[string]any{"Replace": map[string]string{source: replaced}})
	if err != nil {
		return nil, err
	}
	return []string{"-overlay", overlay}, errors.Join(os.WriteFile(replaced, text, 0o600), os.WriteFile(overlay, list, 0o600))
})

var clewOffTime = sync.OnceValues(func() (string, error) {
	flags, err := offTime()
	if err != nil {
		return "", err
	}
	return harness.Build("clew-off-time", flags...)
})

// clock is the file that holds a clock's offset, for the processes that read it.
type clock string

func newClock(t *testing.T) clock {
	t.Helper()
	c := clock(filepath.Join(t.TempDir(), "clock"))
	if err := os.WriteFile(string(c), make([]byte, 8), 0o600); err != nil {
		t.Fatal(err)
	}
	return c
}

// set changes the clock's offset, also for a running process.
func (c clock) set(off time.Duration) error {
	f, err := os.OpenFile(string(c), os.O_WRONLY, 0) // never shorter: processes have it in their memory
	if err != nil {
		return err
	}
	_, err = f.WriteAt(binary.NativeEndian.AppendUint64(nil, uint64(off/time.Second)), 0)
	return errors.Join(err, f.Close())
}
