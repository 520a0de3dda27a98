package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// writeFiles writes files below a directory. An empty text removes the file.
func writeFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		name = filepath.Join(dir, name)
		err := os.MkdirAll(filepath.Dir(name), 0o700)
		if err == nil {
			err = os.WriteFile(name, []byte(text), 0o600)
		}
		if err == nil && text == "" {
			err = os.Remove(name)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestAffected(t *testing.T) {
	effort.Require(t, effort.Full)
	dir := t.TempDir()
	// A git hook sets variables that would direct the commands to the caller's repository.
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "GIT_") {
			t.Setenv(name, "")
			os.Unsetenv(name)
		}
	}
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	git := func(args string) {
		t.Helper()
		if _, err := outputLines(dir, "git", strings.Fields("-c user.name=test -c user.email=test@example.com "+args)...); err != nil {
			t.Fatal(err)
		}
	}
	writeFiles(t, dir, map[string]string{
		"go.mod":             "module " + module,
		"low/low.go":         "package low",
		"middle/middle.go":   `package middle; import _ "` + module + `/low"`,
		"top/top.go":         `package top; import _ "` + module + `/middle"`,
		"tester/low_test.go": `package tester_test; import _ "` + module + `/low"`,
	})
	git("init -q -b main")
	git("add .")
	git("commit -q -m first")
	git("checkout -q -b work")

	for _, c := range []struct{ file, text, want string }{
		{"low/low.go", "package low // changed", "./low ./middle ./tester"},
		{"low/low.go", "", "./middle ./tester"},
		{"low/pages/embedded.html", "new", "./low ./middle ./tester"},
		{"low/new_test.go", "package low", "./low"},
		{"low/testdata/input", "new", "./low"},
		{"middle/new.go", "package middle", "./middle ./top"},
		{"low/README.md", "new", "./docs"},
		{"go.mod", "module " + module + "\ngo 1.26", "./low ./middle ./tester ./top"},
		{"LICENSE", "new", ""},
	} {
		writeFiles(t, dir, map[string]string{c.file: c.text})
		for _, next := range []string{"add .", "commit -q -m change", "reset -q --hard main"} {
			got, err := affected(dir, "main")
			if err != nil || strings.Join(got, " ") != c.want {
				t.Errorf("%s before git %s: got %v and %v, want %s", c.file, next, got, err, c.want)
			}
			git(next)
		}
	}
}
