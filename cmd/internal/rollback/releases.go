package rollback

import (
	"fmt"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/versions"
)

// Release describes what a release can do with stored data.
type Release struct {
	Number string `json:"number"`
	Commit string `json:"commit"`

	reads versions.Set
	// manifest and remoteWrite are the newest versions of the manifest and of the state of remote write that it
	// reads. remoteWrite is 0 if it has no remote write.
	manifest, remoteWrite int
	storedRules           uint32 // the newest version that it reads, or 0 if it ignores them
	features              feature
	backends              []string // values of storage.backend
	limits                []string // keys of a tenant's overrides
}

// feature is a set of the features that store, remove or protect something. A release without one ignores its data.
type feature uint

const (
	deletions feature = 1 << iota
	retentionRules
	archivedTraces
	segmentedIndex
	flushJournal
	sizeLimits
	environments
	logRecords
	receivers
	incidentReviews
	spanClasses
	wildcards   // in routes and mutes
	narrowMutes // of one service namespace, or of the spans without an environment
	slipGuards  // the release does not obey the slips and the disk limit in Settings
	tenantAliases
	formerNames // of operations, in rules
	spanOutcomes
)

var (
	limitsOf010 = []string{
		"ingest.burst_bytes", "ingest.drop_attributes", "ingest.hash_attributes", "ingest.keep_attributes", "ingest.max_attribute_bytes",
		"ingest.max_live_bytes", "ingest.max_span_age", "ingest.max_span_ahead", "ingest.max_trace_bytes", "ingest.rate_bytes",
		"ingest.rate_strategy", "ingest.usage_attribute",
		"query.concurrency", "query.max_metrics_range", "query.max_range", "query.max_read_bytes", "query.max_results",
	}
	limitsOf020 = slices.Concat(limitsOf010, []string{"links.span", "links.trace", "metrics.attributes"})
	limitsOf030 = slices.Concat(limitsOf020, []string{
		"findings.min_severity", "findings.notify", "findings.retention", "ingest.usage_dimensions",
		"metrics.collector_names", "metrics.operation_patterns", "metrics.weight_attribute", "metrics.weight_attribute_is", "metrics.weighted",
	})
	limitsOf040 = slices.Concat(limitsOf030, []string{
		"logs.min_severity", "logs.mode", "logs.rate_bytes", "metrics.environment_attribute", "metrics.sampling_ratios",
	})
	limitsOf050 = slices.Concat(limitsOf040, []string{
		"findings.temporary_environments", "logs.errors_only", "logs.keep_events", "metrics.roles",
	})
	limitsOf060 = slices.Concat(limitsOf050, []string{
		"findings.customer_attributes", "findings.label_attributes", "findings.slow_burn", "metrics.outcomes",
	})
)

// releases lists the releases, oldest first.
var releases = []*Release{
	{
		Number: "0.1.0", Commit: "f494173", reads: versions.Set{RPC: 1, Log: 1, Block: 2}, manifest: 1,
		backends: []string{"local", "s3"}, limits: limitsOf010,
	},
	{
		Number: "0.2.0", Commit: "bf2859b0", reads: versions.Set{RPC: 1, Log: 1, Block: 3}, manifest: 1, remoteWrite: 1,
		backends: []string{"local", "s3"}, limits: limitsOf020,
	},
	{
		Number: "0.3.0", Commit: "1f598f6c", reads: versions.Set{RPC: 1, Log: 1, Block: 4}, manifest: 2, remoteWrite: 2, storedRules: 1,
		features: deletions | retentionRules | archivedTraces | segmentedIndex | flushJournal | sizeLimits,
		backends: []string{"local", "s3", "azure", "gcs"}, limits: limitsOf030,
	},
	{
		Number: "0.4.0", Commit: "5d311dea", reads: versions.Set{RPC: 1, Log: 1, Block: 5}, manifest: 2, remoteWrite: 3, storedRules: 2,
		features: deletions | retentionRules | archivedTraces | segmentedIndex | flushJournal | sizeLimits |
			environments | logRecords | receivers | incidentReviews | slipGuards,
		backends: []string{"local", "s3", "azure", "gcs"}, limits: limitsOf040,
	},
	{
		Number: "0.5.0", Commit: "03fa2427", reads: versions.Set{RPC: 1, Log: 1, Block: 6}, manifest: 2, remoteWrite: 3, storedRules: 3,
		features: deletions | retentionRules | archivedTraces | segmentedIndex | flushJournal | sizeLimits |
			environments | logRecords | receivers | incidentReviews | slipGuards | spanClasses | wildcards,
		backends: []string{"local", "s3", "azure", "gcs"}, limits: limitsOf050,
	},
	{
		Number: "0.6.0", Commit: "4d53d9ba", reads: versions.Set{RPC: 1, Log: 1, Block: 7}, manifest: 2, remoteWrite: 3, storedRules: 4,
		features: deletions | retentionRules | archivedTraces | segmentedIndex | flushJournal | sizeLimits |
			environments | logRecords | receivers | incidentReviews | slipGuards | spanClasses | wildcards |
			narrowMutes | tenantAliases | formerNames | spanOutcomes,
		backends: []string{"local", "s3", "azure", "gcs"}, limits: limitsOf060,
	},
}

// Previous returns the newest release, which is the only one to which a rollback is promised.
func Previous() *Release { return releases[len(releases)-1] }

// shortestCommit is the length of git's abbreviations.
const shortestCommit = 7

// Find returns the release with a number, such as 0.2.0, v0.2.0 or 0.2, or with a full or abbreviated commit.
func Find(name string) (*Release, error) {
	given := strings.ToLower(strings.TrimSpace(name))
	number := strings.TrimPrefix(given, "v")
	for _, r := range releases {
		isCommit := strings.HasPrefix(given, r.Commit) || len(given) >= shortestCommit && strings.HasPrefix(r.Commit, given)
		if isCommit || number == r.Number || number+".0" == r.Number {
			return r, nil
		}
	}
	return nil, fmt.Errorf("unknown release %.60q: want %s", name, Known())
}

// Known lists the releases for people.
func Known() string {
	var names []string
	for _, r := range releases {
		names = append(names, r.String())
	}
	return strings.Join(names, ", ")
}

// ForBlockFormat returns the release to which a conversion of the blocks to an earlier format leads back. It
// returns nil for 0 and for the newest format.
func ForBlockFormat(format int) *Release {
	if format == 0 || format >= versions.Newest().Block {
		return nil
	}
	return releases[slices.IndexFunc(releases, func(r *Release) bool { return r.reads.Block >= format })]
}

// blockFormat returns the storage.block_format that leads back to the release. Readers of format 2 can read format 3.
func (r *Release) blockFormat() int { return max(r.reads.Block, 3) }

func (r *Release) String() string { return r.Number + " (" + r.Commit + ")" }

func (r *Release) has(f feature) bool { return r.features&f != 0 }

func (r *Release) takesWildcardsLiterally() bool { return r.has(receivers) && !r.has(wildcards) }

// HasFlushJournal reports whether the release knows which portions in the WAL were flushed, when the manifest
// does not say so.
func (r *Release) HasFlushJournal() bool { return r.has(flushJournal) }

// HasLogRecords reports whether the release knows companions.
func (r *Release) HasLogRecords() bool { return r.has(logRecords) }
