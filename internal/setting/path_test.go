package setting

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestLocate names files in a configuration that lies elsewhere than the process runs.
func TestLocate(t *testing.T) {
	work, etc, home := t.TempDir(), t.TempDir(), t.TempDir()
	t.Chdir(work)
	t.Setenv("HOME", home)
	if err := os.WriteFile("here.pem", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	from := filepath.Join(etc, "clew.yaml")
	for _, c := range []struct{ name, from, want string }{
		{"", from, ""}, {"/a/b", from, "/a/b"}, {"here.pem", from, "here.pem"}, {"there.pem", from, filepath.Join(etc, "there.pem")},
		{"certs/a.pem", from, filepath.Join(etc, "certs/a.pem")}, {"there.pem", "", "there.pem"}, {"~/a.pem", from, filepath.Join(home, "a.pem")}, {"~", "", home},
	} {
		if got, err := Locate(c.name, c.from); err != nil || got != c.want {
			t.Errorf("%q in %q: %q, %v; want %q", c.name, c.from, got, err, c.want)
		}
	}
	if _, err := Locate("~root/a.pem", from); err == nil || !strings.Contains(err.Error(), "use the full path") {
		t.Errorf("another's home: %v", err)
	}
	t.Setenv("HOME", "")
	if _, err := Locate("~/a.pem", from); err == nil {
		t.Error("no home: accepted")
	}
}
