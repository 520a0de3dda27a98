package integration

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"
	"github.com/prometheus/client_golang/prometheus"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/compactor"
	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/jaegerapi"
	"github.com/clewtrace/clew/frontend/tempoapi"
	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/recent"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// perBlock is the number of pushes in each block of damaged, and blocksOfDamaged is the number of blocks.
const (
	perBlock        = 20
	blocksOfDamaged = 3
)

// damaged is a set of blocks and live spans, part of which is damaged.
type damaged struct {
	t   *testing.T
	lab *lab
	*harness.Traffic
	blocks []ulid.ULID
}

// flips is how many bits of an object are flipped, one after the other.
func flips(t *testing.T) int { return effort.Rounds(t, 10, 10, 200) }

// flip calls try for several damaged versions of a file. It flips bits in the first and last byte, near
// the start (the part of data.parquet that all lookups read), and at random positions.
func flip(t *testing.T, rng *rand.Rand, file string, try func(what string)) {
	t.Helper()
	sound, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for n := range flips(t) {
		at := []int{0, len(sound) - 1, 4 + rng.IntN(len(sound)/8), rng.IntN(len(sound))}[min(n, 3)]
		bad, bit := slices.Clone(sound), rng.IntN(8)
		bad[at] ^= 1 << bit
		if err := os.WriteFile(file, bad, 0o600); err != nil {
			t.Fatal(err)
		}
		try(fmt.Sprintf("%s of %d bytes, byte %d, bit %d", filepath.Base(file), len(sound), at, bit))
	}
	if err := os.WriteFile(file, sound, 0o600); err != nil {
		t.Fatal(err)
	}
}

// TestBitFlips flips bits in every object of a block and of the manifest. Results may lack only the
// contents of the damaged object, and must then say so and name it.
func TestBitFlips(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	seed := testseed.New(t)
	rng, dir := rand.New(rand.NewPCG(seed, 0)), t.TempDir()
	cfg := compactor.DefaultConfig()
	cfg.Interval = time.Hour
	d := &damaged{t: t, lab: openLab(t, dir, nil, cfg), Traffic: harness.NewTraffic()}
	for n := range blocksOfDamaged*perBlock + 5 {
		if n > 0 && n%perBlock == 0 {
			if err := d.lab.in.Flush(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		d.Acked = append(d.Acked, d.lab.send(t.Context(), d.Request(n)) == nil)
	}
	lists, err := manifest.Open(d.lab.store, manifest.Options{})
	if err != nil {
		t.Fatal(err)
	}
	var many manifest.Abort // so many blocks that the manifest does not fit in its root
	for range 5000 {
		many.Blocks = append(many.Blocks, manifest.Removed{ID: ulid.Make(), Job: ulid.Make()})
	}
	s, err := lists.Commit(t.Context(), tenant.Single, many)
	if err != nil || len(s.Blocks) != blocksOfDamaged {
		t.Fatalf("%d blocks, %v", len(s.Blocks), err)
	}
	for _, e := range s.Blocks {
		d.blocks = append(d.blocks, e.ID)
	}
	if flagged := d.ask("nothing", -1, ""); flagged {
		t.Error("a sound store, and answers say that they lack something")
	}

	store := path.Join(dir, "store")
	prefix := backend.BlockPrefix(tenant.Single, d.blocks[1])
	for _, object := range s.Blocks[1].Objects() {
		noticed, checked, n := 0, 0, 0
		flip(t, rng, path.Join(store, prefix, object), func(what string) {
			n++
			if d.ask(what, 1, "block "+d.blocks[1].String()) {
				noticed++
			}
			if err := d.check(prefix); err != nil && strings.Contains(err.Error(), object) {
				checked++
			} else {
				t.Errorf("%s: a check of the block says %v", what, err)
			}
		})
		t.Logf("%s: %d flips, %d noticed by queries, %d by a check", object, n, noticed, checked)
		if noticed == 0 && object != block.MetaObject {
			t.Errorf("%s: no query noticed anything", object)
		}
	}
	files, _ := filepath.Glob(path.Join(store, "*", "manifest", "*"))
	if len(files) < 2 {
		t.Errorf("the list of blocks consists of %v", files)
	}
	for _, file := range files {
		flip(t, rng, file, func(what string) {
			if !d.ask(what, all, "list of blocks") {
				t.Errorf("%s: no query noticed anything", what)
			}
		})
	}
}

// all stands for all blocks, for when the manifest is damaged. Live spans are in no block.
const all = blocksOfDamaged + 1

// check reads a whole block, as clew inspect block --verify does.
func (d *damaged) check(prefix string) error {
	raw, _, err := d.lab.store.Read(d.t.Context(), prefix+block.MetaObject, "")
	if err != nil {
		return err
	}
	m, err := block.ParseMeta(raw)
	if err != nil {
		return err
	}
	errs := block.Check(d.t.Context(), backend.BlockObjects(d.lab.store, m.Tenant, m.Block), m)
	return fmt.Errorf("%v", errs)
}

// distant is a store that queries treat as remote, so that they read different parts of its objects.
type distant struct{ backend.Store }

func (distant) Local() bool { return false }

// ask queries everything as a newly started process would, and reports whether any result was marked
// incomplete. Only spans of block bad may be missing.
func (d *damaged) ask(what string, bad int, name string) (flagged bool) {
	for _, store := range []backend.Store{d.lab.store, distant{d.lab.store}} {
		a := newAsker(d.t, d.lab, store)
		wrong := func(format string, args ...any) {
			d.t.Helper()
			d.t.Errorf("%s (local: %v): %s", what, store.Local(), fmt.Sprintf(format, args...))
		}
		mayLack := func(k, part int, said string) bool {
			in := (k + part) / perBlock
			return said != "" && (in == bad || bad == all && in < blocksOfDamaged)
		}
		judge := func(where string, k int, seen map[string]int, said string) {
			for number := range harness.SpansPerPush {
				n, part := seen[fmt.Sprintf("%x", harness.SpanID(number))], number/harness.SpansPerPart
				if n > 1 || n == 0 && d.Owed(k)[part] && !mayLack(k, part, said) {
					wrong("%s: trace %d: span %d is there %d times; the answer says %q", where, k, number, n, said)
				}
			}
		}
		noted := func(said, text string) {
			flagged = flagged || said != ""
			if said != "" && !strings.Contains(text, name) {
				wrong("the answer does not name %s: %.300s", name, text)
			}
		}
		for k := range d.Acked {
			code, said, body := a.get("/api/v2/traces/"+d.ID(k).String(), "application/protobuf")
			noted(said, string(body))
			seen := map[string]int{}
			if code == http.StatusOK {
				spans, err := harness.ParseV2(body)
				if err != nil {
					wrong("trace %d: %v", k, err)
				}
				for _, s := range spans {
					seen[fmt.Sprintf("%x", s.SpanId)]++
					if !isSpanOf(d.Traffic, k, s) {
						wrong("trace %d has a span that was never sent: %v", k, s)
					}
				}
			} else if code != http.StatusServiceUnavailable || said == "" {
				wrong("trace %d: status %d: %s", k, code, body)
			}
			judge("by ID", k, seen, said)
		}
		_, said, body := a.get("/api/traces?service=traffic&limit=1500", "")
		noted(said, string(body))
		var found struct {
			Data []struct {
				TraceID string
				Spans   []struct{ SpanID string }
			}
		}
		if err := json.Unmarshal(body, &found); err != nil {
			wrong("search: %v", err)
		}
		traces := map[string]map[string]int{}
		for _, tr := range found.Data {
			if traces[tr.TraceID] != nil {
				wrong("search: trace %s appears twice", tr.TraceID)
			}
			traces[tr.TraceID] = map[string]int{}
			for _, s := range tr.Spans {
				traces[tr.TraceID][s.SpanID]++
			}
		}
		for k := range d.Acked {
			judge("search", k, traces[d.ID(k).String()], said)
		}
		d.askTraceQL(a, judge, noted, wrong, bad)
		if failures := a.failures(); flagged && failures == 0 {
			wrong("no metric has counted it")
		}
	}
	return flagged
}

// isSpanOf reports whether a span belongs to trace k.
func isSpanOf(tr *harness.Traffic, k int, s *tracepb.Span) bool {
	for part := range harness.Parts {
		for _, sent := range harness.SpansIn(&tracepb.TracesData{ResourceSpans: tr.Request(k + part).ResourceSpans}) {
			if sent.Status == nil {
				sent.Status = new(tracepb.Status) // which Tempo's API always has
			}
			if proto.Equal(sent, s) {
				return true
			}
		}
	}
	return false
}

// asker serves the query APIs of a process with empty caches.
type asker struct {
	reg           *prometheus.Registry
	tempo, jaeger http.Handler
}

func newAsker(t *testing.T, l *lab, store backend.Store) *asker {
	t.Helper()
	a := &asker{reg: prometheus.NewRegistry()}
	lists, err := manifest.Open(store, manifest.Options{})
	if err != nil {
		t.Fatal(err)
	}
	q := querier.New(querier.DefaultConfig(), recent.Alone(l.in.Identity(), l.in), blocklist.New(store, lists, blocklist.Options{}), querier.Options{Registerer: a.reg})
	a.tempo, a.jaeger = tempoapi.New(frontend.DefaultConfig(), q, q, frontend.Options{}), jaegerapi.New(frontend.DefaultConfig(), q, frontend.Options{})
	return a
}

// get returns status, completeness and body of an answer.
func (a *asker) get(url, accept string) (int, string, []byte) {
	r := httptest.NewRequestWithContext(context.Background(), http.MethodGet, url, nil)
	r.Header.Set("Accept", accept)
	w := httptest.NewRecorder()
	if !strings.HasPrefix(url, "/api/traces") {
		a.tempo.ServeHTTP(w, r)
	} else {
		a.jaeger.ServeHTTP(w, r)
	}
	return w.Code, w.Header().Get(frontend.CompletenessHeader), w.Body.Bytes()
}

func (a *asker) failures() float64 { return sumOf(a.reg, "clew_querier_source_failures_total") }

// TestBitFlipsInLog flips bits in WAL segments. Replay finds the damage: each flip loses at most one push,
// and every result says so.
func TestBitFlipsInLog(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	seed := testseed.New(t)
	rng, dir := rand.New(rand.NewPCG(seed, 0)), t.TempDir()
	d := &damaged{t: t, lab: openLab(t, dir, nil, compactor.DefaultConfig()), Traffic: harness.NewTraffic()}
	for n := range 600 {
		d.Acked = append(d.Acked, d.lab.send(t.Context(), d.Request(n)) == nil)
	}
	d.lab.close()
	files, err := filepath.Glob(filepath.Join(dir, "ingester/log/*.log"))
	if err != nil || len(files) < 2 {
		t.Fatalf("segments: %v, %v", files, err)
	}
	lost, noticed := 0, 0
	for _, file := range files {
		flip(t, rng, file, func(what string) {
			again := t.TempDir() // a start changes the log
			if err := os.CopyFS(again, os.DirFS(dir)); err != nil {
				t.Fatal(err)
			}
			l := openLab(t, again, nil, compactor.DefaultConfig())
			defer l.close()
			a := newAsker(t, l, l.store)
			missing := 0
			for k := range d.Acked {
				_, said, body := a.get("/api/v2/traces/"+d.ID(k).String(), "application/protobuf")
				spans, err := harness.ParseV2(body)
				if said != "" && !strings.Contains(string(body), "log segment") {
					t.Errorf("%s: trace %d: the answer does not name the segment: %s", what, k, body)
				}
				v := harness.Judge(d.Owed(k), spans)
				if v.Duplicated > 0 || v.Lost > 0 && said == "" || err != nil && said == "" {
					t.Errorf("%s: trace %d: %v; the answer says %q", what, k, v, said)
				}
				missing += v.Lost
			}
			if missing > harness.SpansPerPush {
				t.Errorf("%s: %d spans are lost", what, missing)
			}
			lost += missing
			if l.metric("clew_ingester_log_damaged_ranges_total") > 0 {
				noticed++
			}
		})
	}
	t.Logf("%d segments: damage noticed %d times, %d spans lost", len(files), noticed, lost)
	if noticed == 0 || lost == 0 {
		t.Error("nothing was damaged")
	}
}
