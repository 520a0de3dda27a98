package main

import (
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// TestVerifySizeLimits gives byte limits with and without a unit, in each place that takes one.
func TestVerifySizeLimits(t *testing.T) {
	effort.Require(t, effort.Full)
	for value, refused := range map[string]bool{"500": true, "'500'": true, "1048575": true, "0": false, "1048576": false, "500B": false, "500GiB": false} {
		for _, c := range []struct{ key, value string }{{"retention_bytes", value}, {"tenant_retention_bytes", "{acme: " + value + "}"}} {
			for _, source := range [][]string{
				{"--set", "compactor." + c.key + "=" + c.value},
				{"--config", file(t, "compactor:\n  "+c.key+": "+c.value+"\n")},
			} {
				if source[0] == "--set" && c.value[0] == '\'' {
					continue // the shell removes quotes
				}
				_, err := clew(t, append([]string{"run", "--verify-config"}, source...)...)
				explains := err != nil && strings.Contains(err.Error(), "compactor."+c.key) && strings.Contains(err.Error(), "has no unit")
				if (err != nil) != refused || explains != refused {
					t.Errorf("%s %s by %s: %v", c.key, c.value, source[0], err)
				}
			}
		}
	}
}
