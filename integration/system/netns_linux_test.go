package system

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
)

// network is a switch with hosts on it, each a network namespace with one address.
// The test is on the switch too.
type network struct {
	t      *testing.T
	bridge string
	subnet string // the first three bytes of all addresses
	hosts  int
}

// host is where processes run that share an address.
type host struct {
	network *network
	name    string // of the namespace
	addr    string
}

// networks counts the networks of this process from an arbitrary start, so that no two have the same
// addresses.
var networks = rand.Uint32()

// newNetwork creates a network that is removed when the test ends. It needs root and nftables.
func newNetwork(t *testing.T) *network {
	t.Helper()
	lacks := ""
	if os.Getuid() != 0 {
		lacks = "root"
	}
	for _, tool := range []string{"ip", "nft"} {
		if _, err := exec.LookPath(tool); err != nil {
			lacks = "the program " + tool + ": integration/netns.sh installs it"
		}
	}
	if lacks != "" {
		t.Fatalf("processes cannot be cut off from each other without %s", lacks)
	}
	id := atomic.AddUint32(&networks, 1) % (128 << 8)
	n := &network{t: t, bridge: fmt.Sprintf("clew%04x", id), subnet: fmt.Sprintf("10.%d.%d", 64+id>>8, id&0xff)}
	t.Cleanup(func() { n.ip("link del " + n.bridge) })
	n.ip("link add "+n.bridge+" type bridge", "addr add "+n.gateway()+"/24 dev "+n.bridge, "link set "+n.bridge+" up")
	return n
}

// gateway is the address of the test.
func (n *network) gateway() string { return n.subnet + ".254" }

// ip runs commands of ip.
func (n *network) ip(commands ...string) { n.tool(commands, "ip", "-batch", "-") }

func (n *network) tool(lines []string, name string, args ...string) {
	n.t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Stdin = strings.NewReader(strings.Join(lines, "\n") + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		n.t.Fatalf("%s %s: %q: %v: %s", name, strings.Join(args, " "), lines, err, out)
	}
}

// host adds a host to the network.
func (n *network) host() *host {
	n.t.Helper()
	n.hosts++
	cable := fmt.Sprintf("%s-%d", n.bridge, n.hosts)
	h := &host{n, cable, fmt.Sprintf("%s.%d", n.subnet, n.hosts)}
	n.t.Cleanup(func() { n.ip("netns del " + h.name) })
	n.ip("netns add "+h.name,
		"link add "+cable+" type veth peer name eth0 netns "+h.name,
		"link set "+cable+" master "+n.bridge+" up")
	n.tool([]string{"addr add " + h.addr + "/24 dev eth0", "link set lo up", "link set eth0 up"}, "ip", "-n", h.name, "-batch", "-")
	return h
}

// command returns a command that runs on the host, and ends with the test in every case.
func (h *host) command(bin string, args ...string) *exec.Cmd {
	cmd := exec.Command("ip", append([]string{"netns", "exec", h.name, bin}, args...)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// drops makes the host silently drop incoming or outgoing packets that match an nftables rule, such as "ip
// saddr 10.1.2.3", until heals is called.
func (h *host) drops(in, out string) {
	h.network.t.Helper()
	lines := []string{"table inet fault {"}
	for hook, match := range map[string]string{"input": in, "output": out} {
		if match != "" {
			lines = append(lines, fmt.Sprintf("chain %s { type filter hook %[1]s priority 0; %s drop; }", hook, match))
		}
	}
	h.network.tool(append(lines, "}"), "ip", "netns", "exec", h.name, "nft", "-f", "-")
}

// cut takes the host off the network.
func (h *host) cut() { h.drops(`iif "eth0"`, `oif "eth0"`) }

// deafTo drops the packets from other hosts to this one, but not those in the other direction.
func (h *host) deafTo(others ...*host) {
	var addrs []string
	for _, o := range others {
		addrs = append(addrs, o.addr)
	}
	h.drops("ip saddr { "+strings.Join(addrs, ", ")+" }", "")
}

// heals removes the rules that drops added.
func (h *host) heals() {
	h.network.tool([]string{"delete table inet fault"}, "ip", "netns", "exec", h.name, "nft", "-f", "-")
}
