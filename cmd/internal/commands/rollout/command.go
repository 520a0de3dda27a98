// Package rollout is the command clew rollout, a Kubernetes controller that replaces outdated ingester pods
// one at a time.
//
// The chart gives each zone's StatefulSet a partition above all ordinals. Kubernetes then deletes no pod
// when the template changes, and recreates a lost pod from the set's current revision, which is known to
// work. The controller promotes a set's newest revision when it is that zone's turn, and deletes the pods.
// It changes only the sets' status, so it never conflicts with the tool that applies the manifests.
//
// The strategy OnDelete is no alternative: server-side apply cannot switch an existing set to it, and it
// would recreate a lost pod of any zone from a revision that has just failed.
package rollout

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/clewtrace/clew/gateway/kube"
	"github.com/clewtrace/clew/internal/setting"
)

// NewCommand returns clew rollout.
func NewCommand() *cobra.Command {
	c := &controller{}
	var kubeconfig, listen string
	cmd := &cobra.Command{
		Use: "rollout STATEFULSET...", Short: "Replace outdated ingester pods on Kubernetes, one zone at a time", Args: cobra.MinimumNArgs(1),
		Long: `Run the controller that updates the ingesters of the Helm chart. The arguments are
the StatefulSets of the zones. The controller deletes an outdated pod only while
all ingesters are ready, so a rollout halts at the first pod that fails. After a
rollback or a fix, it replaces the failed pod first.

/ready answers 200 when the rollout is complete, and otherwise says what it waits for.`,
		Example: `  clew rollout --namespace observability --selector app.kubernetes.io/component=ingester \
    clew-ingester-a clew-ingester-b clew-ingester-c`,
		RunE: func(cmd *cobra.Command, sets []string) error {
			server, err := kube.Open(kubeconfig)
			if err != nil {
				return err
			}
			c.api, c.sets, c.started = server, sets, time.Now()
			c.log = slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil))
			return c.serve(cmd.Context(), listen)
		},
	}
	f := cmd.Flags()
	f.StringVar(&c.namespace, "namespace", "default", "the namespace of the StatefulSets")
	f.StringVar(&c.selector, "selector", "", "a label selector that matches the ingesters' pods")
	f.StringVar(&c.checksum, "checksum", "", "act only while every StatefulSet has this value in the annotation "+checksumAnnotation)
	c.minReady = 15 * time.Second
	f.Var(setting.Duration{To: &c.minReady}, "min-ready", "how long all ingesters must stay ready before the next pod is deleted")
	f.StringVar(&listen, "listen", "127.0.0.1:8081", "the address that serves /ready")
	f.StringVar(&kubeconfig, "kubeconfig", "", "a kubeconfig file, if the controller runs outside a pod")
	return cmd
}

// serve runs the controller and serves /ready until ctx ends.
func (c *controller) serve(ctx context.Context, address string) error {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return fmt.Errorf("--listen: %w", err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /ready", c.ready)
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		c.run(ctx)
		_ = server.Close() // Serve reports errors
	}()
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// ready makes the controller's Deployment stand for the rollout. Helm, kubectl and GitOps tools do not
// wait for the pods below a partition, but they do wait for a Deployment.
func (c *controller) ready(w http.ResponseWriter, _ *http.Request) {
	state := c.state.Load()
	switch {
	case state == nil:
		http.Error(w, "starting", http.StatusServiceUnavailable)
	case !state.complete:
		http.Error(w, state.text, http.StatusServiceUnavailable)
	default:
		fmt.Fprintln(w, state.text)
	}
}
