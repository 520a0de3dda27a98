package setting

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Locate resolves a file name that appears in the file from, or in a flag if from is empty. ~ is the home
// directory. A relative name is resolved against the directory of from, unless the file exists in the
// working directory. An empty name stays empty.
func Locate(name, from string) (string, error) {
	if name == "~" || strings.HasPrefix(name, "~/") {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", errors.New("cannot expand ~, because this process has no home directory: use the full path")
		}
		return filepath.Join(home, name[1:]), nil
	}
	if strings.HasPrefix(name, "~") {
		return "", fmt.Errorf("%.80q: ~ is supported only for the current user's home directory: use the full path", name)
	}
	if name == "" || from == "" || filepath.IsAbs(name) {
		return name, nil
	}
	if _, err := os.Stat(name); err == nil {
		return name, nil
	}
	return filepath.Join(filepath.Dir(from), name), nil
}

// LocateAll applies Locate to several names in place.
func LocateAll(from string, names ...*string) error {
	for _, name := range names {
		at, err := Locate(*name, from)
		if err != nil {
			return err
		}
		*name = at
	}
	return nil
}
