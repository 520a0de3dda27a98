package conditions

// Minor is a condition that wakes nobody: the calls of one subject have changed significantly. Any calls can be a
// subject, and not only those of an entry. Its JSON is stored with its incident.
type Minor struct {
	Subject
	// Kind is that of the API.
	Kind string `json:"kind"`
	// Since and Until are Unix milliseconds. Until is 0 while it goes on.
	Since int64 `json:"since"`
	Until int64 `json:"until,omitempty"`
	// IsSymptom is set if traces or the service graph show that it arises elsewhere.
	IsSymptom bool `json:"symptom,omitempty"`
}

// Subject names some calls of a service: all, those of an operation, or those that it makes to a peer.
type Subject struct {
	Service string `json:"service,omitempty"`
	// Namespace is set if several service.namespaces have a service of this name.
	Namespace *string `json:"namespace,omitempty"`
	Operation string  `json:"operation,omitempty"`
	Peer      string  `json:"peer,omitempty"`
}

// Overlaps reports whether two subjects may have calls in common.
func (s Subject) Overlaps(o Subject) bool {
	areNamesakes := s.Namespace != nil && o.Namespace != nil && *s.Namespace != *o.Namespace
	return s.Service == o.Service && !areNamesakes && mayBeEqual(s.Operation, o.Operation) && mayBeEqual(s.Peer, o.Peer)
}

func mayBeEqual(a, b string) bool { return a == "" || b == "" || a == b }
