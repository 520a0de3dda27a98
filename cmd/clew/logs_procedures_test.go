package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/cmd/internal/commands/inspect"
	"github.com/clewtrace/clew/cmd/internal/config"
	it "github.com/clewtrace/clew/internal/transfer/importer/importertest"
	"github.com/clewtrace/clew/internal/transfer/importer/tempo/tempotest"
)

// printing runs a command, and checks how often some texts are in its output.
func printing(t *testing.T, counts map[string]int, args ...string) {
	t.Helper()
	out, err := clew(t, args...)
	if err != nil {
		t.Errorf("%v: %v\n%s", args, err, out)
	}
	for text, n := range counts {
		if strings.Count(out, text) != n {
			t.Errorf("%v: want %q %d times in\n%s", args, text, n, out)
		}
	}
}

func removeAll(t *testing.T, dir string, paths ...string) {
	t.Helper()
	for _, p := range paths {
		if err := os.RemoveAll(filepath.Join(dir, p)); err != nil {
			t.Fatal(err)
		}
	}
}

// TestProceduresReachLogRecords takes tenants with records through the commands and the procedures of the manual.
// Tenant a has a span and a record, and so has b. Tenant c has only a record.
func TestProceduresReachLogRecords(t *testing.T) {
	cfg := recordsConfig(t)
	restored := recordsConfig(t)
	withRecord := map[string]int{"body-a": 1}
	first := time.Now().Add(-time.Minute).UnixNano()
	runFor(t, cfg, func(addr map[string]string) {
		c := logsClient{t, addr, first}
		c.span("a")
		c.span("b")
		for _, id := range []string{"a", "b", "c"} {
			c.logSecret(id, "a")
		}
		printing(t, map[string]int{"a (log records)": 1}, "inspect", "wal", "--data-dir", cfg.DataDir)
		flushAll(t, addr)
		ui := "http://" + addr["ports.jaeger"]
		printing(t, map[string]int{"1 span, 1 service, 1 log record": 1}, "trace", loggedTrace, "--url", ui, "--tenant", "a")
		printing(t, map[string]int{loggedTrace: 1, "shop pay      1 ": 1}, "query", "{ }", "--url", ui, "--tenant", "a")
		c.expect("a", "", "ports.tempo", "/status/blocks?tenant=a~logs&format=json", 200, map[string]int{`"total"`: 1})

		code, body := send(t, "PUT", "http://"+addr["ports.tempo"]+"/pins/backup", "")
		if code != 200 || strings.Count(body, "~logs: ") != 3 {
			t.Errorf("pin: %d %s", code, body)
		}
	})
	if err := os.CopyFS(filepath.Join(restored.DataDir, "store"), os.DirFS(filepath.Join(cfg.DataDir, "store"))); err != nil {
		t.Fatal(err)
	}

	older := recordsConfig(t)
	unpackBackup(t, cfg.DataDir, older.DataDir)

	t.Run("commands that name a tenant", func(t *testing.T) { testCommandsWithRecords(t, cfg.DataDir) })

	// The manifests of a are rebuilt as on a bucket, and those of b by the start, as on one machine.
	store := filepath.Join(restored.DataDir, "store")
	removeAll(t, store, "a/manifest", "a~logs/manifest", "b/manifest", "b~logs/manifest", "c~logs/manifest")
	rebuild := []string{"inspect", "manifest", "--data-dir", restored.DataDir, "--rebuild", "--tenant"}
	printing(t, map[string]int{"a: version": 1, "a~logs: version": 1, "1 block\n": 2}, append(rebuild, "a")...)
	removeAll(t, store, "a~logs/manifest")
	printing(t, map[string]int{"skipped": 1, "a~logs: version": 1}, append(rebuild, "a")...)
	printing(t, map[string]int{"skipped": 0, "1 block\n": 2}, append(rebuild, "a", "--replace")...)
	printing(t, map[string]int{"c: version": 0, "c~logs: version": 1}, append(rebuild, "c")...)
	runFor(t, restored, func(addr map[string]string) {
		c := logsClient{t, addr, time.Now().UnixNano()}
		c.span("c")
		for _, id := range []string{"a", "b", "c"} {
			c.logSecret(id, "new")
			logsClient{t, addr, first}.logSecret(id, "a") // in a second block, as after a compaction
			flushAll(t, addr)
			c.shows(id, map[string]int{"body-a": 1, "body-new": 1, "incomplete": 0})
		}
	})

	t.Run("two backups, imports and clients", func(t *testing.T) {
		unpackBackup(t, restored.DataDir, older.DataDir)
		testCombinedBackups(t, older)
	})

	// A tenant is removed by hand. Its records are still in the WAL, and must not come back.
	removeAll(t, store, "a", "a~logs")
	runFor(t, restored, func(addr map[string]string) {
		c := logsClient{t, addr, time.Now().UnixNano()}
		c.span("a")
		c.shows("a", map[string]int{"body-": 0})
		c.shows("b", withRecord)
	})
}

// unpackBackup copies the store of one data directory over that of another, without the manifests, as a backup does.
func unpackBackup(t *testing.T, from, to string) {
	t.Helper()
	err := fs.WalkDir(os.DirFS(from), "store", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && d.Name() == "manifest":
			return fs.SkipDir
		case d.IsDir():
			return os.MkdirAll(filepath.Join(to, path), 0o700)
		}
		return os.WriteFile(filepath.Join(to, path), it.Must(os.ReadFile(filepath.Join(from, path))), 0o600)
	})
	if err != nil {
		t.Fatal(err)
	}
}

// testCombinedBackups checks that each record shows once, also after commands have added spans to its tenant.
func testCombinedBackups(t *testing.T, cfg *config.Config) {
	both := map[string]int{"body-a": 1, "body-new": 1, "incomplete": 0}
	jaegerCopy := t.TempDir()
	runFor(t, cfg, func(addr map[string]string) {
		c := logsClient{t, addr, time.Now().UnixNano()}
		for _, id := range []string{"a", "b", "c"} {
			c.shows(id, both)
		}
		printing(t, map[string]int{"Imported   1 span": 1}, "import", "jaeger", addr["ports.jaeger"], "--header", "X-Scope-OrgID=a",
			"--data-dir", jaegerCopy, "--rate", "1000", "--start", "now-1h", "--end", "now")
		printing(t, nil, "load", "--url", addr["ports.otlp_grpc"], "--tenant", "a", "--quiet", "--replay", "--spans", "100")
		printing(t, nil, "verify", "--otlp-url", addr["ports.otlp_grpc"], "--url", addr["ports.tempo"], "--tenant", "a")

		// The overrides of a tenant apply to its records. Its companion has none of its own.
		overrides := "http://" + addr["ports.tempo"] + "/api/overrides"
		for id, want := range map[string]int{"a": 200, "a~logs": 400} {
			code, body, _ := ask(t, "PATCH", overrides, id, "", `{"logs":{"mode":"disabled"}}`)
			if code != want {
				t.Errorf("overrides of %s: %d %s", id, code, body)
			}
		}
		c.log("a", "front", loggedSpan, "17", "body-disabled")
		c.shows("a", map[string]int{"body-disabled": 0})
		flushAll(t, addr)
	})
	if companions := it.Must(filepath.Glob(filepath.Join(jaegerCopy, "store", "*~logs"))); len(companions) > 0 {
		t.Errorf("the import has written %v", companions)
	}

	tempo := t.TempDir()
	at := time.Now().Add(-time.Hour)
	block := filepath.Join(tempo, "a", "0b6f3c1e-7a52-4d0e-9c41-5e8a2f6d7b90")
	data, _ := tempotest.V5.File(2, 50, at)
	it.Must(0, errors.Join(os.MkdirAll(block, 0o700), os.WriteFile(filepath.Join(block, "data.parquet"), data, 0o600),
		os.WriteFile(filepath.Join(block, "meta.json"), []byte(tempotest.V5.Meta(at)), 0o600)))
	mustImport(t, "Imported   200 spans", "tempo", tempo, "--data-dir", cfg.DataDir, "--set", "multitenancy=true", "--end", "now")
	it.Must(0, os.Rename(filepath.Join(tempo, "a"), filepath.Join(tempo, "a~logs")))
	out, _ := clew(t, "import", "tempo", tempo, "--data-dir", cfg.DataDir, "--set", "multitenancy=true", "--end", "now")
	if strings.Contains(out, "200 spans") {
		t.Errorf("spans were imported as records:\n%s", out)
	}
	runFor(t, cfg, func(addr map[string]string) { logsClient{T: t, addr: addr}.shows("a", both) })
}

func testCommandsWithRecords(t *testing.T, dir string) {
	ofA := func(args ...string) []string { return append(args, "--data-dir", dir, "--tenant", "a") }
	printing(t, map[string]int{"a: version": 1, "a~logs: version": 1, "b~logs": 0, "0 pins": 2}, ofA("inspect", "manifest", "--unpin", "backup")...)
	printing(t, map[string]int{"a~logs: version": 1, "1 pin\n": 2}, ofA("inspect", "manifest", "--pin", "own")...)
	printing(t, map[string]int{"a (log records)": 1, "No damage": 2}, ofA("inspect", "manifest", "--verify")...)
	printing(t, map[string]int{"a (log records)": 1, "b (log records)": 0}, ofA("inspect", "bucket", "--verify")...)
	printing(t, map[string]int{"(log records)": 3}, "inspect", "bucket", "--verify", "--data-dir", dir)
	blocks, err := filepath.Glob(filepath.Join(dir, "store", "a~logs", "blocks", "*"))
	if err != nil || len(blocks) != 1 {
		t.Fatal(blocks, err)
	}
	printing(t, map[string]int{"No damage": 1}, ofA("inspect", "block", filepath.Base(blocks[0]), "--verify")...)

	// These handle only spans, and must not take records for spans, or a companion for a tenant.
	exported := filepath.Join(t.TempDir(), "spans")
	printing(t, map[string]int{"1 span": 1}, ofA("export", "--format", "otlp-json", "--out", exported)...)
	printing(t, nil, ofA("import", "files", exported, "--set", "multitenancy=true")...)
	printing(t, map[string]int{"~logs": 0}, ofA("sql", "views")...)
	printing(t, map[string]int{"Tenant ": 2}, "retention", "try", file(t, `rules: [{query: '{}', retention: 2d}]`), "--data-dir", dir)

	flip(t, filepath.Join(blocks[0], "data.parquet"))
	if out, err := clew(t, ofA("inspect", "bucket", "--verify")...); !errors.Is(err, inspect.ErrDamage) {
		t.Errorf("a damaged block of records: %v\n%s", err, out)
	}
}
