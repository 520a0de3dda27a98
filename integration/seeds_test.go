package integration

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestSeeds finds tests whose random input is unseeded or uses a private seed. A failure of such a test
// could not be reproduced.
func TestSeeds(t *testing.T) {
	unseeded := regexp.MustCompile(`\brand\.(N|Int|Int32|Int64|Uint32|Uint64|IntN|Int32N|Int64N|UintN|Uint32N|Uint64N|Float32|Float64|NormFloat64|ExpFloat64|Perm|Shuffle)\(|rand\.New[A-Z]\w*\([^)]*time\.Now`)
	allowed := map[string]string{
		"integration/system/netns_linux_test.go": "addresses that other runs do not have",
		"integration/simulation/collect_test.go": "the runtime's own sequence, which it moves on",
	}
	seeded := 0
	err := filepath.WalkDir("..", func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && slices.Contains([]string{".git", "build", "node_modules"}, d.Name()) {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(name, "_test.go") {
			return err
		}
		b, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		if strings.Contains(string(b), "testseed.New(") {
			seeded++
		}
		name = filepath.ToSlash(strings.TrimPrefix(name, ".."+string(filepath.Separator)))
		for n, line := range strings.Split(string(b), "\n") {
			if unseeded.MatchString(line) && allowed[name] == "" {
				t.Errorf("%s:%d: take a seed from storage/storagetest/testseed: %s", name, n+1, strings.TrimSpace(line))
			}
		}
		return nil
	})
	if err != nil || seeded < 50 {
		t.Errorf("%d files have tests with seeds: %v", seeded, err)
	}
}
