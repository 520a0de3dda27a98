package notify

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/notify/alertmanager"
	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestEveryRefusalIsLogged has an Alertmanager fail in one way after another, without a success in between.
func TestEveryRefusalIsLogged(t *testing.T) {
	var reasons []string
	for i := range 12 {
		reasons = append(reasons, fmt.Sprintf(`invalid label set: invalid name "a.long.label.name.number.%d."`, i))
	}
	list, _ := json.Marshal(strings.Join(reasons, "; "))
	type response struct {
		status int
		body   string
	}
	// There are two batches, and each request takes the next response.
	script := []response{
		{503, "starting"}, {503, "starting"}, {401, "wrong password"},
		{400, string(list)}, {400, `"start time must be before end time"`},
		{400, "invalid annotations"}, {429, "too many alerts"},
		{400, string(list)}, {400, "invalid annotations"},
	}
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if n := int(requests.Add(1)); n <= len(script) {
			http.Error(w, script[n-1].body, script[n-1].status)
		}
	}))
	defer server.Close()
	client, err := alertmanager.New(alertmanager.Config{Timeout: time.Minute})
	must(t, err)
	defer client.Close()

	var log strings.Builder
	var firing []Alert
	for i := range 300 {
		firing = append(firing, Alert{Labels: map[string]string{"n": fmt.Sprint(i)}, StartsAt: time.Now()})
	}
	n, err := New(Options{Alertmanagers: []string{server.URL}, Poster: client})
	must(t, err)
	feed := n.Feed("acme", Source{Name: "alerts", Resend: time.Minute, Posted: func(string, error) {}, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() { defer close(ended); feed.Run(ctx) }()
	testwait.Until(t, "the alerts were accepted and sent again", func() bool { feed.Offer(Offer{Alerts: firing}); return int(requests.Load()) > len(script)+2 })
	stop()
	<-ended
	want := []string{"starting", "wrong password", "start time", "invalid annotations", "too many alerts", "accepts alerts again"}
	for i := range reasons {
		want = append(want, fmt.Sprintf("number.%d.", i))
	}
	for _, text := range want {
		if n := strings.Count(log.String(), text); n != 1 {
			t.Errorf("%q is logged %d times, want once:\n%s", text, n, &log)
		}
	}
}

func TestAlertmanagerGetsAnAlertForEachAffectedService(t *testing.T) {
	a := Alert{Labels: map[string]string{"node": "n1", "service": "cart", "namespace": "orders"}, Affected: []receivers.Affected{
		{Labels: map[string]string{"service": "cart", "namespace": "orders"}},
		{Labels: map[string]string{"service": "pay", "namespace": "money"}},
		{Labels: map[string]string{"service": "web", "namespace": ""}},
		{Labels: map[string]string{"service": "ads", "namespace": ""}},
	}}
	standIn := Alert{ID: "earlier", Labels: map[string]string{"service": "ads"}}
	a.StandIns = []string{standIn.ID}
	var got []string
	for _, sent := range forAlertmanager([]Alert{a, standIn}, time.Now()) {
		got = append(got, fmt.Sprint(sent.Labels))
	}
	const want = "map[namespace:orders node:n1 service:cart] map[namespace:money node:n1 service:pay] map[node:n1 service:web] map[service:ads]"
	if strings.Join(got, " ") != want {
		t.Errorf("got %q, want %s", got, want)
	}
}
