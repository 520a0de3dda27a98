package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/clewtrace/clew/cmd/internal/commands/inspect"
	"github.com/clewtrace/clew/storage/block"
)

// keptBlock is a block that is in the repository for ever.
const keptBlock = "../../storage/block/testdata/v1"

func TestInspectBlock(t *testing.T) {
	out, err := clew(t, "inspect", "block", keptBlock, "--limit", "3")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"Block          01KE5B3PT000000000000000V1 of tenant\n", "\ndata.parquet ", "Attribute ", "\nattrs_rest ", "\n… and ", "\nbloom-2 "} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is not in\n%s", want, out)
		}
	}
	for line := range strings.SplitSeq(out, "\n") {
		if n := len([]rune(line)); n > 100 || strings.HasSuffix(line, " ") {
			t.Errorf("%d characters: %q", n, line)
		}
	}
	out, err = clew(t, "inspect", "block", keptBlock, "--output", "json", "--limit", "3")
	var r block.Report
	if err == nil {
		err = json.Unmarshal([]byte(out), &r)
	}
	if err != nil || r.Meta.Block.String() != "01KE5B3PT000000000000000V1" || len(r.Columns) != 26 {
		t.Errorf("%v, %d columns", err, len(r.Columns))
	}
	for _, args := range [][]string{{keptBlock, "--output", "xml"}, {t.TempDir()}, {"01KE5B3PT000000000000000V1", "--data-dir", t.TempDir()}, {"01KE5B3PT000000000000000V1", "--tenant", "a/b"}} {
		if out, err := clew(t, append([]string{"inspect", "block"}, args...)...); err == nil {
			t.Errorf("%v: no error\n%s", args, out)
		}
	}
}

// keptID is the ID of keptBlock, of a tenant named tenant.
const keptID = "01KE5B3PT000000000000000V1"

// copyBlock puts keptBlock into the store of a new data directory.
func copyBlock(t *testing.T) (dataDir, folder string) {
	t.Helper()
	dataDir = t.TempDir()
	folder = filepath.Join(dataDir, "store", "tenant", "blocks", keptID)
	if err := os.CopyFS(folder, os.DirFS(keptBlock)); err != nil {
		t.Fatal(err)
	}
	return dataDir, folder
}

// flip changes one byte in the middle of a file.
func flip(t *testing.T, name string) {
	t.Helper()
	b, err := os.ReadFile(name)
	if err == nil {
		b[len(b)/2] ^= 1
		err = os.WriteFile(name, b, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestInspectBlockVerify(t *testing.T) {
	dir, folder := copyBlock(t)
	args := []string{"inspect", "block", keptID, "--tenant", "tenant", "--data-dir", dir, "--verify"}
	out, err := clew(t, args...)
	if err != nil || !strings.Contains(out, "\nNo damage.\n") {
		t.Errorf("%v\n%s", err, out)
	}
	flip(t, filepath.Join(folder, "data.parquet"))
	out, err = clew(t, args...)
	if !errors.Is(err, inspect.ErrDamage) || !strings.Contains(out, "\ndata.parquet: checksum mismatch") || !strings.Contains(out, "\ndata.parquet: row group ") {
		t.Errorf("%v\n%s", err, out)
	}
	out, err = clew(t, append(args, "--output", "json")...)
	var data struct{ Damage []string }
	if e := json.Unmarshal([]byte(out), &data); e != nil || !errors.Is(err, inspect.ErrDamage) || len(data.Damage) != 2 {
		t.Errorf("%v, %v\n%s", e, err, out)
	}
}

func TestRebuildIndexOfEarlierFormat(t *testing.T) {
	_, err := clew(t, "inspect", "block", keptBlock, "--rebuild-index", filepath.Join(t.TempDir(), "index"))
	if err == nil || !strings.Contains(err.Error(), "run this command with clew 0.6.0") {
		t.Error(err)
	}
}

func TestRebuildIndex(t *testing.T) {
	dir := t.TempDir()
	folder, _ := costlyBlock(t, "")
	was, err := os.ReadFile(filepath.Join(folder, "index"))
	if err != nil {
		t.Fatal(err)
	}
	damaged := bytes.Clone(was)
	damaged[len(was)-1] ^= 1
	if err := os.WriteFile(filepath.Join(folder, "index"), damaged, 0o600); err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(dir, "index")
	if out, err := clew(t, "inspect", "block", folder, "--rebuild-index", name); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	if got, err := os.ReadFile(name); err != nil || !bytes.Equal(got, was) {
		t.Errorf("%d bytes, %v; want %d", len(got), err, len(was))
	}
	if _, err := clew(t, "inspect", "block", folder, "--rebuild-index", name); !errors.Is(err, os.ErrExist) {
		t.Errorf("written over a file: %v", err)
	}
}

// keptData is a data directory that is in the repository for ever.
const keptData = "../../ingester/testdata/v1/files"

func TestInspectWAL(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(keptData)); err != nil {
		t.Fatal(err)
	}
	args := []string{"inspect", "wal", "--data-dir", dir}
	read := func(args ...string) (r inspect.WALReport, err error) {
		out, err := clew(t, append(args, "--output", "json")...)
		if e := json.Unmarshal([]byte(out), &r); e != nil {
			t.Fatalf("%v, %v\n%s", e, err, out)
		}
		return r, err
	}
	out, err := clew(t, args...)
	if err != nil || !strings.Contains(out, "\nTenant ") || !strings.Contains(out, "\n0000000000000001.log ") || !strings.Contains(out, "\nNo damage.\n") {
		t.Errorf("%v\n%s", err, out)
	}
	sound, err := read(append(args, "--verify")...)
	if err != nil || len(sound.Tenants) != 2 || len(sound.Segments) != 1 || sound.Tenants[0].Portions == 0 || sound.Tenants[0].Bytes == 0 {
		t.Errorf("%v, %+v", err, sound)
	}
	flip(t, filepath.Join(dir, "ingester", "log", "0000000000000001.log"))
	if r, err := read(args...); err != nil || len(r.Damage) != 1 {
		t.Errorf("%v, damage %+v", err, r.Damage)
	}
	if _, err := read(append(args, "--verify")...); !errors.Is(err, inspect.ErrDamage) {
		t.Errorf("--verify of a damaged log: %v", err)
	}
	if _, err := clew(t, "inspect", "wal", "--data-dir", t.TempDir()); err == nil {
		t.Error("no error where there is no log")
	}
}
