package harness

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// AddressOf returns the address of the port whose name starts with a prefix, or "" if there is none.
func (p *Process) AddressOf(prefix string) string {
	for line := range strings.Lines(p.Log()) {
		if f := strings.Fields(line); strings.HasPrefix(line, prefix) {
			return f[len(f)-1]
		}
	}
	return ""
}

// Address returns the address of a port, given the name that the process prints for it.
func (p *Process) Address(t *testing.T, name string) string {
	t.Helper()
	m := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(name) + ` {2,}(\S+)$`).FindStringSubmatch(p.Log())
	if m == nil {
		t.Fatalf("no port for %s", name)
	}
	return m[1]
}

// RingMember is an ingester as /status/ring shows it.
type RingMember struct {
	Name, Condition string
	Share           float64
}

// RingOf returns the gossip address of a process and the ring members that it knows.
func (p *Process) RingOf(t *testing.T) (address string, members []RingMember) {
	t.Helper()
	_, body := Get(t, "http://"+p.Tempo+"/status/ring")
	var page struct {
		Address string
		Members []RingMember
	}
	if err := json.Unmarshal(body, &page); err != nil {
		t.Fatalf("%s: %v", body, err)
	}
	return page.Address, page.Members
}

// AwaitRing waits until each process knows the ingesters of want, such as "a
// ACTIVE, b dead".
func AwaitRing(t *testing.T, want string, all ...*Process) (members []RingMember) {
	t.Helper()
	for _, p := range all {
		testwait.NoError(t, "the ring is "+want, func() error {
			_, members = p.RingOf(t)
			var got []string
			for _, m := range members {
				got = append(got, m.Name+" "+m.Condition)
			}
			if text := strings.Join(got, ", "); text != want {
				return fmt.Errorf("it is %s", text)
			}
			return nil
		})
	}
	return members
}
