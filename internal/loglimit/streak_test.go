package loglimit

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

type statusError struct {
	status int
	text   string
}

func (e statusError) Error() string   { return fmt.Sprint(e.status, " ", e.text) }
func (e statusError) StatusCode() int { return e.status }

func TestStreak(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		s := Streak{Log: slog.New(slog.NewTextHandler(&out, nil)), Failed: "broken", Recovered: "repaired"}
		want := func(times int, text string) {
			t.Helper()
			if n := strings.Count(out.String(), text); n != times {
				t.Errorf("%q is logged %d times, want %d:\n%s", text, n, times, &out)
			}
		}
		s.Note(nil)
		for i := range 5 {
			s.Note(fmt.Errorf("read tcp 127.0.0.1:%d at 12:0%d:00.5: reset", 40000+i, i))
			s.Note(nil, errors.New("timeout"))
		}
		want(1, "reset")
		want(1, "timeout")

		var flood []error
		for i := range streakLines + 5 {
			flood = append(flood, statusError{400, fmt.Sprint("bad label l", i)})
		}
		s.Note(flood...)
		s.Note(flood...)
		s.Note(statusError{401, "wrong password"})
		want(streakLines, "bad label")
		want(1, "too many distinct errors")
		want(1, "wrong password")
		time.Sleep(streakWindow)
		s.Note(flood...)
		want(streakLines+5, "bad label")

		s.Note(nil)
		s.Note()
		s.Note(errors.New("timeout"))
		want(1, "repaired")
		want(2, "timeout")
	})
}
