package incidents

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage/tenant"
)

// The cards show what Findings returns. The list, the incident's page and the terminal show what List returns.
func TestEveryReaderGetsTheSameLines(t *testing.T) {
	inPagedShop(t, func(t *testing.T, p *pagedShop) {
		p.send(visits{to: 50, faults: []fault{down("s1", 30, 45)}})
		p.until(31)
		if p.page()[0].Alerted {
			t.Error("it has alerted after a minute")
		}
		for len(p.news()) == 0 && p.next < 35 {
			p.roundAt(p.next)
			p.next++
		}
		listed := p.history(Query{})[0].Finding
		three := listed.Lines
		if !strings.Contains(three.Impact, " failed") || !strings.Contains(three.Cause, "s1") {
			t.Errorf("the lines are %q", three)
		}
		card := p.page()[0]
		if *card.Lines != *three || card.Title != listed.Title || !card.Alerted {
			t.Errorf("the card has %q, and the list %q. It has alerted: %v", card.Lines, three, card.Alerted)
		}
		for _, receiver := range []string{"slack", "pagerduty"} {
			p.wantLast(receiver, listed.Title, string(listed.Severity), asMessage(t, three))
		}
		p.wantLast("webhook", `"impact":"`+three.Impact, `"evidence":"`+three.Evidence, `"description":`+asMessage(t, three))
		if p.only().Finding.Lines != nil {
			t.Error("the lines are stored")
		}
	})
}

func TestIncidentThatReturnsHasOneStartAndOneImpact(t *testing.T) {
	inPagedShop(t, func(t *testing.T, p *pagedShop) {
		p.send(visits{to: 50, faults: []fault{down("s1", 30, 36), down("s1", 40, 50)}})
		for ; p.next <= 45; p.next++ {
			p.roundAt(p.next)
		}
		listed := p.history(Query{})
		request := findings.Request{Start: time.Now().Add(-time.Hour), End: time.Now(), Causes: true}
		a, err := p.FindingsOf(t.Context(), p.o.Querier, tenant.Single, request, nil)
		if err != nil || len(a.Findings) != 1 || len(listed) != 1 || listed[0].Returned == 0 {
			t.Fatalf("%v: the cards are %+v, and the list has %+v", err, a, listed)
		}
		i, card := listed[0], a.Findings[0]
		if card.Since != i.Since || i.Finding.Since != i.Since || p.only().AlertSince != i.Since {
			t.Errorf("it begins at %d, its card at %d, its text at %d and its alert at %d", i.Since, card.Since, i.Finding.Since, p.only().AlertSince)
		}
		if *card.Lines != *i.Finding.Lines || card.Harm.Lost != i.Finding.Harm.Lost {
			t.Errorf("the card has %q, and the list %q", card.Lines, i.Finding.Lines)
		}
	})
}

// asMessage returns the JSON of a text that has some lines and nothing else.
func asMessage(t *testing.T, three *findings.Lines) string {
	text, err := json.Marshal(fmt.Sprintf("Impact: %s\nCause: %s\nEvidence: %s", three.Impact, three.Cause, three.Evidence))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

var (
	slackLink = regexp.MustCompile(`<[^|>]*\|([^>]*)>`)
	figures   = regexp.MustCompile(`\b[0-9a-f]{16}\b|\d+`)
)

// The manual's message is what Slack shows, apart from the figures and the names of the shop.
func TestDocumentedMessage(t *testing.T) {
	page, err := os.ReadFile("../../docs/notifications.md")
	if err != nil {
		t.Fatal(err)
	}
	_, documented, _ := strings.Cut(string(page), "```text\n")
	documented, _, _ = strings.Cut(documented, "\n```")
	inPagedShop(t, func(t *testing.T, p *pagedShop) {
		full := fault{place: "db1", from: 30, to: 45, failing: 0.7, message: "too many connections"}
		p.send(visits{to: 50, environment: "production", faults: []fault{full}})
		for ; len(p.news()) == 0; p.next++ {
			if p.next > full.to {
				t.Fatal("nothing was sent")
			}
			p.roundAt(p.next)
		}
		names := strings.NewReplacer("route {id}", "POST /cart", "s1", "cart", "db1", "pg")
		sent := names.Replace(shownInSlack(t, p.bodies["slack"][0]))
		if figures.ReplaceAllString(sent, "0") != figures.ReplaceAllString(documented, "0") {
			t.Errorf("docs/notifications.md must show:\n%s", sent)
		}
	})
}

// shownInSlack returns the texts of a message's blocks, with each link replaced by its label.
func shownInSlack(t *testing.T, body string) string {
	type text struct{ Text string }
	var message struct {
		Blocks []struct {
			Text     text
			Elements []text
		}
	}
	if err := json.Unmarshal([]byte(body), &message); err != nil {
		t.Fatal(err)
	}
	var shown []string
	for _, block := range message.Blocks {
		line := block.Text.Text
		for _, element := range block.Elements {
			line += element.Text
		}
		shown = append(shown, slackLink.ReplaceAllString(line, "$1"))
	}
	return strings.Join(shown, "\n")
}
