package traffic

// Spans are strays if they are at most strayShare of the others, or at most fewStrays and fewStraysShare of them. Their
// sidecar's spans count with the others, so the limits are low.
const (
	strayShare     = 0.001
	fewStrays      = 5
	fewStraysShare = 0.1
)

func areStrays(spans, others float64) bool {
	return spans <= max(strayShare*others, min(fewStrays, fewStraysShare*others))
}

// Spread counts the spans of one service by environment, or by the name of the sidecar.
type Spread map[string]float64

// Home returns the name that has all spans except for strays, such as those from a developer's machine.
func (s Spread) Home() (name string, ok bool) {
	total := s.total()
	for name, spans := range s {
		if areStrays(total-spans, spans) {
			return name, true
		}
	}
	return "", false
}

// IsHome reports whether a name is the Home.
func (s Spread) IsHome(name string) bool {
	home, ok := s.Home()
	return ok && home == name
}

func (s Spread) total() (sum float64) {
	for _, spans := range s {
		sum += spans
	}
	return sum
}

// Spreads has the Spread of each service.
type Spreads map[string]Spread

// Add counts some spans of a service under a name.
func (s Spreads) Add(service, name string, spans float64) {
	if s[service] == nil {
		s[service] = Spread{}
	}
	s[service][name] += spans
}
