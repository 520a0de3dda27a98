package testseed

import (
	"fmt"
	"testing"
)

// Log lines by which cmd/internal/rerun decides whether a failed test may be retried.
const (
	OracleLine  = "this test is an oracle: a failure is never retried"
	TooSlowLine = "this test only missed a deadline: it may be retried"
)

// Oracle declares that the test compares answers with a reference, such as a brute-force evaluation or a
// model, so that CI never retries it: a wrong answer is a bug even if the next run is right. A test that
// calls New, or has "Oracle" in its name, counts as an oracle without this call.
func Oracle(t testing.TB) {
	t.Helper()
	t.Log(OracleLine)
}

// TooSlow reports a failure that an overloaded machine can cause, such as a missed deadline. The test
// continues, and fails when it ends. If nothing else failed by then, CI may retry it even though it is an
// oracle. Call it with the top-level test: a subtest cannot know whether its siblings found a wrong answer.
func TooSlow(t testing.TB, format string, args ...any) {
	t.Helper()
	message := fmt.Sprintf(format, args...)
	t.Log(message)
	t.Cleanup(func() {
		if !t.Failed() {
			t.Log(TooSlowLine)
		}
		t.Error(message)
	})
}
