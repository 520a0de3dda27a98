package system

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// TestCompose runs the two Clew services of deploy/compose as processes, with their commands, environment
// and configuration, on a real S3 server. The services between them are left out.
func TestCompose(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	text, err := os.ReadFile("../../deploy/compose/compose.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var compose struct {
		Services map[string]struct {
			Image       string
			Command     []string
			Environment map[string]string
			Volumes     []string
		}
	}
	if err := yaml.Unmarshal(text, &compose); err != nil {
		t.Fatal(err)
	}
	clewService, shop, s3 := compose.Services["clew"], compose.Services["shop"], compose.Services["s3"]
	if clewService.Image != "clew" || shop.Image != "clew" {
		t.Fatalf("images %q and %q", clewService.Image, shop.Image)
	}

	data := t.TempDir()
	if !strings.Contains(s3.Command[0], "mkdir -p /data/clew && ") {
		t.Fatalf("the S3 server begins with %q: is the bucket still a folder?", s3.Command)
	}
	if err := os.Mkdir(filepath.Join(data, "clew"), 0o755); err != nil {
		t.Fatal(err)
	}
	server, stop, err := s3test.Serve(data, "other")
	if err != nil {
		t.Fatal(err)
	}
	defer stop.Close()

	env := []string{}
	for name, value := range clewService.Environment {
		switch _, byDefault, ok := strings.Cut(strings.TrimSuffix(value, "}"), ":-"); {
		case name == "S3_ENDPOINT":
			value = server.Endpoint
		case ok:
			value = byDefault
		}
		env = append(env, name+"="+value)
	}
	if !slices.Contains(clewService.Volumes, "./clew.yaml:/etc/clew/clew.yaml:ro") {
		t.Errorf("volumes %q", clewService.Volumes)
	}
	args := slices.Clone(clewService.Command)
	at := slices.Index(args, "/etc/clew/clew.yaml")
	if at < 0 {
		t.Fatalf("command %q", args)
	}
	if args[at], err = filepath.Abs("../../deploy/compose/clew.yaml"); err != nil {
		t.Fatal(err)
	}
	bin, err := harness.Clew()
	if err != nil {
		t.Fatal(err)
	}
	p, err := harness.Launch(t, bin, env, t.TempDir(), args...)
	if err != nil {
		t.Fatal(err)
	}

	args = append(slices.Clone(shop.Command), "--traces", "20")
	if at = slices.Index(args, "http://collector:4317"); at < 0 {
		t.Fatalf("command %q", args)
	}
	args[at] = "http://" + p.OTLPGRPC
	if out, err := exec.CommandContext(t.Context(), bin, args...).CombinedOutput(); err != nil || !strings.Contains(string(out), "; 0 rejected, 0 given up") {
		t.Errorf("%v\n%s", err, out)
	}
	p.Flush(t)
	if lists, blocks := objectsIn(t, server.Endpoint, "clew"); lists != 1 || blocks == 0 {
		t.Errorf("%d lists and %d blocks in the bucket", lists, blocks)
	}
	p.Stop(t, syscall.SIGTERM)
}
