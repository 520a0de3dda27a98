package sql

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

func TestMain(m *testing.M) { harness.Main(m) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// site runs clew's commands and DuckDB on one store.
type site struct {
	*testing.T
	dataDir string
	flags   []string // of every command
	prelude string   // statements that DuckDB runs first
	// run runs statements in a directory.
	run func(t *testing.T, dir, statements string) (string, error)
}

func newSite(t *testing.T) *site {
	effort.RequireSuite(t, effort.DuckDB)
	t.Parallel()
	npmDuckDB(t, duckDBVersions[0])
	return &site{T: t, dataDir: t.TempDir(), run: runDuckDB}
}

func (s *site) command(args ...string) *exec.Cmd {
	return exec.CommandContext(s.Context(), must(harness.Clew()), slices.Concat(args, []string{"--data-dir", s.dataDir}, s.flags)...)
}

// clew returns the standard output of a command that must succeed.
func (s *site) clew(args ...string) string {
	s.Helper()
	cmd, stderr := s.command(args...), new(bytes.Buffer)
	cmd.Stderr = stderr
	out, err := cmd.Output()
	if err != nil {
		s.Fatalf("clew %q: %v\n%s", args, err, stderr)
	}
	return string(out)
}

// refuses checks that a command fails with a message, and prints nothing else.
func (s *site) refuses(message string, args ...string) {
	s.Helper()
	cmd, stderr := s.command(args...), new(bytes.Buffer)
	cmd.Stderr = stderr
	if out, err := cmd.Output(); err == nil || len(out) > 0 || !strings.Contains(stderr.String(), message) {
		s.Errorf("clew %q: %v, want an error with %q\n%s%.200s", args, err, message, stderr, out)
	}
}

func (s *site) views(args ...string) string {
	s.Helper()
	return s.prelude + s.clew(append([]string{"sql", "views"}, args...)...)
}

// export returns the folder of a new export.
func (s *site) export(args ...string) string {
	s.Helper()
	out := filepath.Join(s.TempDir(), "out")
	s.clew(append([]string{"export", "--out", out}, args...)...)
	return out
}

// exported returns the statements that define views on an export, with a prefix in their names.
func exported(dir, prefix string) (statements string) {
	for _, table := range []string{"spans", "events", "links"} {
		statements += fmt.Sprintf("CREATE VIEW %s%s AS FROM '%s/%[2]s/*/*.parquet';\n", prefix, table, dir)
	}
	return statements
}

func (s *site) sql(statements string) string {
	s.Helper()
	out, err := s.run(s.T, s.dataDir, statements)
	if err != nil {
		s.Fatalf("%v: %s", err, out)
	}
	return out
}

// expect checks the result of queries, on the views and on an export of everything. args go to both commands.
func (s *site) expect(queries, want string, args ...string) {
	s.Helper()
	for name, tables := range map[string]string{"views": s.views(args...), "export": exported(s.export(args...), "")} {
		if got := s.sql(tables + queries); got != want {
			s.Errorf("%s: %s\ngives\n%s\nwant\n%s", name, queries, got, want)
		}
	}
}

// expectSameRows checks that the views and an export agree in every column. They read blocks in different ways.
func (s *site) expectSameRows() {
	s.Helper()
	queries := `CREATE MACRO sorted(j) AS list_sort(map_entries(j::JSON::MAP(VARCHAR, JSON)))::VARCHAR;`
	for table, own := range map[string]string{"spans": ", start_unix_nano, trace_state", "events": "", "links": ""} {
		objects := "sorted(attributes) AS attributes"
		if table == "spans" {
			objects += ", sorted(resource) AS resource, sorted(scope_attributes) AS scope_attributes"
		}
		queries += fmt.Sprintf(`
			CREATE OR REPLACE TABLE a AS SELECT * REPLACE (%[1]s) FROM %[2]s;
			CREATE OR REPLACE TABLE b AS SELECT * EXCLUDE (start_hour%[3]s) REPLACE (%[1]s) FROM exported_%[2]s;
			SELECT 'view', * FROM (FROM a EXCEPT ALL FROM b) ORDER BY ALL LIMIT 3;
			SELECT 'export', * FROM (FROM b EXCEPT ALL FROM a) ORDER BY ALL LIMIT 3;`, objects, table, own)
	}
	if differences := s.sql(s.views() + exported(s.export(), "exported_") + queries); differences != "" {
		s.Errorf("these rows are only in one:\n%.4000s", differences)
	}
}

// lab is a site whose blocks and manifest the test writes, so that no compactor changes them.
type lab struct {
	*site
	tenant    tenant.ID
	store     backend.Store
	manifests *manifest.Manifests
	blocks    *blocklist.List
}

// theShop began three hours before now.
var theShop = shop{time.Unix(0, now).Add(-3 * time.Hour).Truncate(time.Hour)}

func newLab(t *testing.T) *lab {
	l := &lab{site: newSite(t), tenant: tenant.Single}
	// The path has what DuckDB could take for a quote, a pattern or a partition.
	l.dataDir = filepath.Join(l.dataDir, "it's [a]*", "name=x")
	if err := os.MkdirAll(l.dataDir, 0o755); err != nil {
		t.Fatal(err)
	}
	l.store = must(local.Open(vfs.OS{}, filepath.Join(l.dataDir, "store")))
	t.Cleanup(func() { l.store.Close() })
	l.manifests = must(manifest.Open(l.store, manifest.Options{}))
	l.blocks = blocklist.New(l.store, l.manifests, blocklist.Options{})
	return l
}

// smallPages makes traces cross pages and row groups.
var smallPages = block.WriteOptions{RowGroupRows: 40, PageRows: 9}

// build writes a block that is in no manifest.
func (l *lab) build(o block.WriteOptions, requests ...[]byte) *block.Meta {
	set := columns.New("sql", columns.DefaultOptions())
	for _, b := range requests {
		must(set.Append(b, now))
	}
	set.Seal()
	o.Tenant, o.ID = l.tenant, ulid.Make()
	return must(l.blocks.Build(l.Context(), l.store, set, o))
}

func (l *lab) add(o block.WriteOptions, requests ...[]byte) *block.Meta {
	begun := must(l.blocks.BeginBlock(l.Context(), l.tenant))
	m := l.build(o, requests...)
	must(l.blocks.Add(l.Context(), m, begun))
	return m
}

// addEarlier adds a block with the rows and trees of 0.6.0.
func (l *lab) addEarlier(requests ...[]byte) {
	begun, o := must(l.blocks.BeginBlock(l.Context(), l.tenant)), smallPages
	o.Tenant, o.ID = l.tenant, ulid.Make()
	set, order := blocktest.AssembledEarlier(l, now, requests...)
	m := must(block.Write(l.Context(), backend.BlockOutput(l.Context(), l.store, l.tenant, o.ID), set, order, o))
	m.Assembly = 0
	must(l.blocks.Add(l.Context(), m, begun))
}

func (l *lab) addShop() {
	for _, request := range theShop.batches(l.T) {
		l.add(smallPages, request)
	}
}

// hide adds a tombstone for some traces.
func (l *lab) hide(t manifest.AddTombstone, traces ...int) {
	t.ID = ulid.Make()
	for _, n := range traces {
		t.Traces = append(t.Traces, trace.ID(traceID(n)))
	}
	must(l.manifests.Commit(l.Context(), l.tenant, t))
}

func (l *lab) dataFile(m *block.Meta) string {
	return filepath.Join(l.dataDir, "store", backend.BlockPrefix(l.tenant, m.Block), block.DataObject)
}
