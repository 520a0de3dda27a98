package chart

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync"

	certmanagerv1 "github.com/cert-manager/cert-manager/pkg/apis/certmanager/v1"
	routev1 "github.com/openshift/api/route/v1"
	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	"sigs.k8s.io/yaml"
)

var decoder = func() runtime.Decoder {
	scheme := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{
		appsv1.AddToScheme, autoscalingv2.AddToScheme, corev1.AddToScheme, networkingv1.AddToScheme, policyv1.AddToScheme, rbacv1.AddToScheme,
		certmanagerv1.AddToScheme, gatewayv1.Install, monitoringv1.AddToScheme, routev1.Install,
	} {
		if err := add(scheme); err != nil {
			panic(err)
		}
	}
	return serializer.NewCodecFactory(scheme, serializer.EnableStrict).UniversalDeserializer()
}()

// decode reads an object as strictly as an API server. What it returns is nil for those of
// KEDA and Tempo.
func decode(text string) (runtime.Object, error) {
	if strings.HasPrefix(text, "apiVersion: tempo.grafana.com/v1alpha1\nkind: TempoMonolithic\n") {
		return nil, nil // integration/kubernetes checks it against its definition
	}
	if strings.HasPrefix(text, "apiVersion: keda.sh/v1alpha1\nkind: ScaledObject\n") {
		var o scaledObject
		err := yaml.UnmarshalStrict([]byte(text), &o)
		for _, trigger := range o.Spec.Triggers {
			for _, metric := range regexp.MustCompile(`clew_\w+`).FindAllString(trigger.Metadata["query"], -1) {
				if name := strings.TrimSuffix(metric, "_bucket"); err == nil && !strings.Contains(metrics(), "| `"+name+"` |") {
					err = fmt.Errorf("docs/metrics.md has no %s", name)
				}
			}
		}
		if err == nil && (o.Spec.ScaleTargetRef.Name == "" || len(o.Spec.Triggers) == 0) {
			err = errors.New("it scales nothing, or by nothing")
		}
		return nil, err
	}
	o, _, err := decoder.Decode([]byte(text), nil, nil)
	return o, err
}

var metrics = sync.OnceValue(func() string {
	text, err := os.ReadFile("../../docs/metrics.md")
	if err != nil {
		panic(err)
	}
	return string(text)
})

// scaledObject has the fields of keda.sh_scaledobjects.yaml of KEDA 2.21, whose own types
// need half of the Go modules there are.
type scaledObject struct {
	metav1.TypeMeta
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
		ScaleTargetRef struct {
			APIVersion             string `json:"apiVersion"`
			Kind                   string `json:"kind"`
			Name                   string `json:"name"`
			EnvSourceContainerName string `json:"envSourceContainerName"`
		} `json:"scaleTargetRef"`
		PollingInterval       *int32 `json:"pollingInterval"`
		InitialCooldownPeriod *int32 `json:"initialCooldownPeriod"`
		CooldownPeriod        *int32 `json:"cooldownPeriod"`
		IdleReplicaCount      *int32 `json:"idleReplicaCount"`
		MinReplicaCount       *int32 `json:"minReplicaCount"`
		MaxReplicaCount       *int32 `json:"maxReplicaCount"`
		Advanced              struct {
			HorizontalPodAutoscalerConfig struct {
				Name     string                                         `json:"name"`
				Behavior *autoscalingv2.HorizontalPodAutoscalerBehavior `json:"behavior"`
			} `json:"horizontalPodAutoscalerConfig"`
			RestoreToOriginalReplicaCount bool `json:"restoreToOriginalReplicaCount"`
		} `json:"advanced"`
		Triggers []struct {
			Type              string                         `json:"type"`
			Name              string                         `json:"name"`
			UseCachedMetrics  bool                           `json:"useCachedMetrics"`
			Metadata          map[string]string              `json:"metadata"`
			AuthenticationRef *struct{ Name, Kind string }   `json:"authenticationRef"`
			MetricType        autoscalingv2.MetricTargetType `json:"metricType"`
		} `json:"triggers"`
	} `json:"spec"`
}
