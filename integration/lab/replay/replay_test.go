package replay

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestOutagePages follows an outage from its spans to the pager, and to its resolution.
func TestOutagePages(t *testing.T) {
	// The all-clear waits for the rarest endpoint that has failed, which can take 20 minutes.
	traffic := NewTraffic(testseed.New(t), 45*time.Minute)
	traffic.Logs = true
	// A page needs two minutes with failures. The outage fills most of its first, so that this one counts.
	from := traffic.Origin.Add(12*time.Minute + 20*time.Second)
	report := traffic.Run(t, loadgen.Fault{Kind: loadgen.Down, Service: "catalog", From: from, Until: from.Add(2 * time.Minute)})
	t.Log(report)
	result := report.Faults[0]
	if result.Verdict != Right || result.Delay <= 0 || result.Delay > 150 {
		t.Fatalf("the verdict is %s after %.0f s, want right within two rounds", result.Verdict, result.Delay)
	}
	if len(report.LostPages) > 0 || len(report.Warnings) > 0 || report.Records == 0 {
		t.Errorf("lost pages %v, warnings %q, %d log records", report.LostPages, report.Warnings, report.Records)
	}
	in := result.Incident()
	if in.Blame() != "catalog" || in.Peak() != findings.Critical || in.Until == 0 {
		t.Errorf("want a critical incident of catalog that is resolved, got %+v", in)
	}
	var messages []Message
	for _, a := range result.Alerts {
		messages = append(messages, a.Messages...)
	}
	toPager := func(m Message) bool { return m.Receiver == Pager }
	if !slices.ContainsFunc(messages, func(m Message) bool { return toPager(m) && m.Status == "resolved" && m.Outcome == "" }) {
		t.Error("the pager did not hear of the recovery")
	}

	fault := result.Fault
	fault.Page = Must
	fault.Severity = findings.Critical
	fault.Due = fault.End.Add(aftermath)
	withoutPage := &Report{}
	withoutPage.judge([]Fault{fault}, slices.DeleteFunc(messages, toPager), []*Incident{in})
	want := []LostPage{{Fault: fault.Name, Incident: in.ID, Severity: findings.Critical, Receiver: Pager}}
	if !reflect.DeepEqual(withoutPage.LostPages, want) || !strings.Contains(withoutPage.String(), "LOST: "+fault.Name) {
		t.Errorf("without the messages to the pager, want %v:\n%v", want, withoutPage)
	}
}

// TestSpansCountFromTheirArrival holds back the spans of an outage.
func TestSpansCountFromTheirArrival(t *testing.T) {
	traffic := NewTraffic(testseed.New(t), 17*time.Minute)
	from := traffic.Origin.Add(11 * time.Minute)
	r, err := traffic.Record(loadgen.Fault{Kind: loadgen.Down, Service: "catalog", From: from})
	if err != nil {
		t.Fatal(err)
	}
	arrival := from.Add(4 * time.Minute)
	for i, push := range r.Pushes {
		if push.Received.After(from) && push.Received.Before(arrival) {
			r.Pushes[i].Received = arrival
		}
	}
	report := Run(t, r, Options{})
	if result := report.Faults[0]; result.Verdict != Right || result.Delay < arrival.Sub(from).Seconds() {
		t.Errorf("want the right blame, but not before the spans have arrived:\n%v", report)
	}
}

func TestFaultsInRow(t *testing.T) {
	traffic := NewTraffic(testseed.New(t), 8*time.Minute)
	faults := traffic.RandomFaults(2, time.Minute, 2*time.Minute, 90*time.Second)
	if pause := faults[1].From.Sub(faults[0].Until); pause != 90*time.Second {
		t.Errorf("the pause is %v", pause)
	}
	release := loadgen.Fault{Kind: loadgen.Deploy, Service: "cart", Version: "9.0.0", From: faults[0].From}
	database := loadgen.Fault{Kind: loadgen.Slow, Service: "catalog", Dependency: "pg-catalog", Factor: 9, From: faults[1].From}
	r, err := traffic.Record(append(faults, release, database)...)
	if err != nil {
		t.Fatal(err)
	}
	if got := r.Faults[1]; !got.Start.Equal(faults[1].From) || !got.End.Equal(faults[1].Until) {
		t.Errorf("the second fault is %+v", got)
	}
	if r.Faults[2].isHarmful() || !r.Faults[3].isAt("pg-catalog.data.svc", "production") {
		t.Errorf("want a harmless release and a fault of the database, got %+v", r.Faults[2:])
	}
}
