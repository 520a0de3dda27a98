package main

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/clewtrace/clew/cmd/internal/commands/inspect"
)

// inspected runs an inspect command and reads its JSON form.
func inspected[T any](t *testing.T, args ...string) (out T, err error) {
	t.Helper()
	text, err := clew(t, append(append([]string{"inspect"}, args...), "--output", "json")...)
	if e := json.Unmarshal([]byte(text), &out); e != nil {
		t.Fatalf("clew inspect %v: %v, %v\n%s", args, err, e, text)
	}
	return out, err
}

// TestInspectManifest inspects a manifest while a process has the store open, pins it with and without a
// running process, deletes it and rebuilds it.
func TestInspectManifest(t *testing.T) {
	c := testConfig(t)
	c.Multitenancy, c.SelfTracing.Enabled = true, false
	args := []string{"manifest", "--data-dir", c.DataDir}
	acme := append(args, "--tenant", "acme")
	runFor(t, c, func(addr map[string]string) {
		ops := "http://" + addr["ports.tempo"]
		for _, tenant := range []string{"acme", "umbrella"} {
			pushSpans(t, addr["ports.otlp_http"], tenant, 10)
		}
		if code, body := send(t, "POST", ops+"/flush", ""); code != 200 {
			t.Fatalf("flush: %d %s", code, body)
		}
		if got, err := inspected[inspect.ManifestsReport](t, append(args, "--verify")...); err != nil || len(got) != 2 || len(got[0].Blocks) != 1 || got[0].Spans != 10 || got[0].RootBytes == 0 {
			t.Errorf("%v, %+v", err, got)
		}
		if code, body := send(t, "PUT", ops+"/pins/copy", ""); code != 200 || !strings.Contains(body, "acme: version ") || !strings.Contains(body, "1 pin\n") {
			t.Errorf("pin: %d %s", code, body)
		}
		if got, err := inspected[inspect.ManifestsReport](t, acme...); err != nil || len(got) != 1 || len(got[0].Pins) != 1 || got[0].Pins[0].Name != "copy" {
			t.Errorf("%v, %+v", err, got)
		}
		if _, err := clew(t, append([]string{"inspect"}, append(args, "--unpin", "copy")...)...); err == nil || !strings.Contains(err.Error(), "/pins/NAME") {
			t.Errorf("changed beside the process that has the store open: %v", err)
		}
	})
	change := func(args ...string) (string, error) { return clew(t, append([]string{"inspect"}, args...)...) }
	if out, err := change(append(args, "--unpin", "copy", "--pin", "other")...); err != nil || !strings.Contains(out, "umbrella: version ") {
		t.Errorf("%v\n%s", err, out)
	}
	if out, err := change(acme...); err != nil || !strings.Contains(out, "\nPin       other, since version ") || !strings.Contains(out, "\nNo damage.\n") {
		t.Errorf("%v\n%s", err, out)
	}
	if _, err := change(append(acme, "--rebuild")...); err == nil || !strings.Contains(err.Error(), "--replace") {
		t.Errorf("a manifest that is there was replaced: %v", err)
	}
	if _, err := change(append(args, "--tenant", "typo", "--rebuild", "--replace")...); err == nil || !strings.Contains(err.Error(), "nothing in the store") {
		t.Errorf("an unknown tenant: %v", err)
	}
	if _, err := os.Stat(filepath.Join(c.DataDir, "store", "typo")); err == nil {
		t.Error("a rebuild has created a tenant")
	}
	blocks, err := filepath.Glob(filepath.Join(c.DataDir, "store", "acme", "blocks", "*", "meta.json"))
	if err != nil || len(blocks) != 1 {
		t.Fatal(blocks, err)
	}
	flip(t, filepath.Join(c.DataDir, "store", "acme", "manifest", "root"))
	if got, err := inspected[inspect.ManifestsReport](t, args...); !errors.Is(err, inspect.ErrDamage) || len(got) != 2 || len(got[0].Damage) != 1 || len(got[1].Damage) != 0 {
		t.Errorf("a damaged root: %v, %+v", err, got)
	}
	if out, err := change(append(acme, "--rebuild", "--replace")...); err != nil || !strings.Contains(out, "1 block\n") {
		t.Errorf("%v\n%s", err, out)
	}
	if err := os.Remove(blocks[0]); err != nil {
		t.Fatal(err)
	}
	if got, err := inspected[inspect.ManifestsReport](t, acme...); err != nil || len(got[0].Blocks) != 1 {
		t.Errorf("%v, %+v", err, got)
	}
	if got, err := inspected[inspect.ManifestsReport](t, append(acme, "--verify")...); !errors.Is(err, inspect.ErrDamage) || len(got[0].Damage) != 1 {
		t.Errorf("a block without its meta.json: %v, %+v", err, got)
	}
	for _, wrong := range [][]string{{"--rebuild"}, {"--replace"}, {"--tenant", "a", "--rebuild", "--pin", "x"}, {"--tenant", "a/b"}} {
		if out, err := change(append(args, wrong...)...); err == nil {
			t.Errorf("%v: no error\n%s", wrong, out)
		}
	}
}
