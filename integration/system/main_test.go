// Package system tests clusters of Clew processes, the Helm chart, the image, the packages and upgrades
// between releases. These are the slow tests, which make test-system runs.
package system

import (
	"testing"

	"github.com/clewtrace/clew/integration/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
