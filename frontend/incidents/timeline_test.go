package incidents

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/notify"
	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// eventWords leaves out all receivers but the webhook.
func eventWords(events []Event) (lines []string) {
	for _, e := range events {
		if e.Receiver == "" || e.Receiver == "webhook" {
			lines = append(lines, strings.TrimSpace(fmt.Sprint(e.Kind, " ", e.Severity, e.By)))
		}
	}
	return lines
}

func (p *pagedShop) mute(service string) notify.Mute {
	m, err := p.o.Notifier.Mute(p.shop.t.Context(), tenant.Single, "ann", []byte(`{"for": "2h", "service": "`+service+`"}`))
	if err != nil {
		p.shop.t.Fatal(err)
	}
	return m.(notify.Mute)
}

// sendWorsening has 4 in 10 requests of s1 fail from minute 25, and 9 from minute 37 to 43.
func (p *pagedShop) sendWorsening() {
	batch := testspans.New()
	for n := range 60 * 30 {
		at := float64(n) / 30
		fails := at >= 25 && n%10 < 4 || at >= 37 && n%10 < 9
		batch.Join(testspans.Span{Trace: testspans.TraceID(uint64(1 + n)), ID: testspans.ID(1), Service: "s1", Name: "GET /",
			Kind: ptrace.SpanKindServer, Start: minute(at), Status: testspans.ErrorIf(fails && at < 43)})
	}
	p.add(batch)
}

func TestTimelineHasTheMuteTheRiseAndBothMessages(t *testing.T) {
	inPagedShop(t, func(t *testing.T, p *pagedShop) {
		p.sendWorsening()
		p.until(35, "firing s1")
		p.mute("other")
		mute := p.mute("s1")
		if got := eventWords(p.history(Query{ID: p.only().ID})[0].Events); got[len(got)-1] != "muted ann" {
			t.Errorf("right after the mute, the events are %q", got)
		}
		p.until(41)
		p.restart()
		unmuted := time.Now()
		if _, err := p.o.Notifier.Unmute(t.Context(), tenant.Single, mute.ID, "ann"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(20 * time.Second)
		p.until(42, "firing s1", "resolved s1 worsened")
		p.until(58, "resolved s1")

		events := p.history(Query{})[0].Events
		got := slices.DeleteFunc(eventWords(events), func(e string) bool { return e == "rose major" })
		want := []string{"raised major", "sent major", "muted ann", "rose critical", "raised critical", "sent critical", "unmuted"}
		if !slices.Equal(got, want) {
			t.Fatalf("the events are %q, want %q", got, want)
		}
		for _, e := range events {
			if e.Kind == Sent && e.Severity == "critical" && e.At < unmuted.UnixMilli() || e.Kind == Muted && e.At != mute.At {
				t.Errorf("%+v has the wrong time", e)
			}
		}
		r := p.only()
		r.Namespaces = map[string][]string{"s1": {"shop"}}
		r.restrict(redact.Parse("shop"))
		if got := strings.Join(eventWords(r.Events), ", "); !strings.HasSuffix(got, "raised major, rose critical, raised critical") {
			t.Errorf("a namespace-restricted user gets %q", got)
		}
	})
}

func TestTimelineHasAMuteThatSelectsTheIncidentAgain(t *testing.T) {
	inPagedShop(t, func(t *testing.T, p *pagedShop) {
		p.sendWorsening()
		p.until(35, "firing s1")
		p.mute("s1")
		r := p.only()
		r.Events = nil
		for _, service := range []string{"s1", "other", "s1", "s1", "other"} {
			r.Finding.Service = service
			r.noteMutes(p.o.Notifier.Deliveries(t.Context(), tenant.Single))
			time.Sleep(time.Second)
		}
		if got := strings.Join(eventWords(r.Events), ", "); got != "muted ann, unmuted, muted ann, unmuted" {
			t.Errorf("the events are %q", got)
		}
	})
}

func TestIncidentThatRisesAndEndsDuringAMuteIsResolvedOnce(t *testing.T) {
	inPagedShop(t, func(t *testing.T, p *pagedShop) {
		p.sendWorsening()
		p.until(35, "firing s1")
		p.mute("s1")
		p.until(58, "resolved s1")
		p.wantLast("webhook", `"severity":"major"`)
		p.wantLast("slack", "Resolved: ")
		if !slices.Contains(eventWords(p.only().Events), "raised critical") {
			t.Errorf("the events are %q", eventWords(p.only().Events))
		}
	})
}
