package retryafter

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the clock says 1 January 2000
		for _, c := range []struct {
			value, date string
			want        time.Duration
		}{
			{"3", "", 3 * time.Second},
			{" 007 ", "", 7 * time.Second},
			{"1.5", "", 1500 * time.Millisecond},
			{"86400", "", time.Minute},
			{strings.Repeat("9", 400), "", time.Minute},
			{"Sat, 01 Jan 2000 00:00:09 GMT", "", 9 * time.Second},
			{"Saturday, 01-Jan-00 00:00:09 GMT", "yesterday", 9 * time.Second},
			{"Sat Jan  1 00:00:09 2000", "", 9 * time.Second},
			{"Mon, 31 Jan 2000 00:00:04 GMT", "Mon, 31 Jan 2000 00:00:00 GMT", 4 * time.Second},
			{"Wed, 01 Dec 1999 00:00:04 GMT", "Wed, 01 Dec 1999 00:00:00 GMT", 4 * time.Second},
			{"Fri, 31 Dec 9999 23:59:59 GMT", "", time.Minute},
			{"Fri, 31 Dec 1999 23:59:59 GMT", "", 0},
			{"", "", 0}, {"0", "", 0}, {"-5", "", 0}, {"NaN", "", 0}, {"soon", "", 0},
		} {
			if got := Delay(http.Header{Header: {c.value}, "Date": {c.date}}, time.Minute); got != c.want {
				t.Errorf("%.40q at %q: %v, want %v", c.value, c.date, got, c.want)
			}
		}
	})
}

func asking(status int, seconds string) *http.Response {
	return &http.Response{StatusCode: status, Header: http.Header{Header: {seconds}}}
}

func TestHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h Holds
		h.Note("busy", asking(503, "10"), time.Minute)
		h.Note("busy", asking(429, "2"), time.Minute)
		h.Note("accepted", asking(202, "10"), time.Minute)

		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var held *HeldError
		if err := h.Wait(short, "busy"); !errors.As(err, &held) || held.Left != 10*time.Second {
			t.Errorf("with a deadline in the hold: %v", err)
		}
		for _, c := range []struct {
			key  string
			want time.Duration
		}{{"other", 0}, {"accepted", 0}, {"busy", 10 * time.Second}, {"busy", 0}} {
			began := time.Now()
			if err := h.Wait(t.Context(), c.key); err != nil || time.Since(began) != c.want {
				t.Errorf("%s: %v after %v, want %v", c.key, err, time.Since(began), c.want)
			}
		}
	})
}

func TestHoldsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h Holds
		for n := range 2 * maxHolds {
			h.Note(strconv.Itoa(n), asking(503, "10"), time.Minute)
		}
		full := len(h.until)
		time.Sleep(10 * time.Second)
		h.Note("later", asking(503, "10"), time.Minute)
		if full != maxHolds || len(h.until) != 1 {
			t.Errorf("%d holds, and %d after they have ended", full, len(h.until))
		}
	})
}
