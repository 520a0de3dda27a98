package numbering

import "github.com/clewtrace/clew/storage"

// Name is the number of a string among the names of a batch. The empty string is 0.
type Name int32

// Names numbers strings, so that spans are compared and looked up without reading their strings.
type Names struct {
	list    []string
	numbers map[string]Name
}

// Of returns the number of a string, and gives a new string the next one.
func (n *Names) Of(s string) Name {
	if s == "" {
		return 0
	}
	number := n.numbers[s]
	if number == 0 {
		if n.numbers == nil {
			n.list, n.numbers = []string{""}, map[string]Name{}
		}
		number = Name(len(n.list))
		n.list, n.numbers[s] = append(n.list, s), number
	}
	return number
}

// Text is the reverse of Of.
func (n *Names) Text(number Name) string {
	if number == 0 {
		return ""
	}
	return n.list[number]
}

// Numbered numbers the values of a column by the names that parse gives them.
func (n *Names) Numbered(c storage.Column, parse func(storage.Value) string) Column {
	if c == nil || c.Values() == 0 {
		return Column{}
	}
	return NewColumn(c, func(v storage.Value, _ bool) int32 { return int32(n.Of(parse(v))) })
}
