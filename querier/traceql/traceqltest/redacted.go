package traceqltest

// ReadAs is Read for a user who is restricted to some namespaces. nil means all.
func ReadAs(namespaces []string, parts ...[]byte) (*Data, error) {
	d, err := Read(parts...)
	if err == nil && namespaces != nil {
		d.redact(namespaces)
	}
	return d, err
}
