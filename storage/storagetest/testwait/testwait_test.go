package testwait

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// record keeps what a test fails with.
type record struct {
	testing.TB
	said string
}

func (r *record) Failed() bool { return false }

func (r *record) Fatalf(format string, args ...any) {
	r.said = fmt.Sprintf(format, args...)
	panic(r)
}

func TestUntil(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		Until(t, "a minute has passed", func() bool { return time.Since(began) >= time.Minute })
		if took := time.Since(began); took > time.Minute+time.Second {
			t.Errorf("a minute took %s", took)
		}
		r := &record{TB: t}
		func() {
			defer func() { _ = recover() }()
			Until(r, "pigs fly", func() bool { return false })
		}()
		if !strings.Contains(r.said, "until pigs fly") || time.Since(began) < limit {
			t.Errorf("a state that never comes: %q after %s", r.said, time.Since(began))
		}
	})
}
