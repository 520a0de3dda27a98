package forward

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestHeaderFromVariable(t *testing.T) {
	file := filepath.Join(t.TempDir(), "targets.yaml")
	const text = `targets: [{name: a, endpoint: "grpc://old:4317", headers: {Authorization: "Bearer ${TOKEN}"}}]`
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("TOKEN", "hunter2\r\n")
	if targets, err := Read(file, false); err != nil || targets[0].Headers["Authorization"] != "Bearer hunter2" {
		t.Errorf("the line end of the token is not removed: %v", err)
	}
	t.Setenv("TOKEN", "hunter2\nmore")
	if _, err := Read(file, false); err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("a header of two lines: %v", err)
	}
}
