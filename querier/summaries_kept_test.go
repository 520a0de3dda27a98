package querier_test

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/querier/exec"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/storagetest/spans"
)

// TestKeptSummaries pins the stored formats, and how some errors are classified. Summaries are never computed again,
// so if it fails, give the kind a new version, or raise errorkind.Grouping. A missing file is written.
func TestKeptSummaries(t *testing.T) {
	f, batch := newFleet(t, rand.New(rand.NewPCG(1, 0))), spans.New()
	s := spans.Span{Trace: spans.TraceID(1), ID: spans.ID(1), Service: "cart", Version: "1.2", Name: "GET /cart/42", Kind: ptrace.SpanKindServer, Start: minutesBegin,
		Duration: time.Second, TraceState: "ot=th:c", Resource: spans.Attributes{"deployment.environment.name": "production"}, Attributes: spans.Attributes{"http.response.status_code": 503}}
	batch.Add(s)
	s.Parent, s.ID, s.Name, s.Kind, s.Status, s.Message = s.ID, spans.ID(2), "SELECT", ptrace.SpanKindClient, ptrace.StatusCodeError, "no row 17"
	s.Attributes = spans.Attributes{"db.system.name": "postgresql", "db.query.text": "SELECT 17", "server.address": "db", "server.port": 5432}
	batch.Add(s)
	s.ID, s.Name, s.Attributes = spans.ID(3), "GET", spans.Attributes{"url.full": "https://bank.example/pay/17"}
	event := batch.Add(s).Events().AppendEmpty().Attributes()
	event.PutStr("exception.type", "shop.PayError")
	event.PutStr("exception.message", "order 17 is unpaid")
	event.PutStr("exception.stacktrace", "shop.PayError: order 17 is unpaid\n\tat shop.Cart.pay(Cart.java:1)\nCaused by: java.io.IOException: reset\n\tat shop.Bank.call(Bank.java:2)")
	f.blocks.writeGroups(t, f.rng, setOf(t, batch.OTLP()), 0, 0)
	f.summarizeBy(nil)
	byKind := map[corrections.Kind][]byte{}
	for name, stored := range f.blocks.notes {
		byKind[name.Kind] = stored
	}
	for _, kind := range []corrections.Kind{exec.ErrorsSummary.Kind, exec.CallsSummary.Kind} {
		got, err := corrections.Decompress(byKind[kind], func(int64) error { return nil })
		if err != nil {
			t.Fatal(err)
		}
		file := filepath.Join("testdata", string(kind))
		want, err := os.ReadFile(file)
		if os.IsNotExist(err) {
			t.Errorf("%s was missing; writing it: %v", file, os.WriteFile(file, got, 0o644))
		} else if !bytes.Equal(got, want) {
			t.Errorf("%s: got\n%q\nwant\n%q", file, got, want)
		}
	}
}
