package integration

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/clewtrace/clew/integration/harness"
)

// runToEnd runs clew until it ends by itself, and returns what it printed and
// its exit status.
func runToEnd(t *testing.T, env []string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	bin, err := harness.Clew()
	if err != nil {
		t.Fatal(err)
	}
	var out, errOut strings.Builder
	cmd := exec.CommandContext(t.Context(), bin, args...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = t.TempDir(), append(os.Environ(), env...), &out, &errOut
	err = cmd.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return out.String(), errOut.String(), exit.ExitCode()
	}
	if err != nil {
		t.Fatal(err)
	}
	return out.String(), errOut.String(), 0
}

// TestVerifyConfigExits checks the output and exit status of --verify-config.
func TestVerifyConfigExits(t *testing.T) {
	file := filepath.Join(t.TempDir(), "clew.yaml")
	if err := os.WriteFile(file, []byte("ingester:\n  max_live_bytes: ${LIVE}\n  block:\n    max_aeg: 5m\nports: {tempo: high}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	stdout, stderr, code := runToEnd(t, nil, "--verify-config", "--config", file)
	want := "clew: " + file + ": line 2: ingester.max_live_bytes: the environment variable LIVE is not set; set it, or write ${LIVE:-default}\n" +
		"clew: " + file + ": line 4: unknown key ingester.block.max_aeg; did you mean ingester.block.max_age?\n" +
		"clew: " + file + ": line 5: ports.tempo: want an integer\n"
	if code != 1 || stderr != want || stdout != "" {
		t.Errorf("status %d\n%s%s\nwant 1\n%s", code, stdout, stderr, want)
	}
	if err := os.WriteFile(file, []byte("ingester:\n  max_live_bytes: ${LIVE}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	stdout, stderr, code = runToEnd(t, []string{"LIVE=300MiB", "GOMEMLIMIT=1GiB"}, "--verify-config", "--config", file)
	for _, line := range []string{"configuration is valid\n", "300MiB", file + " line 2\n", "memory limit: 1GiB (GOMEMLIMIT)\n"} {
		if code != 0 || stderr != "" || !strings.Contains(stdout, line) || strings.Contains(stdout, "warning") {
			t.Errorf("status %d, %q is not in\n%s%s", code, line, stdout, stderr)
		}
	}
}
