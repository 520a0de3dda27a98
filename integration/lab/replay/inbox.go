package replay

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/notify/receivers"
)

// The receivers of a replay.
const (
	Chat  = "chat"  // has a route for everything
	Pager = "pager" // has a route for critical alerts
)

// receiversFile has webhooks that only the inbox serves.
const receiversFile = `
receivers:
  - {name: chat, webhook: {url: "https://chat.invalid/"}}
  - {name: pager, webhook: {url: "https://pager.invalid/"}}
routes:
  - {receivers: [chat]}
  - {receivers: [pager], severities: [critical]}
`

func writeReceiversFile(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "receivers.yaml")
	if err := os.WriteFile(path, []byte(receiversFile), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Message is what one receiver got.
type Message struct {
	At       time.Time `json:"at"`
	Receiver string    `json:"receiver"`
	// Status is firing or resolved. Outcome is set if a resolution is no recovery.
	Status  string `json:"status"`
	Outcome string `json:"outcome,omitempty"`
	Title   string `json:"title"`
	// Since is when the problem began, as the message has it.
	Since time.Time `json:"since"`

	// These come from the labels, so all messages of an alert have the same. Blame is the dependency, or else the service.
	Fingerprint string            `json:"fingerprint"`
	Incident    string            `json:"incident"`
	Severity    findings.Severity `json:"severity"`
	Blame       string            `json:"blame"`
	Environment string            `json:"environment,omitempty"`
}

func (m *Message) fires() bool { return m.Status == "firing" }

// inbox is the transport to the webhooks. It accepts every message. It is safe for concurrent use.
type inbox struct {
	mu       sync.Mutex
	messages []Message
}

func (in *inbox) RoundTrip(r *http.Request) (*http.Response, error) {
	defer r.Body.Close()
	var body struct {
		Receiver string
		Alerts   []struct {
			Status, Fingerprint string
			Labels, Annotations map[string]string
			StartsAt            time.Time
		}
	}
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
		return nil, fmt.Errorf("decode the request to a webhook: %w", err)
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, a := range body.Alerts {
		in.messages = append(in.messages, Message{
			At: time.Now().UTC(), Receiver: body.Receiver, Status: a.Status, Since: a.StartsAt,
			Outcome: a.Annotations[receivers.OutcomeAnnotation], Title: a.Annotations["summary"],
			Fingerprint: a.Fingerprint, Incident: a.Labels["incident"], Severity: findings.Severity(a.Labels["severity"]),
			Blame: cmp.Or(a.Labels["dependency"], a.Labels["service"]), Environment: a.Labels["environment"],
		})
	}
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: http.NoBody}, nil
}

// received returns the messages by time. Those of one instant are ordered by receiver, since they are sent concurrently.
func (in *inbox) received() []Message {
	in.mu.Lock()
	defer in.mu.Unlock()
	return slices.SortedStableFunc(slices.Values(in.messages), func(a, b Message) int {
		return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Receiver, b.Receiver))
	})
}
