package main

import (
	"testing"

	"github.com/clewtrace/clew/integration/bench/harness"
)

func TestStamps(t *testing.T) {
	l := &lab{Rig: &harness.Rig{Ctx: t.Context()}}
	a, err := l.newStamps()
	if err != nil {
		t.Fatal(err)
	}
	if b, err := l.newStamps(); a != b || err != nil {
		t.Errorf("the same code makes %v, then %v: %v", a, b, err)
	}
	if a.cut == a.merged {
		t.Error("what merges write does not count")
	}
}
