package snapshot

// InManifest reports whether the source is a block of the manifest. Other sources are in an ingester.
func (s *Source) InManifest() bool { return s.Entry != nil }
