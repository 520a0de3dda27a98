// Package system tests clusters of Clew processes, the Helm chart, the image, the packages and upgrades
// between releases. All but one are left to make test-system, make test-released and make test-suites.
package system

import (
	"testing"

	"github.com/clewtrace/clew/integration/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
