package main

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
)

// affected returns the packages of the module in root that have changed since the branch left a commit, and the
// packages that import them directly, also in their tests. Uncommitted and new files count.
func affected(root, since string) ([]string, error) {
	changed, err := outputLines(root, "git", "diff", "--name-only", "--no-renames", "--merge-base", since, "--")
	if err != nil {
		return nil, fmt.Errorf("%w: name the branch or commit to compare with, as in make check BASE=origin/main", err)
	}
	added, err := outputLines(root, "git", "ls-files", "--others", "--exclude-standard")
	if err != nil {
		return nil, err
	}
	const format = `{{.ImportPath}} {{join .Imports " "}} {{join .TestImports " "}} {{join .XTestImports " "}}`
	list, err := outputLines(root, "go", "list", "-e", "-f", format, "./...")
	if err != nil {
		return nil, err
	}
	imports := map[string][]string{}
	for _, line := range list {
		paths := strings.Fields(strings.ReplaceAll(line, module, "."))
		imports[paths[0]] = paths[1:]
	}

	var packages []string
	for _, file := range slices.Concat(changed, added) {
		if file == "go.mod" {
			return slices.Sorted(maps.Keys(imports)), nil
		}
		packages = append(packages, affectedBy(file, imports)...)
	}
	slices.Sort(packages)
	return slices.Compact(packages), nil
}

// affectedBy returns the nearest package above a file. Unless only its tests read the file, it adds the importers.
func affectedBy(file string, imports map[string][]string) []string {
	if strings.HasSuffix(file, ".md") {
		return []string{"./docs"} // its tests read every page
	}
	var packages []string
	imported := "./" + path.Dir(file) // the package may be gone, and still have importers
	for dir := path.Dir(file); dir != "."; dir = path.Dir(dir) {
		if _, ok := imports["./"+dir]; !ok {
			continue
		}
		packages = append(packages, "./"+dir)
		if !strings.HasSuffix(file, ".go") { // the package may embed it
			imported = "./" + dir
		}
		break
	}
	if strings.HasSuffix(file, "_test.go") || strings.Contains(file, "/testdata/") {
		return packages
	}
	for importer, paths := range imports {
		if slices.Contains(paths, imported) {
			packages = append(packages, importer)
		}
	}
	return packages
}

func outputLines(dir, program string, args ...string) ([]string, error) {
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", program, args[0], err)
	}
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == '\n' }), nil
}
