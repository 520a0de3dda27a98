package main

import (
	"bytes"
	"os"
	"path/filepath"
	"sync"
	"testing"
)

var loadSource = sync.OnceValues(func() (*source, error) { return newSource("../../..") })

func sourceOf(t *testing.T) *source {
	t.Helper()
	src, err := loadSource()
	if err != nil {
		t.Fatal(err)
	}
	return src
}

// TestDocumentIsCurrent also keeps the list of routes in the manual equal to that of the document. TestHTTPReference
// compares that list with the routes that are registered.
func TestDocumentIsCurrent(t *testing.T) {
	src := sourceOf(t)
	files, err := generate(src)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range files {
		got, err := os.ReadFile(filepath.Join(src.root, name))
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(got, want) {
			t.Errorf("%s is out of date: run make api", name)
		}
	}
}
