package recipes

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// A project is a copy of a program, with the shell in which a reader of the manual would work on it.
type project struct {
	dir     string
	exports []string // shell commands that precede every command
}

// cached returns a path in the user's cache.
func cached(t *testing.T, name string) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(cache, "clew-tests", "recipes", name)
}

// newProject copies a program of testdata into dir.
func newProject(t *testing.T, program, dir string) *project {
	t.Helper()
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(dir, os.DirFS(filepath.Join("testdata", program))); err != nil {
		t.Fatal(err)
	}
	return &project{dir: dir}
}

func (p *project) read(t *testing.T, name string) string {
	t.Helper()
	return readFile(t, filepath.Join(p.dir, name))
}

func (p *project) write(t *testing.T, name, text string) {
	t.Helper()
	path := filepath.Join(p.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// export sets a variable for all later commands.
func (p *project) export(name, value string) {
	p.exports = append(p.exports, "export "+name+"='"+strings.ReplaceAll(value, "'", `'\''`)+"'")
}

// command returns a shell that is killed, with all that it has started, when the test ends.
func (p *project) command(t *testing.T, line string) *exec.Cmd {
	script := strings.Join(p.exports, "\n") + "\n" + line
	cmd := exec.CommandContext(t.Context(), "sh", "-e", "-c", script)
	cmd.Dir = p.dir
	// The developer's own variables could hide a mistake in a recipe, or send the spans elsewhere.
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "OTEL_") })
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

// run runs commands that must succeed.
func (p *project) run(t *testing.T, lines ...string) {
	t.Helper()
	for _, line := range lines {
		out, err := p.command(t, line).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v (integration/recipes.sh checks the tools)\n%s", line, err, out)
		}
	}
}
