package integration

import (
	"errors"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestArchiveKills kills the process at each step of archiving and releasing a trace.
func TestArchiveKills(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	bin, err := harness.ClewToCrash()
	if err != nil {
		t.Fatal(err)
	}
	dir, tr := t.TempDir(), harness.NewTraffic()
	id := tr.ID(0).String()
	launch := func(env ...string) *harness.Process {
		p, err := harness.Launch(t, bin, env, dir, "--set", "self_tracing.enabled=false")
		if err != nil {
			t.Fatal(err)
		}
		p.MustSend(t, tr.Request(0))
		return p
	}
	change := func(p *harness.Process, method string) error {
		req, err := http.NewRequestWithContext(t.Context(), method, "http://"+p.Jaeger+"/api/clew/archive/"+id, nil)
		if err != nil {
			t.Fatal(err)
		}
		resp, err := http.DefaultClient.Do(req)
		if err == nil {
			resp.Body.Close()
		}
		return err
	}
	check := func(p *harness.Process, after string, want bool) {
		code, list := harness.Get(t, "http://"+p.Jaeger+"/api/clew/archive")
		if code != http.StatusOK || strings.Contains(string(list), id) != want {
			t.Fatalf("after %s: %d %s", after, code, list)
		}
		testwait.Until(t, "the trace is complete", func() bool {
			spans, said, err := p.Ask(t.Context(), tr.ID(0))
			return err == nil && said == "" && harness.Judge([harness.Parts]bool{true}, spans) == harness.Verdict{}
		})
	}
	previous, archived := "the start", false
	for _, step := range archiveSteps {
		p := launch("CLEW_KILL_AT=" + step.name + ":1")
		check(p, previous, archived)
		if change(p, step.method) == nil {
			t.Fatalf("the process has survived %s", step.name)
		}
		<-p.Done()
		previous, archived = step.name, step.archived
	}
	p := launch()
	check(p, previous, archived)
	if err := errors.Join(change(p, http.MethodPut), change(p, http.MethodDelete)); err != nil {
		t.Fatal(err)
	}
	if left, _ := filepath.Glob(filepath.Join(dir, "store", "*", "archive", "*")); len(left) != 1 {
		t.Errorf("the next release must delete what the crashes left, and keep only the index: %q", left)
	}
}

// archiveStep is a failpoint, the request that reaches it, and whether the trace is archived after a kill there.
type archiveStep struct {
	name, method string
	archived     bool
}

var archiveSteps = []archiveStep{{"archive-commit", http.MethodPut, false}, {"archive-committed", http.MethodPut, true}, {"archive-sweep", http.MethodDelete, false}}
