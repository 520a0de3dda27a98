package configfile

import (
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/internal/setting"
)

const (
	// maxRepeated bounds what the aliases of a file stand for: bytes of text, plus nodeBytes for each node.
	maxRepeated = 32 << 20
	nodeBytes   = 16
)

// harmlessTags say no more than the type of a key does. Any other tag is most likely a value without its quotes.
var harmlessTags = []string{"!!str", "!!int", "!!float", "!!bool", "!!null", "!!timestamp", "!!map", "!!seq", "!!merge"}

// resolver replaces aliases and merge keys by what they stand for. An alias shares the nodes of its anchor.
type resolver struct {
	sizes    map[*yaml.Node]int // of the anchors that are complete
	size     int                // of the nodes so far, with their aliases written out
	repeated int                // the part of size that is due to aliases
	problems
}

func (r *resolver) isTooLarge() bool { return r.repeated > maxRepeated }

// resolve returns the node that stands for n. It changes the nodes below n in place.
func (r *resolver) resolve(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return r.follow(n)
	}
	if n.Style&yaml.TaggedStyle != 0 && !slices.Contains(harmlessTags, n.Tag) {
		r.add(n.Line, "YAML tags are not supported: %s", quoteAdvice)
	}
	before := r.size
	r.size += nodeBytes + len(n.Value)
	for i, child := range n.Content {
		n.Content[i] = r.resolve(child)
	}
	if n.Kind == yaml.MappingNode && !r.isTooLarge() {
		r.merge(n)
	}
	if n.Anchor != "" {
		r.sizes[n] = r.size - before
	}
	return n
}

func (r *resolver) follow(alias *yaml.Node) *yaml.Node {
	size, isComplete := r.sizes[alias.Alias]
	switch {
	case r.isTooLarge():
	case !isComplete:
		r.add(alias.Line, "the alias is inside its own anchor")
	default:
		r.size += size
		r.repeated += size
		if r.isTooLarge() {
			r.add(alias.Line, "with its aliases written out, the file has more than %s", setting.Bytes(maxRepeated))
		}
		return alias.Alias
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null", Line: alias.Line}
}

// merge leaves a mapping with its own entries, each key once, followed by those that its merge keys (<<) add.
func (r *resolver) merge(n *yaml.Node) {
	var entries, sources []*yaml.Node
	lines := map[string]int{}
	for key, value := range Entries(n) {
		switch first, twice := lines[key.Value]; {
		case key.Kind != yaml.ScalarNode:
			r.add(key.Line, "want the name of a key; a value that begins with { or [ needs quotes")
		case key.Tag == "!!merge" && value.Kind == yaml.SequenceNode:
			sources = append(sources, value.Content...)
		case key.Tag == "!!merge":
			sources = append(sources, value)
		case twice:
			r.add(key.Line, "%s appears twice, first in line %d", shown(key.Value), first)
		default:
			lines[key.Value] = key.Line
			entries = append(entries, key, value)
		}
	}
	for _, source := range sources {
		if source.Kind != yaml.MappingNode && !IsNull(source) {
			r.add(n.Line, "<<: want an alias of keys with values, or a list of such aliases")
			continue
		}
		for key, value := range Entries(source) {
			if _, has := lines[key.Value]; !has {
				lines[key.Value] = key.Line
				entries = append(entries, key, value)
			}
		}
	}
	n.Content = entries
}
