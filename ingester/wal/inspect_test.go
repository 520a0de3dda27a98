package wal

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"uuid"

	"github.com/clewtrace/clew/internal/vfs"
)

// lookAll returns what LookAt finds, by position.
func lookAll(t testing.TB, f vfs.FS) map[Position]string {
	t.Helper()
	got := map[Position]string{}
	if _, err := f.ReadDir("log"); err != nil {
		return got
	}
	look, err := Inspect(t.Context(), f, "log", func() { clear(got) }, func(r Record) error {
		got[r.Position] = string(r.Data)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range look.Report.Damaged {
		if d.Reason != "the segment is missing" {
			t.Errorf("damage where there can be none: %v", d)
		}
	}
	return got
}

// TestLookBesideWriter repeatedly inspects a WAL while it is written, cleaned and truncated. Each
// inspection must find every record that was acknowledged before it and is still needed.
func TestLookBesideWriter(t *testing.T) {
	mem := vfs.NewMemory()
	l := open(t, mem, Options{SegmentBytes: 2000})
	replay(t, l)
	var kept []Position
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := range 3000 {
			pos, err := appendWait(l, fmt.Sprint(i, strings.Repeat("x", i%50)))
			if err != nil {
				t.Error(err)
			}
			if i%100 == 0 {
				kept = append(kept, pos)
			} else {
				l.Drop(pos)
			}
		}
	}()
	looks := 0
	for running := true; running; looks++ {
		select {
		case <-done:
			running = false
		default:
		}
		lookAll(t, mem)
	}
	got := lookAll(t, mem)
	for _, pos := range kept {
		if got[pos] == "" {
			t.Errorf("position %d is not seen", pos)
		}
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if looks < 3 {
		t.Errorf("looked %d times only", looks)
	}
}

// TestLookChangesNothing inspects a WAL that has every problem that Open would repair.
func TestLookChangesNothing(t *testing.T) {
	mem, all := filled(t)
	names := segments(t, mem)
	last := names[len(names)-1]
	f, err := mem.Open(last)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.Write([]byte("half a record")); err != nil {
		t.Fatal(err)
	}
	if _, err := mem.Create("log/" + nextName); err != nil {
		t.Fatal(err)
	}
	mem.Corrupt(names[1], func(b []byte) { b[len(b)/2] ^= 1 })
	var before [][]byte
	for _, n := range names {
		before = append(before, readAll(t, mem, n))
	}
	records := 0
	look, err := Inspect(context.Background(), mem, "log", func() { records = 0 }, func(Record) error { records++; return nil })
	if err != nil {
		t.Fatal(err)
	}
	if d := look.Report.Damaged; len(d) != 1 || d[0].Segment != names[1] || records >= len(all) {
		t.Errorf("%d of %d records, damage %v", records, len(all), d)
	}
	if s := look.Segments; len(s) != len(names) || !s[1].Damaged || s[0].Damaged || s[0].Records != 4 || s[len(s)-1].Tail != int64(len("half a record")) {
		t.Errorf("segments %+v", s)
	}
	if look.Header.Incarnation != (uuid.UUID{1}) || look.Next == 0 || look.Synced == 0 {
		t.Errorf("got %+v", look)
	}
	for i, n := range names {
		if !bytes.Equal(readAll(t, mem, n), before[i]) {
			t.Errorf("%s was changed", n)
		}
	}
	if _, err := mem.Stat("log/" + nextName); err != nil {
		t.Error(err)
	}
	if _, err := Inspect(context.Background(), mem, "none", func() {}, nil); err == nil {
		t.Error("no error for a log that does not exist")
	}
}
