package sql

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
)

// now is when the spans of these tests arrive.
const now = 1_700_000_000_000_000_000

// installed finds a program in PATH, or in the folder in which integration/conda.sh installs it.
func installed(folder, name string) (string, error) {
	program, err := exec.LookPath(name)
	if cache, cacheErr := os.UserCacheDir(); err != nil && cacheErr == nil {
		return exec.LookPath(filepath.Join(cache, "clew-tests", folder, name))
	}
	return program, err
}

// duckDBShell returns the path of DuckDB's shell, which can read buckets.
func duckDBShell(t *testing.T) string {
	t.Helper()
	program, err := installed("sql", "duckdb")
	if err != nil {
		t.Fatalf("%v: integration/duckdb.sh installs it", err)
	}
	return program
}

var duckDBVersions = []string{"1.5", "2.0"}

// npmDuckDB returns the command that runs statements in a version of DuckDB.
func npmDuckDB(t *testing.T, version string) []string {
	t.Helper()
	cache, noCache := os.UserCacheDir()
	module := filepath.Join(cache, "clew-tests", "sql", "node_modules", "duckdb-"+version)
	_, noModule := os.Stat(module)
	node, noNode := exec.LookPath("node")
	if err := errors.Join(noCache, noModule, noNode); err != nil {
		t.Fatalf("%v: integration/duckdb.sh installs DuckDB for Node", err)
	}
	return []string{node, must(filepath.Abs("testdata/duckdb.js")), module}
}

// runIn runs statements in a directory. DuckDB downloads nothing, and has no credentials but those in env.
func runIn(t *testing.T, command []string, dir string, env []string, statements string) (string, error) {
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	cmd.Dir, cmd.Env = dir, append([]string{"HOME=" + dir, "TZ=UTC"}, env...)
	cmd.Stdin = strings.NewReader("SET threads = 1; SET autoinstall_known_extensions = false;\n" + statements + ";\n")
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// runDuckDB runs statements in every version of DuckDB. All must give the same rows, or all an error.
func runDuckDB(t *testing.T, dir, statements string) (string, error) {
	t.Helper()
	first, firstErr := runIn(t, npmDuckDB(t, duckDBVersions[0]), dir, nil, statements)
	for _, version := range duckDBVersions[1:] {
		out, err := runIn(t, npmDuckDB(t, version), dir, nil, statements)
		if (err == nil) != (firstErr == nil) || err == nil && out != first {
			t.Errorf("DuckDB %s gives\n%.2000s\nand DuckDB %s\n%.2000s", duckDBVersions[0], first, version, out)
		}
	}
	return first, firstErr
}

// duckDB runs statements in a directory of blocks. The view `spans` has their rows.
func duckDB(t *testing.T, dir, statements string) (string, error) {
	t.Helper()
	return runDuckDB(t, dir, "CREATE VIEW spans AS FROM read_parquet('*/data.parquet', union_by_name = true, filename = true, file_row_number = true);\n"+statements)
}

// expect compares the result of a query with lines of values that are separated by "|".
func expect(t *testing.T, dir, query, format string, args ...any) {
	t.Helper()
	if got, err := duckDB(t, dir, query); err != nil || got != fmt.Sprintf(format, args...) {
		t.Errorf("%s\ngives %s (%v)\nwant  %s", query, got, err, fmt.Sprintf(format, args...))
	}
}

// folder holds the objects of one block.
type folder string

func newFolder(t *testing.T, dir string) folder {
	t.Helper()
	name, err := os.MkdirTemp(dir, "block")
	if err != nil {
		t.Fatal(err)
	}
	return folder(name)
}

func (f folder) Create(name string) (block.OutputObject, error) {
	return os.Create(filepath.Join(string(f), name))
}

func (f folder) ReadRange(_ context.Context, name string, off, length int64) ([]byte, error) {
	b, err := os.ReadFile(filepath.Join(string(f), name))
	if err != nil {
		return nil, err
	}
	return b[off : off+length], nil
}

// write writes requests as a block in a new folder of dir.
func write(t *testing.T, dir string, opts block.WriteOptions, requests ...[]byte) (folder, *block.Meta) {
	t.Helper()
	s := columns.New("sql", columns.DefaultOptions())
	for _, b := range requests {
		if _, err := s.Append(b, now); err != nil {
			t.Fatal(err)
		}
	}
	s.Seal()
	f := newFolder(t, dir)
	opts.Tenant, opts.ID = "tenant", ulid.Make()
	m, err := block.Write(t.Context(), f, s, s.Order(), opts)
	if err != nil {
		t.Fatal(err)
	}
	return f, m
}

// writeMerged writes a block for each request, and merges them into dir.
func writeMerged(t *testing.T, dir string, requests ...[]byte) {
	t.Helper()
	var inputs []*block.Block
	for _, request := range requests {
		f, m := write(t, t.TempDir(), block.WriteOptions{}, request)
		b, err := block.Open(t.Context(), f, m, nil)
		if err != nil {
			t.Fatal(err)
		}
		inputs = append(inputs, b)
	}
	next := func() (ulid.ULID, block.Output, error) { return ulid.Make(), newFolder(t, dir), nil }
	if _, err := block.Merge(t.Context(), inputs, next, block.MergeOptions{Tenant: "tenant"}); err != nil {
		t.Fatal(err)
	}
}
