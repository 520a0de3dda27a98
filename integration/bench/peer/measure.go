package peer

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
)

// leastCPU is how long a server works at a kind of query in each round, so that one garbage collection does not
// decide the result.
const leastCPU = 200 * time.Millisecond

// measure returns a cell for each server. The first is Clew.
func measure(l *harness.Rig, servers []server, k kind) ([]string, error) {
	paths := make([]string, k.each*l.Queries)
	for n := range paths {
		paths[n] = k.path(n)
	}
	cells, notes := make([]string, len(servers)), make([]string, len(servers))
	var ours []answer
	for i, s := range servers { // this also warms the caches
		answers, err := s.answers(paths)
		var status *harness.StatusError
		switch {
		case i > 0 && errors.As(err, &status) && status.Code == http.StatusBadRequest:
			cells[i], err = "refuses it", nil
		case i == 0:
			ours = answers
		case err == nil:
			notes[i], err = compare(ours, answers)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.name, err)
		}
	}
	cpus := make([][]float64, len(servers))
	for range l.Rounds {
		for i, s := range servers {
			if cells[i] != "" {
				continue
			}
			ms, err := s.cpuOf(l, paths)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", s.name, err)
			}
			cpus[i] = append(cpus[i], ms)
		}
	}
	own := harness.Median(cpus[0])
	cells[0] = fmt.Sprintf("%.3g", own)
	for i := range cells {
		if theirs := harness.Median(cpus[i]); cells[i] == "" {
			cells[i] = fmt.Sprintf("%.3g; Clew takes %.2g ×%s", theirs, own/theirs, notes[i])
		}
	}
	return cells, nil
}

// get returns nil for what the server does not have.
func (s server) get(path string) ([]byte, error) {
	body, err := s.Get(harness.PortJaeger, s.jaeger+path, nil)
	var status *harness.StatusError
	if errors.As(err, &status) && status.Code == http.StatusNotFound {
		return nil, nil
	}
	return body, err
}

// cpuOf returns the mean CPU time of some queries in ms.
func (s server) cpuOf(l *harness.Rig, paths []string) (float64, error) {
	var used time.Duration
	asked := 0
	before, err := host.CPU(s.PID())
	for ; used < leastCPU && err == nil; asked += len(paths) {
		for _, path := range paths {
			if _, err := s.get(path); err != nil {
				return 0, err
			}
		}
		used, err = host.CPU(s.PID())
		used, err = used-before, errors.Join(err, l.Ctx.Err())
	}
	return 1000 * used.Seconds() / float64(asked), err
}

// answer has the sorted span IDs of each trace. A list of other things has those as keys.
type answer map[string]string

func (s server) answers(paths []string) ([]answer, error) {
	out := make([]answer, len(paths))
	for n, path := range paths {
		body, err := s.get(path)
		if err == nil && body != nil {
			out[n], err = parseAnswer(body)
		}
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

func parseAnswer(body []byte) (answer, error) {
	var envelope struct{ Data []json.RawMessage }
	if err := json.Unmarshal(body, &envelope); err != nil {
		return nil, err
	}
	out := answer{}
	for _, item := range envelope.Data {
		var t struct {
			TraceID string
			Spans   []struct{ SpanID string }
		}
		if json.Unmarshal(item, &t) != nil || t.TraceID == "" {
			out[string(item)] = ""
			continue
		}
		var ids []string
		for _, s := range t.Spans {
			ids = append(ids, s.SpanID)
		}
		slices.Sort(ids)
		out[t.TraceID] = strings.Join(ids, " ")
	}
	return out, nil
}

// compare fails unless two servers did the same work. The edges of a search may differ, because Clew orders
// traces by their start, and VictoriaTraces by the end of the matching span. note then says by how much.
func compare(ours, theirs []answer) (note string, err error) {
	all, common := 0, 0
	for n, a := range ours {
		all += max(len(a), len(theirs[n]))
		for key, spans := range a {
			other, found := theirs[n][key]
			if found && other != spans {
				return "", fmt.Errorf("trace %s has other spans than in Clew: %d against %d", key, len(strings.Fields(other)), len(strings.Fields(spans)))
			}
			if found {
				common++
			}
		}
	}
	switch {
	case common == all:
		return "", nil
	case 10*common < 9*all:
		return "", fmt.Errorf("only %d of %d results are the same as in Clew", common, all)
	}
	return fmt.Sprintf(" (%d of %d results are the same)", common, all), nil
}
