package integration

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/clewtrace/clew/integration/harness"
)

// TestOnlyInTests checks that the packages which make test compiles in fast mode are not part of Clew, so
// that Clew is tested as it is released.
func TestOnlyInTests(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../Makefile")
	if err != nil {
		t.Fatal(err)
	}
	lists := regexp.MustCompile(`(?m)^(ONLY_IN_\w+) = (.+)$`).FindAllStringSubmatch(strings.ReplaceAll(string(text), "\\\n", ""), -1)
	if lists == nil {
		t.Fatal("the Makefile has no ONLY_IN_TESTS")
	}
	packages, err := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f", "{{.ImportPath}}/", harness.Module+"cmd/clew").Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, list := range lists {
		for prefix := range strings.FieldsSeq(list[2]) {
			if strings.Contains(string(packages), "\n"+prefix+"/") {
				t.Errorf("clew imports packages of %s: take it out of %s in the Makefile", prefix, list[1])
			}
		}
	}
}

// TestEveryModuleIsTested finds a module whose tests no target of make and no soak campaign runs.
func TestEveryModuleIsTested(t *testing.T) {
	t.Parallel()
	var commands string
	for _, name := range []string{"../Makefile", "soak.sh"} {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		commands += string(text)
	}
	modules, err := filepath.Glob("*/go.mod")
	if err != nil || len(modules) == 0 {
		t.Fatalf("no modules were found: %v", err)
	}
	for _, module := range modules {
		dir := filepath.Dir(module)
		hasTests := strings.Contains(goSource(t, dir, true), "\nfunc Test")
		if hasTests && !strings.Contains(commands, "-C integration/"+dir+" ") {
			t.Errorf("nothing runs the tests of integration/%s: add them to the Makefile or to soak.sh", dir)
		}
	}
}
