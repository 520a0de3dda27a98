package notify

import (
	"testing"

	"github.com/clewtrace/clew/notify/receivers"
)

func TestMuteMustMatchAllSidecars(t *testing.T) {
	d := &receivers.Details{Labels: map[string]string{
		"service": "reviews", "service_sidecar": "reviews.canary,reviews.shop", "dependency_sidecar": "ratings.shop",
	}}
	for service, want := range map[string]bool{"reviews": true, "reviews.*": true, "ratings.shop": true, "reviews.canary": false, "*.canary*": false} {
		if got := (&Mute{Service: service}).Matches(d); got != want {
			t.Errorf("a mute of %s matches: %t", service, got)
		}
	}
}
