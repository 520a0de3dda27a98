package scale

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
)

// series is one series of a metrics answer.
type series struct {
	Labels []struct {
		Key   string
		Value struct{ StringValue string }
	}
	Samples []struct {
		TimestampMs millis
		Value       float64
	}
	Value float64 // of an instant query
}

// millis decodes from a JSON number or from a string, which is how Protobuf's JSON encodes 64-bit numbers.
type millis int64

func (m *millis) UnmarshalJSON(b []byte) error {
	n, err := strconv.ParseInt(strings.Trim(string(b), `"`), 10, 64)
	*m = millis(n)
	return err
}

func (s *series) label(key string) string {
	for _, l := range s.Labels {
		if l.Key == key {
			return l.Value.StringValue
		}
	}
	return ""
}

// sum adds up all points.
func (s *series) sum() float64 {
	n := s.Value
	for _, p := range s.Samples {
		n += p.Value
	}
	return n
}

// sumOf adds up all points of all series.
func sumOf(all []series) (n float64) {
	for i := range all {
		n += all[i].sum()
	}
	return n
}

func seriesOf(body []byte) ([]series, error) {
	var answer struct{ Series []series }
	if err := json.Unmarshal(body, &answer); err != nil {
		return nil, fmt.Errorf("metrics: %w", err)
	}
	return answer.Series, nil
}

// Listed counts the elements of a field of a JSON object.
func Listed(field string) func([]byte) (int, error) {
	return func(body []byte) (int, error) {
		var answer map[string]json.RawMessage
		if err := json.Unmarshal(body, &answer); err != nil {
			return 0, err
		}
		var list []json.RawMessage
		if raw := answer[field]; raw != nil {
			if err := json.Unmarshal(raw, &list); err != nil {
				return 0, err
			}
		}
		return len(list), nil
	}
}
