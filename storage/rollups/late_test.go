package rollups_test

import (
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/spans"
)

func TestLateWork(t *testing.T) {
	const (
		server   = ptrace.SpanKindServer
		internal = ptrace.SpanKindInternal
		program  = "shop"
		library  = "@opentelemetry/instrumentation-net"
	)
	sent := spans.New()
	for i, s := range []struct {
		name, service, scope string
		kind                 ptrace.SpanKind
		parent               uint64
		start                time.Duration
		code                 int
	}{
		1:  {"request", "a", library, server, 0, 0, 200},
		2:  {"step", "a", program, internal, 1, 1, 0},
		3:  {"after its step, within the request", "a", program, internal, 2, 9, 0},
		4:  {"late below a step", "a", program, internal, 2, 10, 0},
		5:  {"late", "a", program, internal, 1, 50, 0},
		6:  {"step of late work", "a", program, internal, 5, 51, 0},
		7:  {"a library's", "a", library, internal, 1, 50, 0},
		8:  {"of another service", "b", program, internal, 1, 50, 0},
		9:  {"abandoned request", "a", library, server, 0, 0, 499},
		10: {"its handler goes on", "a", program, internal, 9, 50, 0},
		11: {"without its request", "a", program, internal, 99, 50, 0},
	} {
		if i == 0 {
			continue
		}
		span := spans.Span{
			Trace: spans.TraceID(1), ID: spans.ID(uint64(i)), Parent: spans.ID(s.parent), Name: s.name, Kind: s.kind, Service: s.service,
			Scope: s.scope, Start: time.Unix(1_700_000_000, 0).Add(s.start * time.Millisecond), Duration: 2 * time.Millisecond,
		}
		if s.kind == server {
			span.Duration = 10 * time.Millisecond
			span.Attributes = spans.Attributes{"http.response.status_code": s.code}
		}
		sent.Add(span)
	}
	set := columns.New("live", columns.DefaultOptions())
	if _, err := set.Append(sent.OTLP(), uint64(time.Unix(1_700_000_001, 0).UnixNano())); err != nil {
		t.Fatal(err)
	}
	batches, err := set.Parts()[0].(storage.Scanner).Batches(derivedtest.Context(t))
	if err != nil {
		t.Fatal(err)
	}
	all := storage.NewBitmap(batches[0].Rows())
	all.SetRange(0, batches[0].Rows())
	table := rollups.NewTable(rollups.Finest)
	if err := rollups.CountOperations(derivedtest.Context(t), batches[0], all, nil, table); err != nil {
		t.Fatal(err)
	}
	var late []string
	for _, s := range table.Series() {
		if s.Facts.Has(derived.Late) {
			late = append(late, s.Name)
		}
	}
	if want := []string{"late", "late below a step"}; !slices.Equal(late, want) {
		t.Errorf("got %q, want %q", late, want)
	}
}
