package index

import (
	"fmt"
)

// Section numbers a part of the index. The numbers are part of the format.
type Section uint16

// The sections of version 1.
const (
	SectionTables     Section = 1 // Tables.Resources, Tables.Scopes
	SectionShapes     Section = 2 // Columns, Tables.Shapes, Rows
	SectionRowGroups  Section = 3 // RowGroups but for the places of pages
	SectionPages      Section = 4 // places and checksums of pages
	SectionTraceIDs   Section = 5 // Traces.IDs
	SectionTraces     Section = 6 // the other fields of Traces
	SectionOperations Section = 7
	SectionEdges      Section = 8
	SectionHalfEdges  Section = 9
	SectionLinked     Section = 10
	SectionNames      Section = 11
	SectionCuts       Section = 12 // Cuts; early blocks lack it
	SectionStates     Section = 13 // from format 3 on, as the following
	SectionCallers    Section = 14
	SectionPeers      Section = 15
	SectionMorePeers  Section = 16 // early blocks of format 3 lack it, and the following
	SectionLinkEnds   Section = 17

	LastSection = SectionLinkEnds
)

// sectionInfo is how a section is called and decoded.
type sectionInfo struct {
	name string
	// needs are sections that must be decoded before it.
	needs    []Section
	decode   func(p *Parser, x *Index)
	optional bool // early blocks lack it
}

// sections has one row for each section. Whoever adds one, adds
//
//   - a number above, a row here, and a field to Index
//   - what encodes it, to Builder.Sections in indexer: so the writer, merges and rebuilds have it
//   - what is collected for it, to the collector in indexer/stats.go
//   - to SearchSections in read/index.go if searches need it
//   - a row to storage/FORMAT.md
//
// TestEverySection in storage/block fails while something is missing.
var sections = [LastSection + 1]sectionInfo{
	SectionTables:     {name: "tables", decode: func(p *Parser, x *Index) { x.Tables.Resources, x.Tables.Scopes = ParseTables(p) }},
	SectionShapes:     {name: "shapes", decode: parseShapes},
	SectionRowGroups:  {name: "row_groups", needs: []Section{SectionShapes}, decode: ParseRowGroups},
	SectionPages:      {name: "pages", needs: []Section{SectionShapes, SectionRowGroups}, decode: func(p *Parser, x *Index) { ParsePages(p, x.RowGroups) }},
	SectionTraceIDs:   {name: "trace_ids", decode: func(p *Parser, x *Index) { parseTraceIDs(p, &x.Traces) }},
	SectionTraces:     {name: "traces", needs: []Section{SectionTraceIDs}, decode: func(p *Parser, x *Index) { parseTraces(p, &x.Traces) }},
	SectionOperations: {name: "operations", decode: func(p *Parser, x *Index) { x.Operations = parseOperations(p) }},
	SectionEdges:      {name: "edges", decode: func(p *Parser, x *Index) { x.Edges = parseEdges(p) }},
	SectionHalfEdges:  {name: "half_edges", needs: []Section{SectionTraceIDs}, decode: func(p *Parser, x *Index) { x.HalfEdges = ParseHalfEdges(p, x.Traces.IDs) }},
	SectionLinked:     {name: "links", needs: []Section{SectionTraceIDs}, decode: func(p *Parser, x *Index) { x.Linked = parseLinked(p, x.Traces.IDs) }},
	SectionNames:      {name: "names", decode: func(p *Parser, x *Index) { x.Names = parseNames(p) }},
	SectionCuts:       {name: "cuts", needs: []Section{SectionShapes, SectionRowGroups}, optional: true, decode: func(p *Parser, x *Index) { x.Cuts = parseCuts(p, len(x.RowGroups)) }},
	SectionStates:     {name: "states", needs: []Section{SectionOperations}, optional: true, decode: func(p *Parser, x *Index) { x.States = parseStates(p, len(x.Operations)) }},
	SectionCallers:    {name: "callers", needs: []Section{SectionEdges}, optional: true, decode: func(p *Parser, x *Index) { x.Callers = parseCallers(p, len(x.Edges)) }},
	SectionPeers:      {name: "peers", optional: true, decode: func(p *Parser, x *Index) { x.Peers = parsePeers(p) }},
	SectionMorePeers:  {name: "more_peers", optional: true, decode: func(p *Parser, x *Index) { x.MorePeers = parseMorePeers(p) }},
	SectionLinkEnds:   {name: "link_ends", needs: []Section{SectionShapes, SectionRowGroups}, optional: true, decode: func(p *Parser, x *Index) { x.LinkEnds = parseLinkEnds(p, x.RowGroups) }},
}

// SectionSet is a set of sections; the zero value means all of them.
type SectionSet uint64

// Sections makes a set. A section that needs another one to be decoded brings it along.
func Sections(list ...Section) SectionSet {
	var s SectionSet
	for _, id := range list {
		s |= 1 << id
		for _, need := range sections[id].needs {
			s |= 1 << need
		}
	}
	return s
}

// Has reports whether a section is in the set.
func (s SectionSet) Has(id Section) bool { return s == 0 || id < 64 && s&(1<<id) != 0 }

// String names a section of the index.
func (s Section) String() string {
	if s > 0 && s <= LastSection {
		return sections[s].name
	}
	return fmt.Sprintf("section %d", uint16(s))
}
