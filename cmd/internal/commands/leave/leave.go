// Package leave is clew leave, which prepares an ingester to be stopped or removed.
package leave

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/cmd/internal/pages"
	"github.com/clewtrace/clew/gateway/kube"
	"github.com/clewtrace/clew/internal/cluster/certs"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/wait"
)

// NewCommand returns clew leave.
func NewCommand() *cobra.Command {
	var o config.Flags
	var set string
	cmd := &cobra.Command{
		Use: "leave", Short: "Remove the local ingester from its cluster before stopping it", Args: cobra.NoArgs,
		Long: `Permanently remove the ingester on this machine from its cluster. Use the same
configuration as the ingester. When the command ends, all of its spans are in
blocks: you can stop it and delete its data directory.

With --stateful-set, the command is a Kubernetes preStop hook. An ingester that
will be restarted keeps its place in the ring and its WAL. It only waits until the
ingesters of all other zones are active, in case pods of several zones are deleted
at the same time. INGESTER_SETS may list the StatefulSets of all zones, separated
by spaces. An ingester that will not be restarted leaves permanently.`,
		Example: `  clew leave --config /etc/clew/clew.yaml`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := o.Load(cmd.Flags())
			if err != nil {
				return err
			}
			l, err := newLeaver(c)
			if err != nil {
				return err
			}
			if set != "" {
				peers, err := peersOfRestart(cmd.Context(), c, set)
				if peers != nil {
					return l.awaitOtherZones(cmd.Context(), peers)
				}
				if err != nil { // leaving permanently takes longer, but is always safe
					fmt.Fprintln(cmd.ErrOrStderr(), "clew: cannot tell whether the pod will be restarted, so the ingester leaves permanently:", err)
				}
			}
			return l.leave(cmd.Context(), cmd.OutOrStdout())
		},
	}
	o.RegisterOffline(cmd.Flags())
	host := cmd.Flags().Lookup("listen-host")
	host.Hidden, host.Usage = false, "address on which the ingester listens (key listen_host)"
	cmd.Flags().StringVar(&set, "stateful-set", "", "the StatefulSet of this pod: leave permanently only if it will not restart the pod")
	return cmd
}

// peersOfRestart asks Kubernetes whether this pod will be restarted. It returns nil if not.
func peersOfRestart(ctx context.Context, c *config.Config, set string) (*zonePeers, error) {
	server, err := kube.Open("")
	if err != nil {
		return nil, err
	}
	namespace, err := kube.Namespace()
	if err != nil {
		return nil, err
	}
	pod, err := c.Ring.MemberName()
	if err != nil {
		return nil, err
	}
	back, err := server.PodReturns(ctx, namespace, set, pod)
	if !back {
		return nil, err
	}
	read := func(name string) (*kube.StatefulSet, error) { return server.StatefulSet(ctx, namespace, name) }
	return newZonePeers(read, strings.Fields(os.Getenv("INGESTER_SETS"))), nil
}

// zonePeers knows which ingesters should run. The ring cannot tell, because it forgets those that stay down.
type zonePeers struct {
	read func(set string) (*kube.StatefulSet, error)
	pods map[string][]string // by StatefulSet, as last read
}

func newZonePeers(read func(string) (*kube.StatefulSet, error), sets []string) *zonePeers {
	z := &zonePeers{read: read, pods: map[string][]string{}}
	for _, set := range sets {
		z.pods[set] = nil
	}
	return z
}

// active reports whether every pod of the other zones' StatefulSets is an active member of the ring.
func (z *zonePeers) active(st *ring.Status) bool {
	for i := range st.Members {
		m := &st.Members[i]
		set := kube.SetOf(m.Name)
		if set != "" && slices.Contains(m.Roles, "ingester") && !slices.Contains(z.pods[set], m.Name) {
			z.pods[set] = append(z.pods[set], m.Name)
		}
	}
	delete(z.pods, kube.SetOf(st.Name))
	all := true
	for name := range z.pods {
		set, err := z.read(name)
		switch {
		case err == nil:
			z.pods[name] = set.PodNames()
		case kube.HasCode(err, http.StatusNotFound), kube.HasCode(err, http.StatusForbidden): // a removed zone also leaves the Role
			z.pods[name] = nil
		}
		for _, pod := range z.pods[name] {
			all = all && isActive(st, pod)
		}
	}
	return all
}

func isActive(st *ring.Status, name string) bool {
	return slices.ContainsFunc(st.Members, func(m ring.MemberStatus) bool { return m.Name == name && m.Condition == "ACTIVE" })
}

// leaver is an HTTP client for the ingester on this machine.
type leaver struct {
	client *http.Client
	base   string // the base URL of the port that serves /status
	pause  time.Duration
	// notice is the time that gossip needs to spread a member's departure, plus a margin.
	notice time.Duration
}

func newLeaver(c *config.Config) (*leaver, error) {
	host := c.ListenHost
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	l := &leaver{client: &http.Client{}, pause: 500 * time.Millisecond, notice: 5 * time.Second}
	scheme := "http"
	if t := &c.TLS; t.Enabled() && !config.Loopback(c.ListenHost) {
		own, err := certs.Open(certs.Files{Cert: t.CertFile, Key: t.KeyFile, CA: t.CAFile}, slog.Default())
		if err != nil {
			return nil, fmt.Errorf("tls: %w", err)
		}
		scheme, l.client.Transport = "https", &http.Transport{TLSClientConfig: own.Client(t.ServerName)}
	}
	l.base = scheme + "://" + net.JoinHostPort(host, strconv.Itoa(c.Ports.Tempo))
	return l, nil
}

// leave returns when the ingester can be removed safely, or when ctx ends.
func (l *leaver) leave(ctx context.Context, out io.Writer) error {
	for {
		text, code, err := l.ask(ctx, http.MethodPost, "/ring/prepare-shutdown")
		switch {
		case err != nil:
			return fmt.Errorf("ask the ingester to leave: %w", err)
		case code == http.StatusOK:
			_, err := out.Write(text)
			return err
		case code != http.StatusServiceUnavailable: // 503 is temporary
			return fmt.Errorf("the ingester does not leave: %s", strings.TrimSpace(string(text)))
		}
		if !wait.Sleep(ctx, l.pause) {
			return context.Cause(ctx)
		}
	}
}

// awaitOtherZones returns when this ingester can restart safely: the ingesters of all other zones are
// active, and have had time to announce that they are stopping too. Zones take turns in the order of their
// names. An ingester that takes no spans does not wait.
func (l *leaver) awaitOtherZones(ctx context.Context, peers *zonePeers) error {
	var allThereSince time.Time // zero while another zone has an inactive ingester
	for {
		text, code, err := l.ask(ctx, http.MethodGet, "/status/ring")
		if err == nil && code != http.StatusOK {
			err = errors.New(strings.TrimSpace(string(text)))
		}
		var st pages.RingStatus
		if err == nil {
			err = json.Unmarshal(text, &st)
		}
		if err != nil {
			return fmt.Errorf("ask the ingester for its ring: %w", err)
		}
		if st.Status == nil {
			return pages.ErrNoRing
		}
		if !isActive(st.Status, st.Name) {
			return nil
		}
		place, there := zoneOrder(st.Status)
		there = peers.active(st.Status) && there
		switch {
		case !there:
			allThereSince = time.Time{}
		case allThereSince.IsZero():
			allThereSince = time.Now()
		}
		if there && time.Since(allThereSince) >= time.Duration(place)*l.notice {
			return nil
		}
		if !wait.Sleep(ctx, l.pause) {
			return context.Cause(ctx)
		}
	}
}

// zoneOrder returns the index of this member's zone among the sorted ingester zones, and whether the
// ingesters of all other zones are active.
func zoneOrder(st *ring.Status) (place int, there bool) {
	var own string
	var zones []string
	there = true
	for i := range st.Members {
		if m := &st.Members[i]; m.Name == st.Name {
			own = cmp.Or(m.Zone, m.Name)
		}
	}
	for i := range st.Members {
		m := &st.Members[i]
		zone := cmp.Or(m.Zone, m.Name)
		if !slices.Contains(m.Roles, "ingester") || zone == own {
			continue
		}
		there = there && m.Condition == "ACTIVE"
		if zone < own && !slices.Contains(zones, zone) {
			zones = append(zones, zone)
		}
	}
	return len(zones), there
}

func (l *leaver) ask(ctx context.Context, method, path string) (body []byte, code int, err error) {
	r, err := http.NewRequestWithContext(ctx, method, l.base+path, nil)
	if err != nil {
		return nil, 0, err
	}
	resp, err := l.client.Do(r)
	if err != nil {
		return nil, 0, err
	}
	defer resp.Body.Close()
	body, err = io.ReadAll(io.LimitReader(resp.Body, 64<<20))
	return body, resp.StatusCode, err
}
