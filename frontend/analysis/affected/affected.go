// Package affected says whom an incident has hit: through which endpoints its requests came, and how many customers
// sent them. It also lists the customers of any other requests. Their names are personal data. A Summary has only their
// number, and a Reader reads them from the spans for one user.
package affected

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/figure"
	"github.com/clewtrace/clew/internal/mask"
)

// Summary says whom an incident has hit. It names no customer.
//
// Copies of a finding share it, so nobody may modify it.
type Summary struct {
	// Harm says whether it is about the requests that failed, those that were slow, or those whose messages had to wait.
	Harm string `json:"harm" enum:"lost,delayed,queued"`
	// Background is set if they are messages or runs of jobs.
	Background bool `json:"background,omitempty"`
	// Endpoints has up to five, the most affected first. They come from a sample of the requests, unless AllEndpoints is set.
	Endpoints    []Endpoint `json:"endpoints"`
	AllEndpoints bool       `json:"allEndpoints,omitempty"`
	// ExactShares is set if the shares of Endpoints are counted in all requests. Otherwise they are estimates.
	ExactShares bool `json:"exactShares,omitempty"`
	// Customers counts the values of Attribute in the traces of those requests. Attribute is one of
	// limits.findings.customer_attributes, and is absent if the traces have none. Customers is absent if it is not known.
	Customers int    `json:"customers,omitempty"`
	Attribute string `json:"attribute,omitempty"`
	// AtLeast is set if there may be more customers: spans are sampled, some requests name no customer, or only a part
	// of the time was read. Approximate is set if the number is an estimate.
	AtLeast     bool `json:"atLeast,omitempty"`
	Approximate bool `json:"approximate,omitempty"`
	// Query is the TraceQL for the traces of the requests. It is only set with Attribute.
	Query string `json:"query,omitempty"`
	// Services has those that Endpoints and Query name, beyond the faulty calls. They may have no part in the incident,
	// as the producers for a lagging consumer have none.
	Services []string `json:"services,omitempty"`
}

// The values of Summary.Harm.
const (
	Lost    = "lost"
	Delayed = "delayed"
	Queued  = "queued"
)

// Endpoint is the first operation of some requests that has a route.
type Endpoint struct {
	Service   string `json:"service"`
	Operation string `json:"operation"`
	// Share is its part of the affected requests. An estimate has two decimals.
	Share float64 `json:"share"`
}

// Request is a sampled request that an incident has harmed.
type Request struct {
	Service, Operation string
	// Weight is the number of requests that it stands for.
	Weight float64
	// Attributes has bit i if its trace has the i-th attribute that names a customer.
	Attributes uint16
	// LacksEndpoint is set if its first spans are missing. It is ignored if all requests of a sample have it.
	LacksEndpoint bool
}

const (
	maxEndpoints = 5
	// namedEndpoints is the limit for a sentence.
	namedEndpoints = 3
)

// Of returns the endpoints of a sample, which must not be empty, and which of some attributes names its customers. isAll
// says that the sample has every request.
func Of(sample []Request, isAll bool, attributes []string) *Summary {
	weights := map[Endpoint]float64{}
	named := make([]int, len(attributes))
	var total float64
	anyIsWhole := slices.ContainsFunc(sample, func(r Request) bool { return !r.LacksEndpoint })
	for _, r := range sample {
		for i := range named {
			named[i] += int(r.Attributes >> i & 1)
		}
		if r.LacksEndpoint && anyIsWhole {
			isAll = false
			continue
		}
		weights[Endpoint{Service: r.Service, Operation: r.Operation}] += r.Weight
		total += r.Weight
	}
	s := &Summary{AllEndpoints: isAll, ExactShares: isAll && total == float64(len(sample))}
	s.setEndpoints(weights, total)
	if i := preferred(named); i >= 0 {
		s.Attribute = attributes[i]
		s.AtLeast = named[i] < len(sample)
	}
	return s
}

// preferred returns the index of the attribute that names customers, given how many requests have each, or -1. They may
// be of different things, such as firms and their users, so their values must not be added up.
func preferred(named []int) int {
	return slices.IndexFunc(named, func(n int) bool { return 2*n > slices.Max(named) })
}

// setEndpoints keeps the heaviest of some endpoints, whose weights are parts of a total.
func (s *Summary) setEndpoints(weights map[Endpoint]float64, total float64) {
	steps := 100.0
	if s.ExactShares {
		steps = 1000
	}
	all := slices.Collect(maps.Keys(weights))
	for i, e := range all {
		all[i].Share = math.Round(steps*weights[e]/total) / steps
	}
	slices.SortFunc(all, func(a, b Endpoint) int {
		return cmp.Or(cmp.Compare(b.Share, a.Share), strings.Compare(a.Operation, b.Operation), strings.Compare(a.Service, b.Service))
	})
	s.Endpoints = all[:min(len(all), maxEndpoints)]
	s.AllEndpoints = s.AllEndpoints && len(all) <= maxEndpoints
	for _, e := range s.Endpoints {
		s.AddServices(e.Service)
	}
}

// Named returns Services, or nil if s is nil.
func (s *Summary) Named() []string {
	if s == nil {
		return nil
	}
	return s.Services
}

// AddServices adds to Services while a summary is being made.
func (s *Summary) AddServices(names ...string) {
	s.Services = slices.Compact(slices.Sorted(slices.Values(slices.Concat(s.Services, names))))
}

// Including returns a summary for the time of s and of another of the same incident. Both may be nil. The customers of
// two times cannot be added up, so the larger number is a lower bound. The endpoints of both weigh the same.
func (s *Summary) Including(other *Summary) *Summary {
	if s == nil || other == nil {
		return cmp.Or(s, other)
	}
	both := *s
	both.AllEndpoints = false
	both.ExactShares = false
	both.AtLeast = s.Attribute != ""
	if other.Harm != s.Harm {
		return &both
	}
	if other.Attribute == s.Attribute && other.Customers > s.Customers {
		both.Customers = other.Customers
		both.Approximate = other.Approximate
	}
	weights := map[Endpoint]float64{}
	for _, e := range slices.Concat(s.Endpoints, other.Endpoints) {
		weights[Endpoint{Service: e.Service, Operation: e.Operation}] += e.Share
	}
	both.setEndpoints(weights, 2)
	return &both
}

// Replacing returns s as the new form of an older summary. It keeps the older count where s has read too little,
// and all of the older summary, as a lower bound, if s is nil.
func (s *Summary) Replacing(older *Summary) *Summary {
	if older == nil {
		return s
	}
	if s == nil {
		return older.Including(older)
	}
	isPartial := s.AtLeast || s.Customers == 0
	if isPartial && s.Customers < older.Customers {
		return s.Including(older)
	}
	return s
}

// WithoutCount returns a summary for a part of the time of s, which may be nil.
func (s *Summary) WithoutCount() *Summary {
	if s == nil {
		return nil
	}
	part := *s
	part.Customers = 0
	part.AllEndpoints = false
	part.ExactShares = false
	return &part
}

// Among returns a summary that has no more customers than there are requests. A count also finds those whose calls go
// wrong anyway, and may cover a longer time. s may be nil.
func (s *Summary) Among(requests float64) *Summary {
	if s == nil || float64(s.Customers) <= requests {
		return s
	}
	fewer := *s
	fewer.Customers = int(requests)
	fewer.Approximate = true
	return &fewer
}

// Who returns words such as "9 customers" or "at least 40 users". It returns "" if the number is not known, or s is nil.
func (s *Summary) Who() string {
	if s == nil || s.Customers == 0 {
		return ""
	}
	noun := "customer"
	if strings.Contains(strings.ToLower(s.Attribute), "user") {
		noun = "user"
	}
	if s.Customers > 1 {
		noun += "s"
	}
	number := figure.Count(s.Customers)
	if s.Approximate {
		number = figure.Rounded(float64(s.Customers), 2)
	}
	switch {
	case s.AtLeast:
		number = "at least " + number
	case s.Approximate:
		number = "about " + number
	}
	return number + " " + noun
}

// Where returns words such as "all on POST /cart" or "mostly on GET /a, GET /b and GET /c". A sample cannot show that
// there are no others, so one that has none gives "all or nearly all on". It returns "" if s is nil.
func (s *Summary) Where() string {
	if s == nil || len(s.Endpoints) == 0 {
		return ""
	}
	var names []string
	var share float64
	for _, e := range s.Endpoints[:min(len(s.Endpoints), namedEndpoints)] {
		share += e.Share
		if name := mask.Text(e.Operation); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	list := names[len(names)-1]
	if len(names) > 1 {
		list = fmt.Sprintf("%s and %s", strings.Join(names[:len(names)-1], ", "), list)
	}
	switch {
	case s.AllEndpoints && len(s.Endpoints) <= namedEndpoints:
		return "all on " + list
	case len(s.Endpoints) <= namedEndpoints:
		return "all or nearly all on " + list
	case share > 0.5:
		return "mostly on " + list
	}
	return "on " + names[0] + " and other endpoints"
}
