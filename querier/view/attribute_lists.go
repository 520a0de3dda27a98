package view

// HasAttributeLists reports whether the query may use the attribute names that whole sources list.
// If not, it must collect the names from the spans in its time range.
func (s *Set) HasAttributeLists() bool { return s.reader == nil }
