package integration

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestSoakScript finds campaigns that would pass without testing anything, because a test was renamed or
// moved, or because no code reads their variable any more. It also finds tests of the soak tier that no
// campaign runs.
func TestSoakScript(t *testing.T) {
	t.Parallel()
	out, err := exec.CommandContext(t.Context(), "./soak.sh", "--print").Output()
	if err != nil || len(out) == 0 {
		t.Fatalf("soak.sh --print: %v", err)
	}
	var (
		setting = regexp.MustCompile(`(CLEW_\w+)=([\w,]*)`)
		pattern = regexp.MustCompile(`-run "?([^" ]+)`)
		module  = regexp.MustCompile(`-C (\S+)`)
		pkg     = regexp.MustCompile(` (\./\S+)`)
		test    = regexp.MustCompile(`(?m)^func (Test\w+)\(`)
	)
	inCampaign := map[string]bool{}
	for line := range strings.Lines(string(out)) {
		name, command, _ := strings.Cut(strings.TrimSpace(line), ": ")
		if name == "race" { // it runs the quick tier
			continue
		}
		root, alternatives := "..", []string{""}
		if m := module.FindStringSubmatch(command); m != nil {
			root = filepath.Join(root, m[1])
		}
		if m := pattern.FindStringSubmatch(command); m != nil {
			alternatives = strings.Split(m[1], "|")
		}
		selected := regexp.MustCompile(strings.Join(alternatives, "|"))
		var source string
		var tests []string
		for _, m := range pkg.FindAllStringSubmatch(command, -1) {
			dir, recursive := strings.CutSuffix(m[1], "/...")
			text := goSource(t, filepath.Join(root, dir), recursive)
			source += text
			before := len(tests)
			for _, m := range test.FindAllStringSubmatch(text, -1) {
				if selected.MatchString(m[1]) {
					tests = append(tests, m[1])
					inCampaign[m[1]] = true
				}
			}
			if len(tests) == before {
				t.Errorf("%s: no test of %s matches %q", name, m[1], selected)
			}
		}
		for _, a := range alternatives {
			if a != "" && !slices.ContainsFunc(tests, regexp.MustCompile(a).MatchString) {
				t.Errorf("%s: no test matches %q", name, a)
			}
		}
		for _, m := range setting.FindAllStringSubmatch(command, -1) {
			if source != "" && !strings.Contains(source, `"`+m[1]+`"`) {
				t.Errorf("%s: its packages do not read %s", name, m[1])
			}
		}
	}
	onlyInSoak := regexp.MustCompile(`(?m)^func (Test\w+)\(.*\n(?:\t.*\n){0,3}?\teffort\.Require\(t, effort\.Soak\)`)
	found := onlyInSoak.FindAllStringSubmatch(goSource(t, "..", true), -1)
	if len(found) == 0 {
		t.Error("no test is left to the soak tier")
	}
	for _, m := range found {
		if !inCampaign[m[1]] {
			t.Errorf("no campaign runs %s", m[1])
		}
	}
}

// TestRaceList finds packages and tests in race.txt and race-slow.txt that were renamed or moved.
func TestRaceList(t *testing.T) {
	t.Parallel()
	var lists string
	for _, name := range []string{"race.txt", "race-slow.txt"} {
		list, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		lists += string(list)
	}
	for line := range strings.Lines(lists) {
		if !strings.HasPrefix(line, "./") {
			continue
		}
		words := strings.Fields(line)
		source := goSource(t, filepath.Join("..", words[0]), false)
		if !strings.Contains(source, "\nfunc Test") {
			t.Errorf("%s has no tests", words[0])
		}
		for _, name := range words[1:] {
			if !strings.Contains(source, "\nfunc Test"+name+"(") {
				t.Errorf("%s has no Test%s", words[0], name)
			}
		}
	}
}

// goSource returns the text of all Go files in a directory.
func goSource(t *testing.T, dir string, recursive bool) string {
	t.Helper()
	var text strings.Builder
	err := filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && name != dir && (!recursive || slices.Contains([]string{".git", "build", "node_modules", "testdata"}, d.Name())) {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(name, ".go") {
			return err
		}
		b, err := os.ReadFile(name)
		text.Write(b)
		return err
	})
	if err != nil {
		t.Error(err)
	}
	return text.String()
}
