package fromtempo

import (
	"cmp"
	"net"
	"strings"

	"github.com/clewtrace/clew/storage/backend/stores"
)

// members converts the gossip seed list. Clew always resolves a host name to all of its addresses, as
// Tempo does with the prefix dns+.
func members(c *converter, key string, v any) {
	list, ok := texts(v)
	if !ok {
		c.note(key, "is not a list of hosts")
		return
	}
	for _, m := range list {
		m = strings.TrimPrefix(m, "dns+")
		if strings.HasPrefix(m, "dnssrv") {
			c.note(key, "SRV records are not supported: set ring.join to a host:port whose host resolves to all members")
			continue
		}
		c.members = append(c.members, m)
	}
}

// join enables the ring if Tempo ran as a cluster member. Otherwise it removes the settings that apply
// only to a cluster.
func (c *converter) join() {
	const factor, port, label = "ingester.lifecycler.ring.replication_factor", "memberlist.bind_port", "memberlist.cluster_label"
	if c.members == nil && c.tempo["target"] == "" {
		for _, key := range []string{"ring.name", "ring.zone", "ring.advertise_host"} {
			delete(c.result.Settings, key)
		}
		return
	}
	if !stores.IsBucket(c.result.Settings["storage.backend"].Text) {
		c.note("memberlist.join_members", "the processes of a cluster share their blocks in a bucket: set storage.backend=s3 and storage.s3, then ring.enabled=true")
		return
	}
	const from = "memberlist.join_members"
	c.set("ring.enabled", from, "true")
	c.set("storage.cluster_id", label, cmp.Or(c.tempo[label], "clew"))
	if n := c.tempo[port]; n != "" {
		c.set("ring.port", port, n)
	}
	switch n := c.tempo[factor]; {
	case n == "" && c.newer:
		c.note(from, "Tempo 3 keeps new spans in Kafka, and Clew on the disks of 3 ingesters in different zones (ring.zone): set ring.replication_factor if there are fewer")
	case n == "" || n == "1":
		c.set("ring.replication_factor", factor, "1") // Tempo's default
		c.note(factor, "with 1, the newest spans are lost with the disk of an ingester: use 3, with ingesters in three zones")
	default:
		c.set("ring.replication_factor", factor, n)
	}
	var join []string
	for _, m := range c.members {
		if _, _, err := net.SplitHostPort(m); err != nil {
			m = net.JoinHostPort(strings.Trim(m, "[]"), cmp.Or(c.tempo[port], "7946"))
		}
		join = append(join, m)
	}
	if join != nil {
		c.result.Settings["ring.join"] = Setting{From: from, List: join}
	}
}
