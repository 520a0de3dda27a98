package system

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// disk is a file system in a file. On power loss it discards unsynced writes. Killing a process cannot
// test that, because the kernel still writes them.
type disk struct {
	t          *testing.T
	image, dir string
}

// newDisk creates a disk of the given size. It needs root. If loop devices are unavailable, the disk never
// loses power.
func newDisk(t *testing.T, size int64) *disk {
	t.Helper()
	d := &disk{t: t, image: filepath.Join(t.TempDir(), "image"), dir: t.TempDir()}
	err := os.WriteFile(d.image, nil, 0o600)
	if err == nil {
		err = os.Truncate(d.image, size)
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := run("mkfs.ext4", "-q", "-F", "-m", "0", d.image); err != nil {
		t.Fatal(err)
	}
	if err := d.mount(); err != nil {
		t.Logf("disks keep what was not synced: %v", err)
		d.image = ""
		if size <= smallDisk {
			d.dir = harness.Mount(t, strconv.FormatInt(size, 10))
		}
		return d
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(d.dir, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return d
}

func run(name string, args ...string) error {
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s %v: %w: %s", name, args, err, out)
	}
	return nil
}

func (d *disk) mount() error { return run("mount", "-o", "loop,discard", d.image, d.dir) }

// cut takes the power away: from now on nothing reaches the disk.
func (d *disk) cut() {
	if d.image == "" {
		return
	}
	const shutdown, withoutLog = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH
	f, err := os.Open(d.dir)
	if err == nil {
		err = errors.Join(unix.IoctlSetPointerInt(int(f.Fd()), shutdown, withoutLog), f.Close())
	}
	if err != nil {
		d.t.Errorf("cut the power of a disk: %v", err)
	}
}

// restore turns the power back on. The disk must not be in use. Processes on other hosts keep the old file
// system while they run, so the new one is a copy of what was written.
func (d *disk) restore() {
	d.t.Helper()
	if d.image == "" {
		return
	}
	err := run("cp", "--sparse=always", d.image, d.image+"+")
	if err == nil {
		err = errors.Join(os.Rename(d.image+"+", d.image), syscall.Unmount(d.dir, syscall.MNT_DETACH))
	}
	if err == nil {
		err = d.mount()
	}
	if err != nil {
		d.t.Fatalf("give a disk its power back: %v", err)
	}
}

// TestPower checks that a disk loses unsynced writes, and nothing else.
func TestPower(t *testing.T) {
	effort.Require(t, effort.Full)
	d := newDisk(t, smallDisk)
	if d.image == "" {
		t.Skip("there are no loop devices")
	}
	write := func(name string, sync bool) {
		t.Helper()
		f, err := os.Create(filepath.Join(d.dir, name))
		if err == nil {
			_, err = f.WriteString(name)
		}
		if err == nil && sync {
			err = f.Sync()
		}
		if err = errors.Join(err, f.Close()); err != nil {
			t.Fatal(err)
		}
	}
	write("synced", true)
	write("not synced", false)
	d.cut()
	if _, err := os.Create(filepath.Join(d.dir, "too late")); err == nil {
		t.Error("a disk without power takes files")
	}
	d.restore()
	if b, err := os.ReadFile(filepath.Join(d.dir, "synced")); err != nil || string(b) != "synced" {
		t.Errorf("what was synced is %q; %v", b, err)
	}
	if b, err := os.ReadFile(filepath.Join(d.dir, "not synced")); err == nil && len(b) > 0 {
		t.Errorf("what was not synced is there: %q", b)
	}
	write("later", true)
}
