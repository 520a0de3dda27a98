package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
)

// Module is the prefix of Clew's import paths.
const Module = "github.com/clewtrace/clew/"

// These build a binary on their first call and return its path. All binaries are in BinDir.
var (
	BinDir      = sync.OnceValues(func() (string, error) { return os.MkdirTemp("", "clew-integration") })
	Clew        = sync.OnceValues(func() (string, error) { return Build("clew") })
	ClewToCrash = sync.OnceValues(func() (string, error) { return BuildWith("clew-to-crash", "internal/failpoint.armed=yes") })
	Up          = sync.OnceValues(func() (string, error) { return buildCommand("up", "cmd/internal/up") })
)

// Build builds cmd/clew with extra go build flags, and returns the path of the binary.
func Build(name string, flags ...string) (string, error) {
	return buildCommand(name, "cmd/clew", flags...)
}

// BuildWith links a clew with another value for a variable, given as package.name=value. It needs no recompilation.
func BuildWith(name, variable string, flags ...string) (string, error) {
	return Build(name, append([]string{"-ldflags", "-s -X '" + Module + variable + "'"}, flags...)...)
}

func buildCommand(name, command string, flags ...string) (string, error) {
	dir, err := BinDir()
	if err != nil {
		return "", err
	}
	bin := filepath.Join(dir, name)
	if made, err := os.ReadFile(inRepository("build/" + name)); err == nil { // go build keeps it if it is up to date
		if err := os.WriteFile(bin, made, 0o755); err != nil {
			return "", err
		}
	}
	args := append([]string{"build", "-o", bin}, flags...)
	cmd := exec.Command("go", append(args, Module+command)...)
	cmd.Dir = inRepository(".")                     // the test may be in another module
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0") // as it is released; an empty root folder is enough for it
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build: %w\n%s", err, out)
	}
	return bin, nil
}
