package findings

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

var servicesOfMachine = []string{"gateway", "orders", "stock", "prices", "search", "accounts", "mailer"}

// requestToMachine returns one of several requests, which have few services in common. hostOf names the host of each.
func requestToMachine(i int, hostOf func(service string) map[string]any) *step {
	at := func(service string, children ...*step) *step {
		s := server(service, 20, children...)
		s.resource = hostOf(service)
		return s
	}
	switch i % 5 {
	case 0:
		return at("gateway", client(1, at("orders", query(5), publish("mails", consumer("mailer", 0)))))
	case 1:
		return at("gateway", client(1, at("stock", query(5))))
	case 2:
		return at("prices")
	case 3:
		return at("search", peer("index", 10))
	}
	return at("accounts", query(5))
}

func withoutHost(string) map[string]any { return nil }

// frozen lets no work end between two times.
func frozen(from time.Time, length time.Duration) func(string, time.Time, time.Time) time.Time {
	return func(_ string, start, end time.Time) time.Time {
		if start.Before(from.Add(length)) && end.After(from) {
			return from.Add(length + end.Sub(start))
		}
		return end
	}
}

// starved makes the work of some services 30 times slower between two times.
func starved(from time.Time, length time.Duration, services ...string) func(string, time.Time, time.Time) time.Time {
	return func(service string, start, end time.Time) time.Time {
		if start.After(from) && start.Before(from.Add(length)) && slices.Contains(services, service) {
			return start.Add(30 * end.Sub(start))
		}
		return end
	}
}

func TestStallOfMachineIsOneIncident(t *testing.T) {
	hosts := map[string]func(string) map[string]any{
		"no host":    withoutHost,
		"one host":   func(string) map[string]any { return map[string]any{"host.name": "box"} },
		"one node":   func(string) map[string]any { return map[string]any{"k8s.node.name": "box"} },
		"containers": func(service string) map[string]any { return map[string]any{"host.name": "container-of-" + service} },
	}
	stalls := map[string]func(string, time.Time, time.Time) time.Time{
		"frozen":                 frozen(now.Add(-280*time.Second), 12*time.Second),
		"frozen in two minutes":  frozen(now.Add(-250*time.Second), 20*time.Second),
		"frozen in the last one": frozen(now.Add(-25*time.Second), 12*time.Second),
		"starved":                starved(now.Add(-260*time.Second), 35*time.Second, servicesOfMachine...),
	}
	for stall, finish := range stalls {
		for host, hostOf := range hosts {
			if host != "no host" && stall != "frozen" {
				continue
			}
			t.Run(stall+", "+host, func(t *testing.T) {
				w := seededWorld(t)
				w.finish = finish
				found := w.run(15, 300, func(_, i int) *step { return requestToMachine(i, hostOf) }).find(true)
				if len(found) != 1 {
					t.Fatal(outline(found))
				}
				f := found[0]
				if f.Severity != Minor || f.Origin != "" || !strings.Contains(f.Summary, "seems to have stalled") {
					t.Errorf("%s, in %q: %s", f.Severity, f.Origin, f.Summary)
				}
				for _, service := range []string{"gateway", "prices", "search", "accounts"} {
					if f.Service != service && !slices.Contains(f.Suffering, service) {
						t.Errorf("%s is not among %s and %v", service, f.Service, f.Suffering)
					}
				}
			})
		}
	}
}

func TestSlowdownsApartAreNoStall(t *testing.T) {
	services := []string{"prices", "search", "accounts"}
	for _, c := range []struct{ apart, length time.Duration }{{20 * time.Second, 15 * time.Second}, {0, 5 * time.Minute}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			w := seededWorld(t)
			w.finish = func(service string, start, end time.Time) time.Time {
				from := now.Add(-5*time.Minute + time.Duration(slices.Index(services, service))*c.apart)
				return starved(from, c.length, services...)(service, start, end)
			}
			found := w.run(15, 400, func(_, i int) *step { return requestToMachine(i, withoutHost) }).find(true)
			for _, service := range services {
				if !slices.ContainsFunc(found, func(f *Finding) bool { return f.Service == service && f.Origin != "" }) {
					t.Errorf("%s has no finding of its own: %s", service, outline(found))
				}
			}
		})
	}
}

func TestStallHidesNoLastingFault(t *testing.T) {
	w := seededWorld(t)
	w.finish = frozen(now.Add(-280*time.Second), 12*time.Second)
	found := w.run(15, 300, func(m, i int) *step {
		return requestToMachine(i, withoutHost).failing(m >= -5 && i%5 == 2, "no rate")
	}).find(true)
	if len(found) != 2 || outline(found[:1]) != "errors prices own -5.." {
		t.Error(outline(found))
	}
}
