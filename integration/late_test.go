package integration

import (
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
)

func TestLate(t *testing.T) {
	if harness.Late(time.Second, time.Second) {
		t.Error("what takes as long as it may is late")
	}
	if !harness.Late(time.Hour, time.Second) {
		t.Error("an hour is not late for a second")
	}
}
