package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

// sources returns the Go files of a commit and of the working tree, by their path from the repository's root.
// An empty commit has no files.
func sources(dir, commit string) (before, now map[string]string, err error) {
	root, err := git(dir, "", "rev-parse", "--show-toplevel")
	if err != nil {
		return nil, nil, fmt.Errorf("%w: install git, and run this in a clone of the repository", err)
	}
	root = strings.TrimSuffix(root, "\n")
	if commit != "" {
		if before, err = committedFiles(root, commit); err != nil {
			return nil, nil, fmt.Errorf("read commit %s, which tells old lines from new ones: %w: "+
				"fetch the whole history, in a shallow clone with git fetch --unshallow", commit, err)
		}
	}
	now, err = workingFiles(root)
	return before, now, err
}

func committedFiles(root, commit string) (map[string]string, error) {
	tree, err := git(root, "", "ls-tree", "-r", "-z", commit)
	if err != nil {
		return nil, err
	}
	var names []string
	var request strings.Builder
	for entry := range strings.SplitSeq(tree, "\x00") {
		object, name, _ := strings.Cut(entry, "\t")
		if _, id, ok := strings.Cut(object, " blob "); ok && isChecked(name) {
			names = append(names, name)
			request.WriteString(id + "\n")
		}
	}
	// One process reads all files. It prints each as a line with its size, the content and a newline.
	rest, err := git(root, request.String(), "cat-file", "--batch=%(objectsize)")
	if err != nil {
		return nil, err
	}
	files := map[string]string{}
	for _, name := range names {
		header, content, _ := strings.Cut(rest, "\n")
		size, err := strconv.Atoi(header)
		if err != nil {
			return nil, fmt.Errorf("git cat-file answers %q for %s", header, name)
		}
		files[name] = content[:size]
		rest = content[size+1:]
	}
	return files, nil
}

func workingFiles(root string) (map[string]string, error) {
	// --exclude-standard would also apply the user's own list of ignored files.
	list, err := git(root, "", "ls-files", "-z", "--cached", "--others", "--exclude-per-directory=.gitignore")
	if err != nil {
		return nil, err
	}
	files := map[string]string{}
	for name := range strings.SplitSeq(list, "\x00") {
		if !isChecked(name) {
			continue
		}
		content, err := os.ReadFile(filepath.Join(root, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue // the index still lists a deleted file
		}
		if err != nil {
			return nil, err
		}
		files[name] = string(content)
	}
	return files, nil
}

func isChecked(name string) bool {
	return strings.HasSuffix(name, ".go") && !strings.Contains("/"+name, "/testdata/")
}

// git runs a git command in dir, and returns its output.
func git(dir, input string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command("git", args...)
	cmd.Dir = dir
	cmd.Stdin = strings.NewReader(input)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil && stderr.Len() > 0 {
		err = errors.New(strings.TrimSpace(stderr.String()))
	}
	if err != nil {
		return "", fmt.Errorf("git %s: %w", args[0], err)
	}
	return string(out), nil
}
