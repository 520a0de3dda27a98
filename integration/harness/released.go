package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"

	"github.com/clewtrace/clew/storage/storagetest/release"
)

// These are like Clew and ClewToCrash, for the previous release. They need the git history.
var (
	Released        = sync.OnceValues(func() (string, error) { return buildReleased("clew-released") })
	ReleasedToCrash = sync.OnceValues(func() (string, error) {
		return buildReleased("clew-released-to-crash", "-ldflags", "-s -X "+Module+"internal/failpoint.armed=yes")
	})
)

// ReleasedSource returns a folder with the source of the previous release.
var ReleasedSource = sync.OnceValues(func() (string, error) {
	dir, err := BinDir()
	if err != nil {
		return "", err
	}
	source := filepath.Join(dir, "released")
	if err := os.MkdirAll(source, 0o755); err != nil {
		return "", err
	}
	archive := exec.Command("git", "archive", "--format=tar", "-o", source+".tar", release.Commit)
	archive.Dir = inRepository(".") // git archives only what is below its working directory
	if out, err := archive.CombinedOutput(); err != nil {
		return "", fmt.Errorf("git archive %s: %w; fetch the whole history\n%s", release.Commit, err, out)
	}
	if out, err := exec.Command("tar", "-xf", source+".tar", "-C", source).CombinedOutput(); err != nil {
		return "", fmt.Errorf("tar: %w\n%s", err, out)
	}
	return source, nil
})

// buildReleased inherits GOFLAGS, as Build does. With the Makefile's flags, the release therefore takes
// every package that has not changed since from the build cache.
func buildReleased(name string, flags ...string) (string, error) {
	source, err := ReleasedSource()
	if err != nil {
		return "", err
	}
	bin := filepath.Join(filepath.Dir(source), name)
	build := exec.Command("go", slices.Concat([]string{"build", "-o", bin}, flags, []string{"./cmd/clew"})...)
	build.Dir = source
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build %s: %w\n%s", release.Commit, err, out)
	}
	return bin, nil
}
