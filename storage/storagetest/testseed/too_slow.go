package testseed

import (
	"fmt"
	"testing"
)

// TooSlowLine is the log line by which cmd/internal/rerun knows that it may retry a failed test.
const TooSlowLine = "this test only missed a deadline: it may be retried"

// TooSlow reports a failure that an overloaded machine can cause, such as a missed deadline. The test
// continues, and fails when it ends. If nothing else failed by then, every target but make test may retry
// it. Call it with the top-level test: a subtest cannot know whether its siblings found a wrong answer.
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
