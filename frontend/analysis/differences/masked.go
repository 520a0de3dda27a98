package differences

import (
	"regexp"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/mask"
	"github.com/clewtrace/clew/internal/plural"
)

// Masked returns a cause that may be stored and sent. It has no secret, and names at most one customer, by an ID. It has
// no Condition if a value was masked. keys are attributes that name a customer, beside those whose names say so.
func (c Cause) Masked(keys []string) Cause {
	c.Operation = mask.Text(c.Operation)
	if c.Customers > 0 {
		return c
	}
	values := c.Values
	if values == nil {
		values = []string{c.Value}
	}
	var shown []string
	for _, v := range values {
		if c.Flag != "" {
			shown = append(shown, maskedVariant(c.Flag, v))
		} else {
			shown = append(shown, mask.Value(c.Attribute, v))
		}
	}
	isMasked := !slices.Equal(shown, values)
	areContacts := !slices.ContainsFunc(values, func(v string) bool { return !mask.IsContact(v) })
	areCustomers := areContacts || identifiesCustomer(c.Attribute, keys)
	if c.Flag == "" && areCustomers && (isMasked || len(values) > 1) {
		c.Customers = len(values)
		c.Value = plural.Of(c.Customers, "customer")
		c.Values = nil
		c.Condition = ""
	} else if isMasked {
		shown = slices.Compact(slices.Sorted(slices.Values(shown)))
		c.Value = anyOf(shown)
		c.Values = nil
		if len(shown) > 1 {
			c.Values = shown
		}
		c.Condition = ""
	}
	if attribute := mask.Text(c.Attribute); attribute != c.Attribute {
		c.Attribute = attribute
		c.Flag = mask.Text(c.Flag)
		c.Condition = ""
	}
	return c
}

// Masked returns a change that may be stored and sent.
func (c FlagChange) Masked() FlagChange {
	return FlagChange{mask.Text(c.Flag), maskedVariant(c.Flag, c.Variant), c.At}
}

var plainVariant = regexp.MustCompile(`^[a-zA-Z_-]{1,16}\d?$`)

// maskedVariant keeps a word such as "treatment", because a flag is often named after a feature such as email.
func maskedVariant(flag, variant string) string {
	if plainVariant.MatchString(variant) {
		return variant
	}
	return mask.Value(flag, variant)
}

// identifiesCustomer reports whether an attribute is one of some keys or another name for the same people, as user.email
// is beside user.id, or whether its own name says so under any prefix.
func identifiesCustomer(attribute string, keys []string) bool {
	own := KeyOf(attribute)
	isName := isID(attribute) || endsWith(attribute, "name", "username", "login", "email", "mail", "phone")
	isBesideKey := slices.ContainsFunc(keys, func(key string) bool {
		namespace := key[:strings.LastIndex(key, ".")+1]
		return own == key || isName && namespace != "" && strings.HasPrefix(own, namespace)
	})
	isPerson := endsWith(attribute, "username", "userid", "customerid", "email", "phone") ||
		isName && hasWord(attribute, "customer", "user", "enduser", "member", "buyer", "subscriber", "person")
	isOfSystem := hasWord(attribute, "db", "database", "process", "os", "cloud", "aws", "azure", "gcp", "agent")
	return isBesideKey || (isCustomer(attribute) || isPerson) && !isOfSystem
}
