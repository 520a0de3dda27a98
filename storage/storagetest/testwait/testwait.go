// Package testwait lets tests wait for a condition instead of sleeping. A test continues as soon as the
// condition holds, and on a busy machine it takes longer instead of failing.
package testwait

import (
	"fmt"
	"testing"
	"time"
)

// limit is a timeout for tests that would otherwise wait forever.
const limit = 3 * time.Minute

// Until polls ok until it returns true. After three minutes it fails the test. what describes the
// condition, such as "the ring has three members".
func Until(t testing.TB, what string, ok func() bool) {
	t.Helper()
	NoError(t, what, func() error {
		if ok() {
			return nil
		}
		return errNot
	})
}

var errNot = fmt.Errorf("not so after %s", limit)

// NoError is like Until, but for a check whose error says what is still missing.
func NoError(t testing.TB, what string, check func() error) {
	t.Helper()
	pause := time.Millisecond
	for began := time.Now(); ; time.Sleep(pause) {
		err := check()
		if err == nil {
			return
		}
		if time.Since(began) >= limit {
			t.Fatalf("waiting until %s: %v", what, err)
		}
		pause = min(2*pause, 100*time.Millisecond)
	}
}
