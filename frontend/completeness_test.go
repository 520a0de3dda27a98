package frontend

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage"
)

func TestLargeTraceIsNoUnreadSource(t *testing.T) {
	large := storage.FailedSource{Name: "trace 1", Reason: "it is large", Kind: storage.FailureLargeTrace}
	c, h := &storage.Completeness{SourcesPlanned: 3, Failed: []storage.FailedSource{large}}, http.Header{}
	SetCompleteness(h, c)
	if IncompleteMessage(c) != "incomplete answer: trace 1: it is large" || !strings.HasSuffix(h.Get(CompletenessHeader), `; limit="trace 1: it is large"`) {
		t.Errorf("alone: %q, %v", IncompleteMessage(c), h)
	}
	c.Failed = append(c.Failed, storage.FailedSource{Name: "block 2", Reason: "gone", Kind: storage.FailureOther})
	SetCompleteness(h, c)
	if !strings.Contains(IncompleteMessage(c), "block 2") || strings.Contains(h.Get(CompletenessHeader), "limit") {
		t.Errorf("with a failure that another try may avoid: %q, %v", IncompleteMessage(c), h)
	}
}

func TestTimeoutOffersAShorterRange(t *testing.T) {
	c, h := &storage.Completeness{SourcesPlanned: 3}, http.Header{}
	for _, days := range []time.Duration{5, 3} {
		f := storage.Failure(fmt.Sprint("block ", days), storage.ErrNoTime)
		f.Offer = days * 24 * time.Hour
		c.Failed = append(c.Failed, f)
	}
	SetCompleteness(h, c)
	if message := IncompleteMessage(c); !strings.HasSuffix(message, "; try the last 3 days of the range") || h.Get(OfferHeader) != "3d" {
		t.Errorf("%q, %v", message, h)
	}
}

func TestTimeoutIsNoUnreadableSource(t *testing.T) {
	for _, planned := range []int{0, 3} {
		c := &storage.Completeness{SourcesPlanned: planned, Failed: []storage.FailedSource{storage.Failure("block 1", storage.ErrAbandoned), storage.Failure("block 2", storage.ErrAskAgain)}}
		message := IncompleteMessage(c)
		if !strings.HasPrefix(message, "incomplete answer: the query ran out of time before it had read ") || strings.Contains(message, "could not") {
			t.Error(message)
		}
	}
}

func TestHungSourceIsUnreadable(t *testing.T) {
	c := &storage.Completeness{SourcesPlanned: 3, Failed: []storage.FailedSource{storage.Failure("block 1", storage.ErrNoTime), storage.Failure("block 2", storage.ErrHung)}}
	message := IncompleteMessage(c)
	for _, want := range []string{"1 of 3 sources could not be read: block 2 (", "ran out of time before it had read 1 of 3 sources: block 1 ("} {
		if !strings.Contains(message, want) {
			t.Errorf("want %q in %q", want, message)
		}
	}
}
