// Package integration tests Clew as its users run it: as a process, through its ports. The slow
// tests are left to the full tier. The tests of clusters are in integration/system.
package integration

import (
	"testing"

	"github.com/clewtrace/clew/integration/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
