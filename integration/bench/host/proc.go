package host

import (
	"bufio"
	"fmt"
	"os"
	"strconv"
	"strings"
)

// Peak returns the peak resident memory of a process in bytes.
func Peak(pid int) (int64, error) {
	kb, err := ProcField(fmt.Sprintf("/proc/%d/status", pid), "VmHWM:")
	return kb * 1024, err
}

// Written returns the bytes that a process caused to be written to disks.
func Written(pid int) (int64, error) {
	return ProcField(fmt.Sprintf("/proc/%d/io", pid), "write_bytes:")
}

// ProcField returns the number that follows name at the start of a line.
func ProcField(file, name string) (int64, error) {
	f, err := os.Open(file)
	if err != nil {
		return 0, err
	}
	defer func() { _ = f.Close() }()
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		rest, ok := strings.CutPrefix(lines.Text(), name)
		if !ok {
			continue
		}
		fields := strings.Fields(rest)
		if len(fields) == 0 {
			break
		}
		return strconv.ParseInt(fields[0], 10, 64)
	}
	if err := lines.Err(); err != nil {
		return 0, err
	}
	return 0, fmt.Errorf("%s: no %s", file, name)
}
