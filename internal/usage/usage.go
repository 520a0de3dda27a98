// Package usage explains what takes a tenant's storage: bytes by service, namespace, operation and
// attribute, over time, and what could be saved.
//
// The manifest gives the exact size of each block, and a block's index gives the exact size of each column.
// A column holds the values of all services, compressed together, so its division among them is an
// estimate, the block's profile. A sample says how large the spans of each operation are, and a census, which reads
// a few columns of many more spans, says how many there are and when.
//
// The compactor stores the profile of each large block as a summary. A report reads a limited number of those, and
// samples a limited number of the blocks that have none. Each other block is divided like the one with a profile
// that is closest in time.
//
//	choose.go    selects the blocks to sample
//	summary.go   builds and reads summaries; stored.go encodes them
//	sample.go    reads a block's sample
//	spans.go     counts the bytes of sampled spans
//	census.go    counts a block's spans; extrapolate.go scales the sample to them
//	coverage.go  selects and weighs the pages of a census
//	columns.go   divides the block's columns among what was counted
//	sum.go       adds up profiles
//	report.go    turns the sums into rows and points
//	savings.go   suggests configuration; health.go recognizes health checks
//	lifecycle.go reports retention rules and deletions
package usage

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/archive"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// Config configures the Usage page.
type Config struct {
	// StoragePrice is the price of storing one GB (10^9 bytes) for a month. 0 shows no prices.
	StoragePrice float64 `yaml:"storage_price" min:"0" max:"1000000"`
	// Currency is the currency of StoragePrice, such as USD or EUR.
	Currency string `yaml:"currency" notempty:"true"`
	// SamplePages is how many pages one report samples, 1,000 to 2,000 spans of each, from at most as many blocks.
	// Summaries of blocks replace most of them. More pages give better estimates, but a slower first report.
	SamplePages int `yaml:"sample_pages" min:"1" max:"1024"`
}

// DefaultConfig has no price, and samples up to 128,000 spans.
func DefaultConfig() Config { return Config{Currency: "USD", SamplePages: 64} }

// The reasons for which a report is refused.
var (
	ErrManyTenants = errors.New("usage is reported for one tenant at a time: open only that tenant")
	ErrRestricted  = errors.New("namespace-restricted users cannot see usage, because it describes the attributes and sizes of all namespaces")
	ErrUnavailable = errors.New("the store cannot be used")
)

// cacheBytes limits the memory of cached profiles.
const cacheBytes = 32 << 20

// Options are the dependencies of a Service.
type Options struct {
	Store backend.Store
	// Manifest returns a recent version of a tenant's manifest.
	Manifest func(context.Context, tenant.ID) (*manifest.State, error)
	// Ready explains to users why the store cannot be used, or not yet. It returns nil otherwise.
	Ready   func() error
	Archive *archive.Store
	Limits  *limits.Source // may be nil
	// Retention returns how long a tenant's traces are kept if no rule matches. 0 means forever.
	Retention func(tenant.ID) time.Duration
	// Multitenancy and LimitsFile say where suggested configuration belongs.
	Multitenancy, LimitsFile bool
	Registerer               prometheus.Registerer // may be nil
}

// Service computes reports. It is safe for concurrent use.
type Service struct {
	cfg      Config
	o        Options
	profiles *cache.Cache
	// sampling is held by the one request that reads blocks. It bounds CPU and memory, and lets concurrent
	// requests for the same blocks find them in the cache.
	sampling chan struct{}
	sampled  prometheus.Counter
}

// New returns a Service. cfg must be valid.
func New(cfg Config, o Options) *Service {
	return &Service{cfg, o, cache.New(int64(memory.Fit(cacheBytes)), nil), make(chan struct{}, 1),
		promauto.With(o.Registerer).NewCounter(prometheus.CounterOpts{Name: "clew_frontend_usage_sampled_spans_total", Help: "Spans that were read from blocks for the Usage page."})}
}

// Request selects what a report covers.
type Request struct {
	// Start and End select spans by their start. Zero values leave that side open.
	Start, End time.Time
	// Service and Namespace, if not nil, restrict the report to one of them. An empty name selects the
	// spans that have none.
	Service, Namespace *string
	// Limit is the number of rows for each dimension. The rest is added up in one more row.
	Limit int
}

// Report computes a tenant's usage. The Completeness names what could not be read: the totals are right
// nevertheless.
func (s *Service) Report(ctx context.Context, t tenant.ID, req *Request) (*Report, storage.Completeness, error) {
	var c storage.Completeness
	switch {
	case t.Many():
		return nil, c, ErrManyTenants
	case redact.FromContext(ctx) != nil:
		return nil, c, ErrRestricted
	}
	if err := s.o.Ready(); err != nil {
		return nil, c, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	state, err := s.o.Manifest(ctx, t)
	if err != nil {
		return nil, c, err
	}
	within := rangeOf(req)
	blocks := blocksIn(state, within)
	axis := newAxis(blocks, within)
	if err := s.profile(ctx, t, state, blocks, axis, &c); err != nil {
		return nil, c, err
	}
	all, err := add(ctx, blocks, axis, &Request{})
	if err != nil {
		return nil, c, err
	}
	selected := all
	if req.Service != nil || req.Namespace != nil {
		if selected, err = add(ctx, blocks, axis, req); err != nil {
			return nil, c, err
		}
	}
	r := s.report(selected, axis, req.Limit)
	r.describeBlocks(state, blocks, s.cost)
	rules, known := s.addLifecycle(ctx, t, state, r, &c)
	r.Savings = s.savings(t, all, blocks, axis, rules, known)
	return r, c, ctx.Err()
}

// cost returns the monthly price of some bytes.
func (s *Service) cost(bytes int64) float64 { return float64(bytes) / 1e9 * s.cfg.StoragePrice }
