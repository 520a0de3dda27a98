package integration

import (
	"encoding/json"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/testwait"
)

// ringMember is an ingester as /status/ring shows it.
type ringMember struct {
	Name, Condition string
	Share           float64
}

// ringOf returns the address of gossip of a process, and whom it knows.
func (p *process) ringOf(t *testing.T) (address string, members []ringMember) {
	t.Helper()
	_, body := get(t, "http://"+p.tempo+"/status/ring")
	var page struct {
		Address string
		Members []ringMember
	}
	if err := json.Unmarshal(body, &page); err != nil {
		t.Fatalf("%s: %v", body, err)
	}
	return page.Address, page.Members
}

// awaitRing waits until each process knows the ingesters of want, such as "a
// ACTIVE, b dead".
func awaitRing(t *testing.T, want string, all ...*process) (members []ringMember) {
	t.Helper()
	for _, p := range all {
		testwait.NoError(t, "the ring is "+want, func() error {
			_, members = p.ringOf(t)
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

// TestRingOfProcesses kills one of three processes and starts it again, then
// restarts each in turn: all have their places again, and the others never lack a
// quorum.
func TestRingOfProcesses(t *testing.T) {
	inOtherProcesses(t)
	t.Parallel()
	server := s3test.Start(t)
	names := []string{"a", "b", "c"}
	dirs, running, join := map[string]string{}, map[string]*process{}, ""
	launch := func(name string) {
		if dirs[name] == "" {
			dirs[name] = t.TempDir()
		}
		running[name] = start(t, dirs[name], append(onS3(server), "--set", "ring.enabled=true", "--set", "ring.port=0",
			"--set", "ring.name="+name, "--set", "ring.zone="+name, "--set", fmt.Sprintf("ring.join=[%s]", join))...)
		address, _ := running[name].ringOf(t)
		join = strings.TrimPrefix(join+", "+address, ", ")
	}
	others := func(name string) (out []*process) {
		for _, n := range names {
			if n != name {
				out = append(out, running[n])
			}
		}
		return out
	}
	for _, n := range names {
		launch(n)
	}
	const whole = "a ACTIVE, b ACTIVE, c ACTIVE"
	first := awaitRing(t, whole, others("")...)

	running["b"].stop(t, syscall.SIGKILL)
	awaitRing(t, "a ACTIVE, b dead, c ACTIVE", others("b")...)
	launch("b")
	awaitRing(t, whole, others("")...)
	for i, n := range names {
		running[n].stop(t, syscall.SIGTERM)
		awaitRing(t, strings.Replace(whole, n+" ACTIVE", n+" stopped", 1), others(n)...)
		for _, p := range others(n) {
			if code, body := get(t, "http://"+p.tempo+"/ready"); code != 200 || !strings.Contains(string(body), "2 replicas instead of 3") {
				t.Errorf("while %s restarts: %d %s", n, code, body)
			}
		}
		launch(n)
		if now := awaitRing(t, whole, others("")...); now[i] != first[i] {
			t.Errorf("%s was %+v, is %+v", n, first[i], now[i])
		}
	}
}
