package usage

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/internal/configfile"
	"github.com/clewtrace/clew/storage/attrname"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/rollups/naming"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

const (
	// minSaving is the share of the bytes, or of the spans for health checks, from which a saving is named.
	minSaving = 0.01
	// A saving below both largeShare and largeBytes is negligible.
	largeShare, largeBytes = 0.2, 1e9
	// maxDropped and maxConditions limit the suggested attributes, and the conditions for health checks.
	maxDropped, maxConditions = 5, 12

	healthCheckRetention = time.Hour
	// Thinning keeps all traces for thinAfter, and then thinShare of those without errors.
	thinAfter, thinShare = 3 * 24 * time.Hour, 0.1
)

// Saving is data that need not be stored, with the configuration that removes it.
type Saving struct {
	// Kind is attribute, health-checks or thinning.
	Kind string `json:"kind"`
	// Text names the data. Text and File have code in backticks.
	Text string `json:"text"`
	// StoredBytes is what the data takes now, and Share is its part of all bytes.
	StoredBytes int64   `json:"storedBytes"`
	Share       float64 `json:"share"`
	MonthlyCost float64 `json:"monthlyCost,omitempty"`
	// Negligible is set below both 1 GB and 20 % of all bytes. The Usage page leaves such advice out.
	Negligible bool `json:"negligible,omitempty"`
	// Effect says what the configuration does, and what is lost.
	Effect string `json:"effect"`
	// NeededFor says what Clew's pages lose without the attribute. It is absent if they do not read it.
	NeededFor string `json:"neededFor,omitempty"`
	// Config is YAML for File. It repeats the current entries of the list that it replaces.
	File   string `json:"file"`
	Config string `json:"config"`

	spanShare float64 // of health checks, which cost more to receive than to store
}

// savings returns the suggestions, the largest first. Rules are suggested only if the current ones are known.
func (s *Service) savings(t tenant.ID, all *sums, blocks []blockUsage, a axis, rules []retention.RuleUsage, rulesKnown bool) []Saving {
	out := s.dropAttributes(t, all)
	if rules = slices.DeleteFunc(slices.Clone(rules), func(r retention.RuleUsage) bool { return r.Kind != retention.KindRule }); rulesKnown {
		out = append(out, s.expireHealthChecks(t, all, rules)...)
		if len(rules) == 0 {
			out = append(out, s.thin(t, all, blocks, a)...)
		}
	}
	for i := range out {
		out[i].Share, out[i].MonthlyCost = ratio(float64(out[i].StoredBytes), all.total.stored), s.cost(out[i].StoredBytes)
		out[i].Negligible = out[i].StoredBytes < largeBytes && max(out[i].Share, out[i].spanShare) < largeShare
	}
	slices.SortStableFunc(out, func(a, b Saving) int { return cmp.Compare(b.StoredBytes, a.StoredBytes) })
	return out
}

func percent(part, all float64) string { return fmt.Sprintf("%.0f %%", 100*ratio(part, all)) }

// dropScopes maps the prefixes of attributes to the scopes of limits.Rules.
var dropScopes = map[string]limits.Scope{"span": limits.Span, "resource": limits.Resource, "event": limits.Event, "link": limits.Link, "instrumentation": limits.Instrumentation}

// identifying are the attributes by which Clew tells services and namespaces apart.
var identifying = []string{"resource.service.name", "resource.service.namespace", "resource." + semconv.K8sNamespace}

func (s *Service) dropAttributes(t tenant.ID, all *sums) []Saving {
	out, own, rows, services := []Saving{}, s.o.Limits.Of(t), all.rows[ByAttribute], all.mainServices()
	for _, k := range largestFirst(rows) {
		bytes, name := rows[k].stored, k.name.name
		if len(out) == maxDropped || bytes < minSaving*all.total.stored {
			break
		}
		scope, key, _ := strings.Cut(name, ".")
		// A pattern cannot name a key with a *, and U+FFFD stands for bytes that YAML cannot hold.
		if k.name.summary || key == "" || strings.ContainsAny(key, "*`\uFFFD") || slices.Contains(identifying, name) || scope == "span" && operationKeys()[key] ||
			own.Rules() != nil && own.Rules().Of(dropScopes[scope], []byte(key)) == limits.Drop {
			continue
		}
		shown := "`" + strings.TrimPrefix(name, "span.") + "`"
		text := fmt.Sprintf("%s is %s of all bytes", shown, percent(bytes, all.total.stored))
		if main, ok := services[k.name]; ok && all.services[main].stored >= 0.99*bytes {
			text = fmt.Sprintf("%s of %s is %s of all bytes", shown, main.service.name, percent(bytes, all.total.stored))
		} else if ok && all.services[main].stored >= bytes/2 {
			text += fmt.Sprintf(", and %s sends %s of it", main.service.name, percent(all.services[main].stored, bytes))
		}
		saving := Saving{Kind: "attribute", Text: text, StoredBytes: int64(math.Round(bytes)), NeededFor: neededFor(key, own),
			Effect: "New spans of all services are stored without this attribute, so no query or page can use it. Stored spans keep it until their retention ends."}
		if saving.NeededFor != "" {
			saving.Effect = "Clew needs it for " + saving.NeededFor + ". " + saving.Effect
		}
		saving.File, saving.Config = s.dropConfig(t, append(slices.Clone(own.Ingest.DropAttributes), attrname.Format(scope, key)))
		if own.Logs.Mode == "auto" && own.KeepsLogText() {
			saving.Config += "\n  logs:\n    mode: enabled # keeps the text of log records, which may hold dropped values"
		}
		out = append(out, saving)
	}
	return out
}

// neededFor returns what Clew shows with an attribute, by convention or by a tenant's settings, or "".
func neededFor(key string, own *limits.Limits) string {
	isKey := func(scoped string) bool {
		_, name, _ := strings.Cut(strings.TrimSpace(scoped), ".")
		return name == key
	}
	rules := own.Derived()
	switch {
	case slices.Contains(rules.EnvironmentKeys(), key):
		return semconv.ForPlaces
	case isKey(rules.Config().WeightAttribute):
		return "estimating all calls from the sampled ones"
	case slices.ContainsFunc(own.Metrics.Attributes, isKey):
		return "a label of its metrics, which alerts may use"
	}
	purpose := semconv.NeededFor(key)
	for _, a := range naming.Attributes {
		if purpose == "" && slices.Contains(a.Keys, key) {
			return semconv.ForPeers
		}
	}
	if purpose == "" && derived.IsFactKey(key) {
		return "telling requests from probes, waits and repeats"
	}
	return purpose
}

// dropConfig returns the YAML that sets a tenant's drop_attributes, and where it belongs.
func (s *Service) dropConfig(t tenant.ID, attributes []string) (file, config string) {
	file, config = "the configuration file", "limits:\n"
	if s.o.Multitenancy || s.o.LimitsFile {
		file, config = "the overrides file, which `limits.file` names", yamlText(string(t))+":\n"
	}
	config += "  ingest:\n    drop_attributes:"
	for _, a := range attributes {
		config += "\n      - " + yamlText(configfile.Escape(a)) // a sender must not name a variable of the server
	}
	return file, config
}

// yamlText returns a text as a YAML scalar on one line.
func yamlText(text string) string {
	n := yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
	if strings.ContainsFunc(text, unicode.IsControl) {
		n.Style = yaml.DoubleQuotedStyle
	}
	b, err := yaml.Marshal(&n)
	if line := strings.TrimSuffix(string(b), "\n"); err == nil && !strings.Contains(line, "\n") {
		return line
	}
	return strconv.Quote(text)
}

func (s *Service) expireHealthChecks(t tenant.ID, all *sums, rules []retention.RuleUsage) []Saving {
	if kept := s.o.Retention(t); kept != 0 && kept <= healthCheckRetention && len(rules) == 0 {
		return nil
	}
	var sum amount
	var conditions []string
	for _, k := range largestFirst(all.healthChecks) {
		ruled := slices.ContainsFunc(rules, func(r retention.RuleUsage) bool { return strings.Contains(bare(r.Query), bare(k.name.name)) })
		if !k.name.summary && !ruled && len(conditions) < maxConditions {
			conditions = append(conditions, k.name.name)
			sum.add(*all.healthChecks[k])
		}
	}
	if len(conditions) == 0 || sum.spans < minSaving*all.total.spans {
		return nil
	}
	condition := strings.Join(conditions, " || ")
	if len(conditions) > 1 {
		condition = "(" + condition + ")"
	}
	rule := retention.RuleUsage{Name: "health checks", Query: "{ nestedSetParent < 0 && status != error && " + condition + " }", Retention: healthCheckRetention, Share: 1}
	return []Saving{{Kind: "health-checks", Text: fmt.Sprintf("Health checks are %s of spans, and %s of all bytes", percent(sum.spans, all.total.spans), percent(sum.stored, all.total.stored)),
		StoredBytes: int64(math.Round(sum.stored)),
		spanShare:   ratio(sum.spans, all.total.spans),
		Effect:      "Successful health checks are kept for one hour. Rates, errors and latencies still count them. The rule takes effect a day after it is added.",
		File:        rulesFile, Config: s.rulesConfig(t, append([]retention.RuleUsage{rule}, rules...))}}
}

// bare removes the characters in which the stored form of a query may differ from the written one.
var bare = strings.NewReplacer(" ", "", `"`, "", "`", "", "(", "", ")", "").Replace

// thin suggests keeping only a share of the older traces without errors.
func (s *Service) thin(t tenant.ID, all *sums, blocks []blockUsage, a axis) []Saving {
	kept, old := retention.OrForever(s.o.Retention(t)), 0.0
	if a.within.to = min(a.within.to, time.Now().Add(-thinAfter).UnixMilli()); kept <= thinAfter || a.within.to <= a.within.from {
		return nil
	}
	for _, p := range scale(blocks, a, &Request{}) {
		for i := range p.origins {
			if o := &p.origins[i]; !o.failed && !o.service.summary {
				old += p.totals[i].stored * p.size[i].stored
			}
		}
	}
	saved := old * (1 - thinShare)
	if saved == 0 || saved < minSaving*all.total.stored {
		return nil
	}
	return []Saving{{Kind: "thinning", Text: fmt.Sprintf("Traces without errors that are older than 3 days are %s of all bytes", percent(old, all.total.stored)),
		StoredBytes: int64(math.Round(saved)),
		Effect:      "After 3 days, only traces with errors and 10 % of the others are kept. Rates, errors, latencies and the service graph stay exact. The rules take effect a day after they are added.",
		File:        rulesFile, Config: s.rulesConfig(t, []retention.RuleUsage{
			{Name: "errors", Query: "{ status = error }", Retention: kept, Share: 1},
			{Name: "sample", Query: "{}", Retention: kept, Share: thinShare},
			{Name: "everything", Query: "{}", Retention: thinAfter, Share: 1},
		})}}
}

const rulesFile = "the file that `compactor.retention_rules_file` names"

// rulesConfig returns the YAML of a tenant's retention rules.
func (s *Service) rulesConfig(t tenant.ID, rules []retention.RuleUsage) string {
	lines, indent := []string{"rules:"}, "  "
	if s.o.Multitenancy {
		lines, indent = []string{"tenants:", "  " + yamlText(string(t)) + ":"}, "    "
	}
	for _, r := range rules {
		fields := []string{"query: " + yamlText(r.Query), "retention: " + durationText(r.Retention)}
		if r.Name != "" {
			fields = slices.Insert(fields, 0, "name: "+yamlText(r.Name))
		}
		if r.Share < 1 {
			fields = append(fields, "share: "+strconv.FormatFloat(math.Round(r.Share*1e6)/1e4, 'f', -1, 64)+"%")
		}
		lines = append(lines, indent+"- "+strings.Join(fields, "\n  "+indent))
	}
	return strings.Join(lines, "\n")
}

func durationText(d time.Duration) string {
	switch day := 24 * time.Hour; {
	case d == retention.Forever:
		return "forever"
	case d%day == 0:
		return fmt.Sprintf("%dd", d/day)
	case d%time.Hour == 0:
		return fmt.Sprintf("%dh", d/time.Hour)
	}
	return d.String()
}
