package ring

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

func TestHealthReachesTheOthers(t *testing.T) {
	l := newLab(t)
	a, b := l.start("a", "1"), l.start("b", "2")
	sees(t, "a ACTIVE, b ACTIVE", a, b)
	for _, tc := range []struct {
		health     Health
		committers int
	}{{Health{Faults: NoBucket | 1<<20, Withdrawn: Ingester, Heeds: true}, 1}, {Health{}, 2}} {
		a.SetHealth(tc.health)
		testwait.Until(t, fmt.Sprintf("b knows %+v", tc.health), func() bool {
			v := b.View()
			return v.Members()[0].Health == tc.health && len(v.Committers("acme")) == tc.committers && len(v.With(Ingester)) == 2
		})
	}
}

func TestLikeliestAddress(t *testing.T) {
	at := func(link, address string) ownAddress { return ownAddress{netip.MustParseAddr(address), link} }
	lo, docker, eth0, eth1, public := at("lo", "127.0.0.1"), at("docker0", "172.17.0.1"), at("eth0", "10.0.0.5"), at("eth1", "100.64.0.5"), at("eth2", "192.0.2.5")
	const head = "Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask\neth0\t0000000A\t00000000\t0001\t0\t0\t0\t00FFFFFF\n"
	routeBy := func(link string) string { return head + link + "\t00000000\t0100000A\t0003\t0\t0\t0\t00000000\n" }
	for _, tc := range []struct {
		own          []ownAddress
		routes, want string
	}{
		{[]ownAddress{lo, docker, eth0}, head, "10.0.0.5"},
		{[]ownAddress{lo, docker, eth0, eth1}, routeBy("eth1"), "100.64.0.5"},
		{[]ownAddress{public, docker, eth0}, routeBy("eth2"), "10.0.0.5"},
		{[]ownAddress{lo, public}, "", ""},
	} {
		if got := likeliestAddress(tc.own, defaultLink(tc.routes)); got != tc.want {
			t.Errorf("%v: %q, want %q", tc.own, got, tc.want)
		}
	}
}

func TestOnlyALostAddressIsAProblem(t *testing.T) {
	first, second := ownAddress{Addr: netip.MustParseAddr("10.0.0.5")}, ownAddress{Addr: netip.MustParseAddr("10.0.0.6")}
	w := addressWatch{advertised: first.Addr}
	for n, step := range []struct {
		own     ownAddress
		changed bool
	}{{second, false}, {first, false}, {second, true}, {first, false}} { // at first as behind a NAT
		if w.update([]ownAddress{step.own}); (w.problem != "") != step.changed {
			t.Errorf("step %d: the problem is %q", n, w.problem)
		}
	}
}
