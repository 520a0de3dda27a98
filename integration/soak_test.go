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
// moved, or because no code reads their variable any more. It also compares the script with docs/soak.md.
func TestSoakScript(t *testing.T) {
	t.Parallel()
	out, err := exec.CommandContext(t.Context(), "./soak.sh", "--print").Output()
	if err != nil || len(out) == 0 {
		t.Fatalf("soak.sh --print: %v", err)
	}
	page, err := os.ReadFile("../docs/soak.md")
	if err != nil {
		t.Fatal(err)
	}
	var (
		setting = regexp.MustCompile(`(CLEW_\w+)=([\w,]*)`)
		pattern = regexp.MustCompile(`-run "?([^" ]+)`)
		module  = regexp.MustCompile(`-C (\S+)`)
		pkg     = regexp.MustCompile(` (\./\S+)`)
		test    = regexp.MustCompile(`(?m)^func (Test\w+)\(`)
	)
	rows := map[string]string{}
	for _, m := range regexp.MustCompile("(?m)^\\| `([a-z0-9-]+)` \\|.*").FindAllStringSubmatch(string(page), -1) {
		rows[m[1]] = m[0]
	}
	for line := range strings.Lines(string(out)) {
		name, command, _ := strings.Cut(strings.TrimSpace(line), ": ")
		row, documented := rows[name]
		delete(rows, name)
		if got, want := setting.FindAllString(row, -1), setting.FindAllString(command, -1); !documented || !slices.Equal(got, want) {
			t.Errorf("%s: docs/soak.md needs a row with the settings %v, and has %v", name, want, got)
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
			if !strings.Contains(source, `"`+m[1]+`"`) {
				t.Errorf("%s: its packages do not read %s", name, m[1])
			}
		}
	}
	for name := range rows {
		t.Errorf("docs/soak.md describes the campaign %s, which soak.sh does not have", name)
	}
}

// goSource returns the text of all Go files in a directory.
func goSource(t *testing.T, dir string, recursive bool) string {
	t.Helper()
	var text strings.Builder
	err := filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && name != dir && !recursive {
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
