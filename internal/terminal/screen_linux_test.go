package terminal

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

func TestTerminal(t *testing.T) {
	pty, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer pty.Close()
	err = unix.IoctlSetWinsize(int(pty.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Col: 72, Row: 24})
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("COLUMNS", "")
	for _, c := range []struct{ noColour, term, want string }{{"", "xterm", "\x1b[31mx\x1b[0m"}, {"1", "xterm", "x"}, {"", "dumb", "x"}} {
		t.Setenv("NO_COLOR", c.noColour)
		t.Setenv("TERM", c.term)
		s := Of(pty)
		if s.Columns != 72 || s.Paint(Red, "x") != c.want {
			t.Errorf("%+v: %+v", c, s)
		}
	}
}
