package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// executeFlag returns the flag with which go test starts each test binary through execute, and a function that
// cleans up afterwards. One go command has one -run for all packages, so this is how each gets its own.
func executeFlag(selected selection) (flag string, cleanUp func(), err error) {
	self, err := os.Executable()
	if err != nil {
		return "", nil, err
	}
	root, err := os.Getwd()
	if err != nil {
		return "", nil, err
	}
	patterns := map[string]string{} // by directory
	for path, tests := range selected {
		dir, err := filepath.EvalSymlinks(filepath.Join(root, path))
		if err != nil {
			return "", nil, fmt.Errorf("selecting the tests of %s: %w", path, err)
		}
		patterns[dir] = pattern(tests)
	}
	file, err := os.CreateTemp("", "clew-selection")
	if err != nil {
		return "", nil, err
	}
	cleanUp = func() { _ = os.Remove(file.Name()) }
	err = errors.Join(json.NewEncoder(file).Encode(patterns), file.Close())
	if err != nil {
		cleanUp()
		return "", nil, err
	}
	return fmt.Sprintf("-exec='%s' -execute '%s' --", self, file.Name()), cleanUp, nil
}

// execute runs a test binary for go test -exec, with the pattern that the file has for the current directory.
// It prints the CPU time of the binary and of the processes that the binary has waited for.
func execute(file string, command []string) error {
	run, err := patternHere(file)
	if err != nil {
		return err
	}
	if run != "" {
		command = append(command, "-test.run="+run)
	}
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdin = os.Stdin
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	err = cmd.Run()
	if state := cmd.ProcessState; state != nil {
		fmt.Printf("%s%.2f\n", cpuPrefix, (state.UserTime() + state.SystemTime()).Seconds())
	}
	if exit := new(exec.ExitError); errors.As(err, &exit) && exit.Exited() {
		return errFailed
	}
	return err
}

func patternHere(file string) (string, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	var patterns map[string]string
	if err := json.Unmarshal(text, &patterns); err != nil {
		return "", err
	}
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	dir, err = filepath.EvalSymlinks(dir)
	return patterns[dir], err
}
