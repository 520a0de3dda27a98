package receivers

import (
	"maps"
	"net/http"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/clewtrace/clew/internal/setting"
)

// Webhook is a program that understands the webhook of Alertmanager.
type Webhook struct {
	URL             setting.Secret            `yaml:"url"`
	URLFile         string                    `yaml:"url_file"`
	BearerToken     setting.Secret            `yaml:"bearer_token"`
	BearerTokenFile string                    `yaml:"bearer_token_file"`
	Headers         map[string]setting.Secret `yaml:"headers"`
}

func (w *Webhook) traits() traits { return traits{"webhook", 100 * time.Millisecond} }

func (w *Webhook) load(from string) error {
	if err := loadURL(&w.URL, w.URLFile, from); err != nil {
		return err
	}
	if err := loadSecret(&w.BearerToken, "bearer_token", w.BearerTokenFile, from); err != nil {
		return err
	}
	return checkHeader(w.header())
}

func (w *Webhook) header() http.Header {
	h := http.Header{}
	for name, value := range w.Headers {
		h.Add(name, strings.TrimSpace(string(value)))
	}
	if w.BearerToken != "" {
		h.Add("Authorization", "Bearer "+string(w.BearerToken))
	}
	return h
}

// request returns what Alertmanager sends if each alert is a group of its own. The texts are data for a program,
// so they are not made inert.
func (w *Webhook) request(receiver string, m *Message) (setting.Secret, http.Header, any) {
	status := "firing"
	if m.resolved() {
		status = "resolved"
	}
	annotations := map[string]string{} // never null
	maps.Copy(annotations, m.Annotations)
	alert := object{
		"status": status, "labels": m.Labels, "annotations": annotations, "startsAt": m.StartsAt.UTC(), "endsAt": m.EndsAt.UTC(),
		"generatorURL": m.Link, "fingerprint": m.Fingerprint,
	}
	return w.URL, w.header(), object{
		"version": "4", "receiver": receiver, "status": status, "alerts": []object{alert}, "truncatedAlerts": 0, "externalURL": m.UI,
		"groupKey": "{}:" + labelSet(m.Labels).String(), "groupLabels": m.Labels, "commonLabels": m.Labels, "commonAnnotations": annotations,
	}
}

// Fingerprint returns Alertmanager's hash of some labels.
func Fingerprint(labels map[string]string) string { return labelSet(labels).Fingerprint().String() }

func labelSet(labels map[string]string) model.LabelSet {
	set := make(model.LabelSet, len(labels))
	for name, value := range labels {
		set[model.LabelName(name)] = model.LabelValue(value)
	}
	return set
}
