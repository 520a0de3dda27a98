package host

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

// ClockTick is the unit of CPU times in /proc/PID/stat on Linux.
const ClockTick = 10 * time.Millisecond

// CPU returns the user and system time that a process has used.
func CPU(pid int) (time.Duration, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}
	return parseStat(string(b))
}

// parseStat reads utime and stime, fields 14 and 15. The second field is the
// command in parentheses and may hold blanks.
func parseStat(stat string) (time.Duration, error) {
	after := strings.LastIndexByte(stat, ')')
	if after < 0 {
		return 0, errors.New("stat: no command")
	}
	fields := strings.Fields(stat[after+1:])
	if len(fields) < 13 {
		return 0, errors.New("stat: too short")
	}
	var ticks uint64
	for _, f := range fields[11:13] {
		n, err := strconv.ParseUint(f, 10, 64)
		if err != nil {
			return 0, fmt.Errorf("stat: %w", err)
		}
		ticks += n
	}
	return time.Duration(ticks) * ClockTick, nil
}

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
