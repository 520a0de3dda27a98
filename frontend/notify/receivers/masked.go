package receivers

import (
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/mask"
)

// Verbatim names the texts of an alert that are sent as they are, because the operator has written them or asked for
// them, or because the source has masked what spans have put in. All others are masked, so the zero value is safe.
type Verbatim struct {
	Labels      []string `json:"labels,omitempty"`
	Annotations []string `json:"annotations,omitempty"`
	Link        bool     `json:"link,omitempty"`
}

// Masked returns the details that may leave Clew. Routes and mutes see the original ones.
func (d Details) Masked() Details {
	d.Labels = maps.Clone(d.Labels)
	for name, value := range d.Labels {
		if !slices.Contains(d.Verbatim.Labels, name) {
			d.Labels[name] = mask.Text(value)
		}
	}
	d.Annotations = d.MaskedAnnotations()
	if !d.Verbatim.Link {
		d.Link = maskedLink(d.Link)
	}
	d.Service = mask.Text(d.Service)
	d.Environment = mask.Text(d.Environment)
	return d
}

// MaskedAnnotations returns those of Masked.
func (d *Details) MaskedAnnotations() map[string]string {
	masked := maps.Clone(d.Annotations)
	for name, text := range masked {
		switch {
		case slices.Contains(d.Verbatim.Annotations, name):
		case text == d.Link:
			masked[name] = maskedLink(text)
		default:
			masked[name] = trait.ReplaceAllStringFunc(mask.Text(text), maskedTrait)
		}
	}
	return masked
}

// trait matches the end of a sentence about a cause. The outbox may have such a sentence of a release that did not mask.
var trait = regexp.MustCompile(`( calls (?:to [^“”\n]{1,200}? )?ha(?:ve|d) )(\S+) (.+?)(\.(?: [A-Z]|\n|$))`)

func maskedTrait(found string) string {
	parts := trait.FindStringSubmatch(found)
	return parts[1] + parts[2] + " " + mask.Value(parts[2], parts[3]) + parts[4]
}

// maskedLink returns a link to Clew's UI without the parameters that masking would change. The page then shows more.
func maskedLink(link string) string {
	page, query, ok := strings.Cut(link, "?")
	if !ok {
		return link
	}
	kept := slices.DeleteFunc(strings.Split(query, "&"), func(parameter string) bool {
		_, escaped, _ := strings.Cut(parameter, "=")
		value, err := url.QueryUnescape(escaped)
		return err != nil || mask.Text(value) != value
	})
	return page + "?" + strings.Join(kept, "&")
}
