package terminal

import (
	"io"
	"math"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// Unlimited is the width of a pipe or a file, whose lines are never cut.
const Unlimited = math.MaxInt32

// Screen describes where a command prints.
type Screen struct {
	Columns int
	Colours bool
}

// Of returns the screen behind a writer. It obeys the variables COLUMNS, NO_COLOR and TERM.
func Of(w io.Writer) Screen {
	s := Screen{Columns: Unlimited}
	file, isFile := w.(*os.File)
	if isFile {
		size, err := unix.IoctlGetWinsize(int(file.Fd()), unix.TIOCGWINSZ)
		s.Colours = err == nil && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
		if err == nil && size.Col > 0 {
			s.Columns = int(size.Col)
		}
	}
	columns, err := strconv.Atoi(os.Getenv("COLUMNS"))
	if err == nil && columns > 0 {
		s.Columns = columns
	}
	return s
}

// Style is the parameter of the sequence that selects a colour.
type Style string

// The terminal's theme decides what the colours look like.
const (
	Plain   Style = ""
	Bold    Style = "1"
	Faint   Style = "2"
	Red     Style = "31"
	Green   Style = "32"
	Yellow  Style = "33"
	Blue    Style = "34"
	Magenta Style = "35"
	Cyan    Style = "36"
)

// Paint returns a safe text in a style, if the screen has colours.
func (s Screen) Paint(style Style, text string) string {
	if !s.Colours || style == Plain || text == "" {
		return text
	}
	return "\x1b[" + string(style) + "m" + text + "\x1b[0m"
}
