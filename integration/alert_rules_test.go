package integration

import (
	"os/exec"
	"testing"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// TestAlertRules runs the unit tests of the rules.
func TestAlertRules(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	for _, args := range [][]string{{"check", "rules", harness.RuleFile}, {"test", "rules", "../deploy/alerts/clew_test.yaml"}} {
		if out, err := exec.Command(harness.Tool(t, "promtool"), args...).CombinedOutput(); err != nil {
			t.Errorf("promtool %v: %v\n%s", args, err, out)
		}
	}
}
