package replay

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/incidents"
	"github.com/clewtrace/clew/frontend/incidents/findings"
)

func minute(m int) time.Time { return earliest.Add(time.Duration(m) * time.Minute) }

// faultOf returns a fault in production that lasts three minutes.
func faultOf(start int, blame ...string) Fault {
	return Fault{Blame: blame, Environment: "production", Start: minute(start), End: minute(start + 3)}
}

// firing returns a message to the chat, about a problem in production that began a minute earlier.
func firing(at int, incident, blame string, severity findings.Severity) Message {
	return Message{
		At: minute(at), Since: minute(at - 1), Receiver: Chat, Status: "firing", Fingerprint: incident + string(severity),
		Incident: incident, Blame: blame, Environment: "production", Severity: severity,
	}
}

func TestVerdicts(t *testing.T) {
	major := func(at int, incident, blame string) Message { return firing(at, incident, blame, findings.Major) }
	critical := func(at int, incident, blame string) Message { return firing(at, incident, blame, findings.Critical) }
	inStaging := major(11, "a", "db")
	inStaging.Environment = "staging"
	resolved := major(12, "a", "db")
	resolved.Status = "resolved"
	paged := critical(11, "a", "db")
	paged.Receiver = Pager
	db := []Fault{faultOf(10, "db")}
	for _, c := range []struct {
		name     string
		faults   []Fault
		messages []Message
		want     string
	}{
		{"no message", db, nil, "untold 0; 0 needless"},
		{"two receivers", db, []Message{critical(11, "a", "db"), paged}, "right 60; 0 needless"},
		{"before the fault", db, []Message{major(9, "a", "db")}, "untold 0; 1 needless"},
		{"long after it", db, []Message{major(17, "a", "db")}, "untold 0; 1 needless"},
		{"another environment", db, []Message{inStaging}, "untold 0; 1 needless"},
		{"a rise", db, []Message{major(11, "a", "db"), critical(12, "a", "db")}, "right 60; 0 needless"},
		{"a fall", db, []Message{critical(11, "a", "db"), major(12, "a", "db")}, "right 60; 1 needless"},
		{"flapping", db, []Message{major(11, "a", "db"), resolved, major(13, "a", "db")}, "right 60; 1 needless"},
		{"a second incident", db, []Message{major(11, "a", "db"), critical(12, "b", "db")}, "right 60; 1 needless"},
		{"its caller first", db, []Message{major(11, "a", "web"), major(12, "b", "db")}, "right 120; 1 needless"},
		{"only callers", db, []Message{major(11, "a", "web"), major(12, "b", "api")}, "wrong 0; 1 needless"},
		{"harmless", []Fault{faultOf(10)}, []Message{major(11, "a", "db")}, "harmless 0; 1 needless"},
		{"one of two places", []Fault{faultOf(10, "db", "api")}, []Message{major(11, "a", "db")}, "partly 60; 0 needless"},
		{"one place twice", []Fault{faultOf(10, "db"), faultOf(14, "db")}, []Message{major(15, "a", "db")}, "untold 0; right 60; 0 needless"},
	} {
		var r Report
		r.judge(c.faults, c.messages, nil)
		var got strings.Builder
		for _, f := range r.Faults {
			fmt.Fprintf(&got, "%s %.0f; ", f.Verdict, f.Delay)
		}
		fmt.Fprintf(&got, "%d needless", r.Totals.Needless)
		if got.String() != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got.String(), c.want)
		}
	}
}

// A fault that pages nobody still needs its incident and its blame.
func TestVerdictsWithoutAlerts(t *testing.T) {
	var s stored
	incident := func(id, service string, since int) incidents.Incident {
		found := &findings.Finding{Service: service, Environment: "production", Severity: findings.Minor, Since: minute(since).UnixMilli()}
		return incidents.Incident{ID: id, Seen: minute(since + 1).UnixMilli(), Finding: found}
	}
	s.update([]incidents.Incident{incident("a", "db", 11), incident("b", "web", 20)})
	var r Report
	r.judge([]Fault{faultOf(9, "db"), faultOf(11, "db"), faultOf(20, "api")}, nil, s.incidents)
	var got []string
	for _, f := range r.Faults {
		got = append(got, fmt.Sprint(f.Verdict, " ", f.Delay))
	}
	if want := []string{"untold 0", "right 60", "untold 0"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The pages are compared with what the faults demand. Clew's own severity plays no part.
func TestScores(t *testing.T) {
	must := func(start int, severity findings.Severity) Fault {
		f := faultOf(start, "db")
		f.Page = Must
		f.Severity = severity
		return f
	}
	outage := []Fault{must(10, findings.Critical)}
	twice := []Fault{must(10, findings.Major), must(20, findings.Major)}
	blip := faultOf(10)
	blip.Page = Never
	sampler := blip
	sampler.AbsenceMayPage = true

	major := firing(11, "a", "db", findings.Major)
	critical := firing(12, "a", "db", findings.Critical)
	paged := critical
	paged.Receiver = Pager
	resolved := major
	resolved.Status = "resolved"
	resolved.At = minute(21)
	silence := firing(11, "silence", "db", findings.Major)
	var s stored
	s.update([]incidents.Incident{{ID: "silence", Finding: &findings.Finding{Kind: findings.Silent, Since: 1}}})

	for _, c := range []struct {
		name     string
		faults   []Fault
		messages []Message
		want     string
	}{
		{"no page", outage, nil, "0/1|0/1|0/1|||||0/1| lost chat pager"},
		{"only minor", outage, []Message{firing(11, "a", "db", findings.Minor)}, "0/1|0/1|0/1|||||1/1| lost chat pager"},
		{"too mild", outage, []Message{major}, "1/1|0/1|1/1|60, 60|||1.0, 1|1/1| lost pager"},
		{"not to the pager", outage, []Message{critical}, "1/1|0/1|1/1|120, 120|||1.0, 1|1/1| lost pager"},
		{"a rise", outage, []Message{major, critical, paged}, "1/1|1/1|1/1|60, 60|||2.0, 2|1/1| lost"},
		{"a second page", twice[:1], []Message{major, firing(12, "b", "db", findings.Major)}, "1/1|1/1|0/1|60, 60|||2.0, 2|1/1|1 lost"},
		{"too late", twice[:1], []Message{firing(14, "a", "db", findings.Major)}, "0/1|1/1|1/1|240, 240|||1.0, 1|1/1| lost chat"},
		{"the wrong blame", twice[:1], []Message{firing(11, "a", "web", findings.Major)}, "1/1|1/1|1/1|60, 60|||1.0, 1|0/1| lost"},
		{"still firing", twice, []Message{major}, "2/2 (1)|2/2|2/2|60, 60|||1.0, 1|1/2| lost"},
		{"resolved meanwhile", twice, []Message{major, resolved}, "1/2|1/2|1/2|60, 60|||1.0, 1|1/2| lost chat"},
		{"may page", []Fault{faultOf(10, "db")}, nil, "|||||||0/1| lost"},
		{"must not", []Fault{blip}, []Message{silence}, "||||1/1||||1 lost"},
		{"a limit of absence", []Fault{sampler}, []Message{silence}, "||||0/1 +1||||1 lost"},
		{"no limit of absence", []Fault{sampler}, []Message{silence, major}, "||||1/1||||2 lost"},
		{"in calm times", []Fault{blip}, []Message{firing(30, "a", "db", findings.Major)}, "||||0/1|1|||1 lost"},
	} {
		var r Report
		r.judge(c.faults, c.messages, s.incidents)
		got := strings.ReplaceAll(r.Totals.Score.cells(), "\t", "|") + " lost"
		for _, lost := range r.LostPages {
			got += " " + lost.Receiver
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
