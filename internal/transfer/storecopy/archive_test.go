package storecopy_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/transfer/storecopy"
	"github.com/clewtrace/clew/storage/archive"
	at "github.com/clewtrace/clew/storage/archive/archivetest"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/trace"
)

func TestArchivesAreCopiedAndMerged(t *testing.T) {
	archiveOf := func(f *at.Fixture) *archive.Store { return archive.New(f.Store, archive.DefaultConfig(), f.Manifest) }
	// Trace n is archived at second n.
	store := func(name string, span int, traces ...int) *at.Fixture {
		f := at.New(t)
		at.Must(backend.Claim(t.Context(), f.Store, backend.NewIdentity("one")))
		f.Commit()
		for _, n := range traces {
			at.Must(archiveOf(f).Add(t.Context(), at.Tenant, at.ID(n), archive.Note{Reason: name, At: int64(n) * 1000}, func(context.Context) (*trace.Trace, error) {
				return trace.Assemble(at.OTLP(at.Span{Trace: n, N: span, Start: time.Unix(1, 0)}))
			}))
		}
		return f
	}
	check := func(f *at.Fixture, want ...string) {
		t.Helper()
		var got []string
		for _, e := range at.Must(archiveOf(f).List(t.Context(), at.Tenant)) {
			data, _, err := archiveOf(f).Read(t.Context(), at.Tenant, at.Must(trace.ParseID(e.TraceID)))
			must(t, err)
			got = append(got, fmt.Sprint(e.At/1000, " ", e.Reason, " ", len(at.Must(trace.Assemble(data)).Spans)))
		}
		if !slices.Equal(got, want) {
			t.Errorf("the archive has %q, want %q", got, want)
		}
	}
	src, empty := store("source", 1, 2, 3, 4), at.New(t)
	must(t, run(t, src.Store, empty.Store, storecopy.Options{}))
	check(empty, "4 source 1", "3 source 1", "2 source 1")

	dst := store("destination", 2, 1, 4, 5)
	dst.Tombstone(manifest.AddTombstone{Traces: []trace.ID{at.ID(2)}})
	for range 2 {
		must(t, run(t, src.Store, dst.Store, storecopy.Options{Merge: true}))
		check(dst, "5 destination 1", "4 destination 2", "3 source 1", "1 destination 1")
	}

	deleted := store("deleted", 1)
	deleted.Tombstone(manifest.AddTombstone{StoredBefore: int64(3500 * time.Millisecond)})
	must(t, run(t, deleted.Store, dst.Store, storecopy.Options{Merge: true}))
	check(dst, "5 destination 1", "4 destination 2", "3 source 1", "1 destination 1")
}
