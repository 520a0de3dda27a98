package stored

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// Erase removes from the stored rules what a deletion covers, and returns the IDs of the rules that it changed.
// It is idempotent. It needs the record's query, so it must first be called while the record is matching.
//
//	a whole tenant                        removes the rules
//	an attribute of all spans             erases the values that rules compare it with
//	all spans with an attribute's value   erases that value from the rules that name it
//
// Any other deletion leaves spans with the same values, so the rules stay as they are. So do rules that were
// saved after the deletion took effect. The tenant's rules say which attributes name its environments,
// and its metrics which attributes are labels.
func Erase(ctx context.Context, store backend.Store, id tenant.ID, r *deletion.Record, rules *derived.Rules, metrics *limits.Metrics) (changed []string, err error) {
	if !affectsRules(r) {
		return nil, nil
	}
	doc := listDoc(id)
	doc.Recover = func(err error) (List, bool) { return List{}, r.DeletesTenant() && isUnreadable(err) }
	_, err = change(ctx, store, doc, func(all []*Rule) ([]*Rule, error) {
		kept, ids := afterDeletion(all, r, rules, metrics)
		if len(ids) > 0 { // a retry may see its own result
			changed = ids
		}
		return kept, nil
	})
	return changed, err
}

// Preview returns the IDs of the rules that Erase would change.
func Preview(ctx context.Context, store backend.Store, r *deletion.Record, rules *derived.Rules, metrics *limits.Metrics) (changed []string, err error) {
	if !affectsRules(r) {
		return nil, nil
	}
	list, err := Load(ctx, store, r.Tenant)
	_, changed = afterDeletion(list.Rules, r, rules, metrics)
	return changed, err
}

func affectsRules(r *deletion.Record) bool {
	if r.DeletesTenant() {
		return !r.Match.DocumentsDeleted
	}
	return len(deletedValues(r)) > 0
}

// afterDeletion returns the rules as a deletion leaves them, and the IDs of those that it changes or removes.
func afterDeletion(all []*Rule, r *deletion.Record, rules *derived.Rules, metrics *limits.Metrics) (kept []*Rule, changed []string) {
	deleted := withEnvironments(deletedValues(r), rules)
	_, attributeLabels := metrics.Dimensions()
	labelIsAttribute := slices.Contains(attributeLabels, promnames.LabelEnvironment)
	for _, rule := range all {
		next := rule
		switch {
		case !r.Hidden.IsZero() && rule.At > r.Hidden.UnixMilli():
		case r.DeletesTenant():
			next = nil
		default:
			next = rule.without(deleted, labelIsAttribute)
		}
		if next != rule {
			changed = append(changed, rule.ID)
		}
		if next != nil {
			kept = append(kept, next)
		}
	}
	return kept, changed
}

// deletedValue is a value of an attribute. An empty key stands for every attribute, and an empty value for every value.
type deletedValue struct {
	key, value string
	// sparesResources is set if the attribute is in another scope.
	sparesResources bool
}

// environmentField is the key of a deletedValue that is an environment, whichever attribute names it.
const environmentField = "span:environment"

// withEnvironments adds the environments that some values name.
func withEnvironments(deleted []deletedValue, rules *derived.Rules) []deletedValue {
	all := slices.Clone(deleted)
	for _, d := range deleted {
		namesEnvironments := !d.sparesResources && slices.Contains(rules.EnvironmentKeys(), d.key)
		if d.key == "" || d.key == environmentField || namesEnvironments {
			all = append(all, deletedValue{key: environmentField, value: derived.EnvironmentNamed(d.value)})
		}
	}
	return all
}

func deletedValues(r *deletion.Record) []deletedValue {
	attribute, _ := redaction.ParseAttribute(r.Attribute) // it was checked when the deletion was requested
	sparesResources := attribute.Scope != redaction.AnyScope && attribute.Scope != storage.OfResource
	if r.Kind == deletion.All && attribute.Key != "" {
		return []deletedValue{{key: attribute.Key, sparesResources: sparesResources}}
	}
	q, err := traceql.Parse(r.Query)
	allTimes := r.Start == 0 && (r.End == 0 || int64(r.End) >= r.Created.UnixNano())
	if r.Kind != deletion.ByQuery || !allTimes || err != nil || q.Pipeline == nil || len(q.Pipeline.Stages) != 1 {
		return nil
	}
	if f, ok := q.Pipeline.Stages[0].(*traceql.Filter); ok {
		// If only an attribute is redacted, the values of other attributes stay.
		values := slices.DeleteFunc(alternatives(f.Expr), func(d deletedValue) bool { return r.Attribute != "" && d.key != attribute.Key })
		for i := range values {
			values[i].sparesResources = values[i].sparesResources || sparesResources
		}
		return values
	}
	return nil
}

// alternatives returns the values that each satisfy a condition on their own. It leaves out the names of services,
// because whoever deletes the traces of a service still wants its alerts.
func alternatives(e traceql.FieldExpr) []deletedValue {
	if has, ok := e.(*traceql.Has); ok && has.Value != "" {
		if has.Key == nil {
			return []deletedValue{{value: has.Value}}
		}
		e = &traceql.Binary{Op: traceql.OpEqual, L: &traceql.Field{Name: *has.Key}, R: &traceql.Literal{Value: traceql.Value{Type: traceql.String, S: has.Value}}}
	}
	b, ok := e.(*traceql.Binary)
	if !ok {
		return nil
	}
	if b.Op == traceql.OpOr {
		return append(alternatives(b.L), alternatives(b.R)...)
	}
	f, isField := b.L.(*traceql.Field)
	v, isValue := b.R.(*traceql.Literal)
	if b.Op != traceql.OpEqual || !isField || !isValue || strings.HasPrefix(f.Name, "service.name") {
		return nil
	}
	sparesResources := f.Scope != traceql.ScopeNone && f.Scope != traceql.ScopeResource
	switch {
	case *f == traceql.Field{Intrinsic: traceql.SpanEnvironment} && v.Value.S != "":
		return []deletedValue{{key: environmentField, value: v.Value.S}}
	case f.Intrinsic != traceql.NotIntrinsic:
	case v.Value.Type == traceql.String && v.Value.S != "":
		return []deletedValue{{f.Name, v.Value.S, sparesResources}}
	case v.Value.Type == traceql.Int:
		return []deletedValue{{f.Name, v.Value.String(), sparesResources}}
	}
	return nil
}

// comparison matches a field or label with the literal that it is compared with, in PromQL and TraceQL, and the
// same in has() and tag(). It also matches other strings, so that it does not look inside them.
var comparison = regexp.MustCompile(`(?:((?:[\w./:-]|` + stringLiteral + `)+)\s*(?:=~|!~|!=|=)|\btag\(\s*(` + stringLiteral + `)\s*,|\b(has)\()\s*(` + stringLiteral + `|-?\d+\b)|` + stringLiteral)

const stringLiteral = `(?:"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|` + "`[^`]*`)"

var (
	separators = regexp.MustCompile(`[^a-zA-Z0-9]+`)
	scope      = regexp.MustCompile(`^(parent\.)?((span|resource|event|link|instrumentation|trace)?\.)?`)
)

// asLabel returns the same text for an attribute's key and for its PromQL label.
func asLabel(key string) string { return strings.Trim(separators.ReplaceAllString(key, "_"), "_") }

// isEnvironment reports whether the left side of a comparison is the environment of spans. An attribute in TraceQL
// always has a dot.
func isEnvironment(field string, labelIsAttribute bool) bool {
	switch strings.Trim(field, "\"'`") {
	case environmentField, "parent." + environmentField, asLabel(environmentField):
		return true
	case promnames.LabelEnvironment:
		return !labelIsAttribute
	}
	return false
}

const erasedText = "***"

// eraseInQuery returns a query without the deleted values that it names, and those values.
func eraseInQuery(query string, deleted []deletedValue, labelIsAttribute bool) (_ string, values []string) {
	query = comparison.ReplaceAllStringFunc(query, func(text string) string {
		m := comparison.FindStringSubmatch(text)
		key, anyKey, literal := asLabel(scope.ReplaceAllString(m[1], "")+m[2]), m[3] != "", m[4]
		value, err := strconv.Unquote(literal)
		if err != nil {
			value = strings.Trim(literal, `'"`)
		}
		covers := func(d deletedValue) bool {
			sameKey := asLabel(d.key) == key
			switch {
			case d.key == environmentField:
				sameKey = isEnvironment(m[1], labelIsAttribute)
			case d.sparesResources && strings.HasPrefix(m[1], "resource."):
				sameKey = false
			}
			if d.value == "" {
				return sameKey
			}
			return d.value == value && (anyKey || d.key == "" || sameKey)
		}
		if value == "" || value == erasedText || key == "service" || key == "service_name" || !slices.ContainsFunc(deleted, covers) {
			return text
		}
		values = append(values, value)
		return strings.TrimSuffix(text, literal) + strconv.Quote(erasedText)
	})
	return query, values
}

func isDeletedEnvironment(name string, deleted []deletedValue) bool {
	if name == "" || name == erasedText || name == derived.NoEnvironment {
		return false
	}
	return slices.Contains(deleted, deletedValue{key: environmentField, value: derived.EnvironmentNamed(name)}) || slices.Contains(deleted, deletedValue{key: environmentField})
}

// without returns a copy of a rule without the deleted values that it names, or the rule itself if it names none.
// labelIsAttribute says that the tenant's span metrics have an attribute as the label environment.
func (r *Rule) without(deleted []deletedValue, labelIsAttribute bool) *Rule {
	c := *r
	var values []string
	if r.Alert != nil {
		c.Alert = new(*r.Alert)
		c.Alert.Query, values = eraseInQuery(r.Alert.Query, deleted, labelIsAttribute && !r.ReadsEnvironments)
	}
	if isDeletedEnvironment(r.Environment, deleted) {
		c.Environment, values = erasedText, append(values, r.Environment)
	}
	if len(values) == 0 {
		return r
	}
	slices.SortFunc(values, func(a, b string) int { return len(b) - len(a) }) // one may contain another
	erase := func(text string) string {
		for _, v := range values {
			text = strings.ReplaceAll(text, v, erasedText)
		}
		return text
	}
	c.Name, c.Labels, c.Annotations, c.Erased, c.Revision = erase(r.Name), maps.Clone(r.Labels), maps.Clone(r.Annotations), true, r.Revision+1
	for _, texts := range []map[string]string{c.Labels, c.Annotations} {
		for name, text := range texts {
			texts[name] = erase(text)
		}
	}
	return &c
}
