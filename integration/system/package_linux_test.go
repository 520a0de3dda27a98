package system

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// TestPackage installs the packages, and has them run, upgraded and removed.
func TestPackage(t *testing.T) {
	effort.RequireSuite(t, effort.Packages)
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Fatal("installs packages: run it as root")
	}
	for _, program := range []string{"dpkg-deb", "systemctl", "rpm", "man", "ip", "curl"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Fatalf("%v: integration/packages.sh installs it", err)
		}
	}
	if out, err := exec.CommandContext(t.Context(), "unshare", "--mount", "--net", "true").CombinedOutput(); err != nil {
		t.Fatalf("no namespaces here: %v %s", err, out)
	}
	prefix := filepath.Join(programs(t), "clew-linux-"+runtime.GOARCH)
	cmd := exec.CommandContext(t.Context(), "unshare", "--mount", "--pid", "--fork", "--kill-child", "--net", "--ipc", "./package.sh", prefix+".deb", prefix+".rpm")
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
