package limits

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/derived"
)

// The limits of Metrics.Roles and Metrics.Outcomes.
const (
	maxRoles     = 100
	maxRoleBytes = 1000
)

// RoleRule is an entry of Metrics.Roles.
type RoleRule struct {
	Service, Operation Glob
	Role               derived.Role
}

// Glob is a name in which "*" stands for any text.
type Glob string

// Matches reports whether the glob stands for the whole of a name.
func (g Glob) Matches(name string) bool {
	part, rest, more := strings.Cut(string(g), "*")
	if !more {
		return name == part
	}
	name, found := strings.CutPrefix(name, part)
	for found {
		part, rest, more = strings.Cut(rest, "*")
		if !more {
			return strings.HasSuffix(name, part)
		}
		_, name, found = strings.Cut(name, part)
	}
	return false
}

// RoleRules returns the entries of Roles, in their order.
func (m *Metrics) RoleRules() []RoleRule {
	rules, _ := parseEntries("", m.Roles, parseRole) // a Source returns only valid limits
	return rules
}

// parseEntries parses the list of a key.
func parseEntries[Rule any](key string, list []string, parse func(string) (Rule, error)) (rules []Rule, _ *setting.Violation) {
	if len(list) > maxRoles {
		return nil, &setting.Violation{Key: key, Problem: fmt.Sprintf("has %d entries, but at most %d are allowed", len(list), maxRoles)}
	}
	for _, text := range list {
		if len(text) > maxRoleBytes {
			return nil, &setting.Violation{Key: key, Problem: fmt.Sprintf("%.80q: is longer than %d bytes", text, maxRoleBytes)}
		}
		rule, err := parse(text)
		if err != nil {
			return nil, &setting.Violation{Key: key, Problem: fmt.Sprintf("%.80q: %v", text, err)}
		}
		rules = append(rules, rule)
	}
	return rules, nil
}

var errRoleForm = errors.New(`want "SERVICE | OPERATION => ROLE", such as "checkout | GET /status => probe"`)

func parseRole(text string) (RoleRule, error) {
	operation, role, found := cutLast(text, "=>")
	rule := RoleRule{Role: derived.Role(strings.ToLower(strings.TrimSpace(role)))}
	rule.Service, rule.Operation = parseOperation(operation)
	switch {
	case !found || rule.Service == "" || rule.Operation == "":
		return RoleRule{}, errRoleForm
	case !slices.Contains(derived.Roles, rule.Role):
		return RoleRule{}, fmt.Errorf("there is no role %.40q: want request, probe, wait, repeat or none", rule.Role)
	}
	return rule, nil
}

// parseOperation takes "SERVICE | OPERATION", or an operation of all services.
func parseOperation(text string) (service, operation Glob) {
	before, after, named := strings.Cut(text, "|")
	if !named {
		return "*", Glob(strings.TrimSpace(text))
	}
	return Glob(strings.TrimSpace(before)), Glob(strings.TrimSpace(after))
}

func cutLast(text, separator string) (before, after string, found bool) {
	at := strings.LastIndex(text, separator)
	if at < 0 {
		return text, "", false
	}
	return text[:at], text[at+len(separator):], true
}
