package tenant

import (
	"strings"
	"testing"
)

func TestCompanions(t *testing.T) {
	for _, id := range []ID{"a", "a|b", ID(strings.Repeat("x", MaxLength))} {
		logs := id.Logs()
		if id.IsLogs() || logs.Owner() != id || logs.Logs() != logs {
			t.Errorf("%s has the companion %s, whose owner is %s", id, logs, logs.Owner())
		}
		if _, err := ParseMany(string(logs)); err == nil {
			t.Errorf("a client may name %s", logs)
		}
		if got, err := ParseManyStored(string(logs)); err != nil || got != logs {
			t.Errorf("a peer that names %s gets %s, %v", logs, got, err)
		}
		for _, one := range logs.Each() {
			if _, err := ParseStored(string(one)); err != nil || !one.IsLogs() {
				t.Errorf("%s is no companion: %v", one, err)
			}
		}
	}
	for _, name := range []string{"~logs", "a~logs~logs", "a|b~logs", "a~logs|b", "a~logsb", "..~logs"} {
		if _, err := ParseManyStored(name); err == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}
