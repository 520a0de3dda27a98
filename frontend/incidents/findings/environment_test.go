package findings

import (
	"strings"
	"testing"
)

func TestNamesLikeProduction(t *testing.T) {
	for want, names := range map[bool]string{
		true:  "production Production PRODUCTION prod PROD prd live prod-eu eu-prod prod2 shop_prod_1 us.prod euProd prodEU casino-prod",
		false: "preprod pre-prod PreProd nonprod non_production eu-nonprod staging product-page reproduce delivery oliver pr-17 dev",
	} {
		for name := range strings.FieldsSeq(names) {
			if IsNamedLikeProduction(name) != want {
				t.Errorf("%s: got %t", name, !want)
			}
		}
	}
}
