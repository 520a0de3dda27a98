// Package linkpattern parses the patterns that link a trace or a span to other tools. A pattern is a link
// text followed by a URL, both with placeholders in the syntax of the Jaeger UI:
//
//	Logs of #{k8s.pod.name} https://logs.example.com/?pod=#{k8s.pod.name}&from=#{startTime | add -1m | iso}
//
// The UI substitutes the values and escapes them.
package linkpattern

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"
)

// Pattern is a link with placeholders.
type Pattern struct {
	Text    []Part `json:"text"`
	Address []Part `json:"address"`
}

// Part is literal text or a placeholder.
type Part struct {
	Text string `json:"text,omitempty"`
	// Name is an attribute name, or a built-in name such as traceID.
	Name  string `json:"name,omitempty"`
	Steps []Step `json:"steps,omitempty"`
	// Place is the part of the URL that a placeholder is in: "host", "path", or "query" for everything
	// after the path.
	Place string `json:"place,omitempty" enum:"host,path,query"`
}

// MaxBytes is the maximum length of a pattern.
const MaxBytes = 4096

const example = "Logs https://logs.example.com/?q=#{traceID}"

var scheme = regexp.MustCompile(`(?:^|\s)(([A-Za-z][A-Za-z0-9+.-]*)://)`)

// Parse parses a pattern. Its errors say how to fix the pattern.
func Parse(pattern string) (Pattern, error) {
	if len(pattern) > MaxBytes {
		return Pattern{}, fmt.Errorf("it has %d bytes: make it no longer than %d", len(pattern), MaxBytes)
	}
	at := scheme.FindStringSubmatchIndex(pattern)
	if at == nil {
		return Pattern{}, fmt.Errorf("want a label and then an address with http:// or https://, such as %q", example)
	}
	if s := strings.ToLower(pattern[at[4]:at[5]]); s != "http" && s != "https" {
		return Pattern{}, fmt.Errorf("the address begins with %.20s://: only http:// and https:// are opened", s)
	}
	text := strings.TrimSuffix(strings.TrimSpace(pattern[:at[2]]), ":")
	if text == "" {
		return Pattern{}, fmt.Errorf("write the link's label before its address, such as %q", example)
	}
	var p Pattern
	var err error
	if p.Text, err = parts(text); err != nil {
		return Pattern{}, err
	}
	if p.Address, err = parts(strings.TrimSpace(pattern[at[2]:])); err != nil {
		return Pattern{}, err
	}
	return p, place(p.Address)
}

// foreign matches the placeholder syntaxes of other tools, which would not be substituted.
var foreign = regexp.MustCompile(`\$\{[\w.]+\}|\{\{ *[\w.]+ *\}\}`)

func parts(s string) (out []Part, err error) {
	for s != "" {
		text, rest, found := strings.Cut(s, "#{")
		if other := foreign.FindString(text); other != "" {
			return nil, fmt.Errorf("%.80s is not a placeholder: write #{NAME}, such as #{traceID} or #{k8s.pod.name}", other)
		}
		if text != "" {
			out = append(out, Part{Text: text})
		}
		if !found {
			break
		}
		inside, after, closed := strings.Cut(rest, "}")
		if !closed || strings.Contains(inside, "#{") {
			return nil, fmt.Errorf("#{%.40s lacks its }", inside)
		}
		p, err := placeholder(inside)
		if err != nil {
			return nil, fmt.Errorf("#{%.80s}: %w", inside, err)
		}
		out, s = append(out, p), after
	}
	return out, nil
}

// place records which part of the URL each placeholder is in. Anyone who sends spans controls the values,
// so it rejects patterns in which a value could choose where the link leads.
func place(address []Part) error {
	const mark = "\x00" // stands for a placeholder
	var host strings.Builder
	where := "host"
	for i := range address {
		text := address[i].Text
		if address[i].Name != "" {
			address[i].Place, text = where, mark
		} else if strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r == '\\' && where != "query" }) {
			return errors.New("the address has a line break, a tab or a backslash: write it in one line, with slashes")
		}
		if i == 0 {
			_, text, _ = strings.Cut(text, "://")
		}
		if where == "host" {
			end := strings.IndexAny(text+"/", "/?#")
			if host.WriteString(text[:end]); end < len(text) {
				where = "path"
			}
		}
		if strings.ContainsAny(text, "?#") {
			where = "query"
		}
	}
	u, err := url.Parse("http://" + strings.ReplaceAll(host.String(), mark, "x"))
	switch {
	case strings.Contains(host.String(), "@"):
		return errors.New("take the user and password out of the address: every user would see them")
	case err != nil || u.Hostname() == "":
		return errors.New("the address has no valid host: want one such as logs.example.com")
	}
	if i := strings.LastIndex(host.String(), mark); i >= 0 && strings.Count(strings.TrimRight(strings.Split(host.String()[i:], ":")[0], "."), ".") < 2 {
		return errors.New("span data could choose the host: its last two parts must be fixed, as in #{cluster}.example.com")
	}
	return nil
}
