package replay

import (
	"slices"
	"testing"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// TestRecordedFaultsPageOnce replays an hour of a real system. The README of the recording says what ran.
func TestRecordedFaultsPageOnce(t *testing.T) {
	effort.Require(t, effort.Full)
	recording, err := Read("testdata/bikes")
	if err != nil {
		t.Fatal(err)
	}
	report := Run(t, recording, Options{})
	t.Log(report)
	if score := report.Totals.Score; score.Must != 6 || score.Never != 8 {
		t.Fatalf("%d faults and %d harmless events were judged, want 6 and 8", score.Must, score.Never)
	}
	if len(report.Needless) > 0 {
		t.Errorf("%d alerts are needless", len(report.Needless))
	}
	changes := map[string]findings.Cause{
		"slim-image": {Attribute: "resource.container.image.tag", Value: "2.3.0-slim"},
		"bad-flag":   {Attribute: "feature_flag.peak-pricing", Value: "on"},
	}
	for _, f := range report.Faults {
		checkPages(t, f)
		if want, isChange := changes[f.Name]; isChange && !namesCause(f.Incident(), want) {
			t.Errorf("%s: %s = %s is not named as a cause", f.Name, want.Attribute, want.Value)
		}
	}
}

func checkPages(t *testing.T, f *Result) {
	t.Helper()
	want := oneIf(f.Page == Must)
	switch {
	case f.Paging.Pages != want:
		t.Errorf("%s: %d pages, want %d", f.Name, f.Paging.Pages, want)
	case want == 0:
	case !f.Paging.InTime:
		t.Errorf("%s: the page came only after %.0f s", f.Name, f.Paging.Delay)
	case !f.pages[0].Right:
		t.Errorf("%s: the page blames %s, want %v", f.Name, f.pages[0].first().Blame, f.Blame)
	case !f.isSevere():
		t.Errorf("%s: the page is %s, want at least %s", f.Name, f.Paging.Severity, f.Severity)
	}
}

func namesCause(in *Incident, want findings.Cause) bool {
	return in != nil && slices.ContainsFunc(in.Finding.Causes, func(c findings.Cause) bool {
		return c.Attribute == want.Attribute && c.Value == want.Value
	})
}
