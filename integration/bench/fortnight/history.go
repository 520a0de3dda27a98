package fortnight

import (
	"encoding/json"
	"fmt"
	"time"
)

// Recorded is an incident of the history.
type Recorded struct {
	ID           string
	Service      int
	Since, Until time.Time
}

// Incidents returns those of the history, the newest first. One ends with every hour. The newest is that of the service
// Failing, and the spans show no other. They show that one only if all blocks are stored.
func (d *Data) Incidents() (all []Recorded) {
	for until := d.To; until.After(d.From); until = until.Add(-time.Hour) {
		r := Recorded{Service: (Failing + 7*len(all)) % Services, Since: until.Add(-Incident), Until: until}
		r.ID = fmt.Sprintf("%08x%08x", r.Since.Unix()/60, r.Service)
		all = append(all, r)
	}
	return all
}

// Calls returns the TraceQL for the server spans of a service.
func Calls(service int) string {
	return fmt.Sprintf("{ resource.service.name = %q && span:operation = %q && kind = server }", ServiceName(service), Operation(service))
}

type object = map[string]any

// History returns version 1 of the state "findings" of a server that has examined all stored spans. If ongoing is set,
// the newest incident goes on, and the history stays as fresh for a day as the rounds for notifications would keep it.
func (d *Data) History(ongoing bool) ([]byte, error) {
	examined := map[int64]int64{}
	for h, services := range d.Hours {
		for s := range services {
			examined[d.From.Unix()/60+60*int64(h)] += services[s].Spans.Stored
		}
	}
	all := d.Incidents()
	records := make([]object, len(all))
	for i, r := range all {
		records[len(all)-1-i] = r.record()
	}
	until := d.To.Add(2 * time.Minute) // a round does not count the spans of its last two minutes
	if ongoing {
		newest := records[len(all)-1]
		delete(newest, "until")
		delete(newest, "counts")
		delete(newest["finding"].(object), "until")
		until = time.Now().Add(24 * time.Hour)
	}
	return json.Marshal(object{"incidents": records, "examined": object{"until": until.UnixMilli(), "spans": examined}})
}

func (r Recorded) record() object {
	since := r.Since.UnixMilli()
	until := r.Until.UnixMilli()
	return object{
		"id": r.ID, "key": ServiceName(r.Service), "since": since, "until": until, "opened": since, "seen": until, "lasted": until,
		"namespaces": object{ServiceName(r.Service): []string{""}}, "finding": r.finding(),
		"standing": object{"score": since}, // the newest is the worst
	}
}

func (r Recorded) finding() object {
	const usual = errorsPerMillion / 1e6
	const during = 0.3
	calm := r.Since.Add(-Incident)
	var values []float64
	for _, share := range []float64{usual, during} {
		for range Incident / time.Minute {
			values = append(values, share)
		}
	}
	title := fmt.Sprintf("30 %% of the calls to %s failed", ServiceName(r.Service))
	impact := "About 900 requests failed because of it."
	return object{
		"id": r.ID, "incident": ServiceName(r.Service), "severity": "major", "kind": "errors", "origin": "own",
		"service": ServiceName(r.Service), "operation": Operation(r.Service), "since": r.Since.UnixMilli(), "until": r.Until.UnixMilli(),
		"title": title, "summary": title + ". " + impact, "details": []string{impact}, "message": ErrorMessage,
		"harm": object{"lost": 900}, "measure": "errors", "before": usual, "now": during, "calls": 3000,
		"causes": []object{}, "attributesCompared": true, "suffering": []string{},
		"query": Calls(r.Service), "selection": Calls(r.Service) + " | { status = error }",
		"series":   object{"start": calm.UnixMilli(), "step": time.Minute.Milliseconds(), "values": values},
		"baseline": object{"start": calm.UnixMilli(), "end": r.Since.UnixMilli()},
	}
}
