package limits

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/setting"
)

// maxUsageDimensions limits the attributes that are looked up for each span.
const maxUsageDimensions = 16

// UsageDimension is an attribute by which /usage_metrics counts bytes.
type UsageDimension struct {
	Key string
	// OfResource and OfSpan say where the key is looked up. If both have it, the span's value counts.
	OfResource, OfSpan bool
	Label              string
}

var (
	notInLabel = regexp.MustCompile(`[^a-zA-Z0-9_]`)
	validLabel = regexp.MustCompile(`^_?[a-zA-Z0-9][a-zA-Z0-9_]*$`)
)

// UsageDimensions returns the parsed Ingest.UsageDimensions.
func (l *Limits) UsageDimensions() []UsageDimension { return l.usage }

func parseUsageDimensions(list []string) ([]UsageDimension, *setting.Violation) {
	bad := func(format string, args ...any) ([]UsageDimension, *setting.Violation) {
		return nil, &setting.Violation{Key: "ingest.usage_dimensions", Problem: fmt.Sprintf(format, args...)}
	}
	if len(list) > maxUsageDimensions {
		return bad("has %d attributes, and the maximum is %d", len(list), maxUsageDimensions)
	}
	var out []UsageDimension
	for _, text := range list {
		attribute, label, _ := strings.Cut(text, "=")
		d := UsageDimension{Key: strings.TrimSpace(attribute), Label: strings.TrimSpace(label)}
		if d.Key, d.OfResource = strings.CutPrefix(d.Key, "resource."); !d.OfResource {
			if d.Key, d.OfSpan = strings.CutPrefix(d.Key, "span."); !d.OfSpan {
				d.Key, d.OfResource, d.OfSpan = strings.TrimPrefix(d.Key, "."), true, true
			}
		}
		if d.Label == "" {
			d.Label = d.Key
		}
		if d.Label = notInLabel.ReplaceAllString(d.Label, "_"); d.Label != "" && d.Label[0] >= '0' && d.Label[0] <= '9' {
			d.Label = "_" + d.Label
		}
		if d.Key == "" || !validLabel.MatchString(d.Label) {
			return bad("%.80q: want an attribute and optionally a label, such as resource.service.name or span.team=team", text)
		}
		if slices.Contains([]string{"tenant", "tracker"}, d.Label) {
			return bad("%.80q: every series has the label %s already: choose another, as in %.80s=other_%[2]s", text, d.Label, attribute)
		}
		out = append(out, d)
	}
	return out, nil
}
