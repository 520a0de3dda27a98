// Package harness has the helpers that the tests of integration and integration/system share. It builds
// and starts Clew, sends traffic and verifies it, and starts Prometheus. A helper that only one of the two
// packages needs belongs in that package.
package harness

import (
	"flag"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/nometadata"
)

// Main is the TestMain of a package that uses the harness. It runs twice as many tests in parallel as there
// are processors, because the tests mostly wait for timers and processes. It unsets GOGC so that Clew collects
// garbage as it does in production, and it removes the built binaries at the end.
func Main(m *testing.M) {
	flag.Parse()
	os.Unsetenv("GOGC")
	if f := flag.Lookup("test.parallel"); f.Value.String() == strconv.Itoa(runtime.GOMAXPROCS(0)) {
		_ = f.Value.Set(strconv.Itoa(2 * runtime.GOMAXPROCS(0))) // a number is always valid
	}
	nometadata.Install()
	code := m.Run()
	if dir, err := BinDir(); err == nil {
		os.RemoveAll(dir)
	}
	os.Exit(code)
}

// inRepository turns a path from the repository's root into a path from the directory of the running test.
func inRepository(path string) string {
	dir, _ := os.Getwd() // on error, the path is returned as it is, and opening it fails
	for up := "."; dir != filepath.Dir(dir); dir, up = filepath.Dir(dir), filepath.Join(up, "..") {
		if _, err := os.Stat(filepath.Join(dir, "cmd", "clew")); err == nil {
			return filepath.Join(up, path)
		}
	}
	return path
}
