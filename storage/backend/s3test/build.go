package s3test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
)

// program returns the path of the server binary. It builds the binary once per process.
var program = sync.OnceValues(build)

// unused lists clients of other services that the server imports but hardly runs. They are more than half
// of its code, and compile twice as fast without inlining.
var unused = []string{"github.com/aws", "github.com/hashicorp/vault-client-go", "github.com/segmentio/kafka-go",
	"github.com/nats-io", "github.com/rabbitmq", "github.com/go-ldap", "github.com/DataDog"}

// build builds the server into build/ at the module root, unless it is up to date, and returns its path.
// The first build takes a minute and needs the Go module proxy. Later builds work offline. A file lock
// serializes concurrent builds.
func build() (string, error) {
	here, err := exec.Command("go", "list", "-f", "{{.Dir}}", "github.com/clewtrace/clew/storage/backend/s3test").Output()
	if err != nil {
		return "", fmt.Errorf("find the source of the S3 server: %w", err)
	}
	source := filepath.Join(strings.TrimSpace(string(here)), "server")
	folder := filepath.Join(source, "../../../../build")
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return "", err
	}
	lock, err := os.OpenFile(filepath.Join(folder, "s3server.lock"), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return "", fmt.Errorf("lock %s: %w", lock.Name(), err)
	}
	file := filepath.Join(folder, "s3server")
	args := []string{"build", "-o", file}
	for _, prefix := range unused {
		args = append(args, "-gcflags="+prefix+"/...=-l -dwarf=false")
	}
	cmd := exec.Command("go", append(args, ".")...)
	cmd.Dir = source
	// Keep the caller's flags, so that shared dependencies are compiled only once.
	cmd.Env = append(os.Environ(), "GOWORK=off", "CGO_ENABLED=0", "GOFLAGS="+os.Getenv("GOFLAGS")+" -buildvcs=false")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", errors.Join(fmt.Errorf("build the S3 server in %s: %w", source, err), errors.New(string(out)))
	}
	return file, nil
}
