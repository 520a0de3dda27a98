package logintest

import (
	"testing"

	"github.com/clewtrace/clew/integration/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
