package effort

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// SuitesEnv is the environment variable that names suites, separated by spaces or commas.
const SuitesEnv = "CLEW_SUITES"

// Suite is a group of tests with a third-party program. Their inputs seldom change, so the tier Full leaves them
// out. CONTRIBUTING.md says which change needs which suite, and integration/NAME.sh installs what a suite needs.
type Suite string

const (
	Kubernetes Suite = "kubernetes" // a real control plane
	Packages   Suite = "packages"   // the .deb and .rpm packages, and the container image
	Stores     Suite = "stores"     // S3 servers of other vendors
	Clouds     Suite = "clouds"     // emulators of Azure Blob Storage and Google Cloud Storage
	DuckDB     Suite = "duckdb"
)

// RequireSuite leaves the test to a suite: the test ends here, unless CLEW_SUITES names the suite or the tier
// is Soak.
func RequireSuite(t testing.TB, suite Suite) {
	t.Helper()
	named := strings.Fields(strings.ReplaceAll(os.Getenv(SuitesEnv), ",", " "))
	if current(t) < Soak && !slices.Contains(named, string(suite)) {
		t.Skip(leftLine(SuitesEnv, string(suite)))
	}
}
