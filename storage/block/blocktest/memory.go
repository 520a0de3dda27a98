// Package blocktest provides fixtures for block tests: random and recorded spans, and in-memory objects.
// From storage/block it imports only object, so the tests of the other packages can use it.
package blocktest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// Memory is an in-memory implementation of object.Objects.
type Memory map[string][]byte

// ReadRange implements object.Objects.
func (m Memory) ReadRange(_ context.Context, object string, off, length int64) ([]byte, error) {
	b, ok := m[object]
	if !ok || off < 0 || length < 0 || off+length > int64(len(b)) {
		return nil, fmt.Errorf("%s: no bytes %d+%d", object, off, length)
	}
	return b[off : off+length], nil
}

// LocalMemory is a Memory that claims to be local files.
type LocalMemory struct{ Memory }

// Local implements object.LocalObjects.
func (LocalMemory) Local() bool { return true }

// ReadFolder reads the objects of a block in a folder.
func ReadFolder(t testing.TB, dir string) Memory {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil || len(files) == 0 {
		t.Fatalf("%s: %d files, %v", dir, len(files), err)
	}
	objects := Memory{}
	for _, f := range files {
		if objects[filepath.Base(f)], err = os.ReadFile(f); err != nil {
			t.Fatal(err)
		}
	}
	return objects
}
