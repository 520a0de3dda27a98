package harness

import (
	"syscall"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// Mount mounts a file system of the given size and returns its directory. It needs root, so it leaves the
// test to the full tier.
func Mount(t *testing.T, size string) string {
	t.Helper()
	effort.Require(t, effort.Full)
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size="+size); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return dir
}
