package chart

import (
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"helm.sh/helm/v3/pkg/chartutil"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

// TestBudgets finds sizes whose pods may take more memory than they have.
func TestBudgets(t *testing.T) {
	t.Parallel()
	c := load(t)
	for _, size := range []string{"demo", "small", "medium", "large"} {
		for _, mode := range []string{"single", "cluster"} {
			objects, _, err := render(c, map[string]any{"mode": mode, "size": size, "storage": map[string]any{"s3": map[string]any{"bucket": "traces"}}})
			if err != nil {
				t.Fatal(err)
			}
			accepted(t, mode+", "+size, objects)
		}
	}
}

// TestSizes holds the sizes against the first table of docs/scaling.md, from which they are.
func TestSizes(t *testing.T) {
	text, err := os.ReadFile("../../docs/scaling.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(text), "## A cluster")
	table, _, _ = strings.Cut(table, "\n#")
	row := regexp.MustCompile(`(?m)^\| (distributor|ingester|compactor|querier|frontend)s.*?\| (\d.*) \|$`)
	cell := regexp.MustCompile(`^(\d+) × (\d+) cores?, ([\d.]+) GiB$`)
	rows := row.FindAllStringSubmatch(table, -1)
	if len(rows) != 5 {
		t.Fatalf("%d rows found of 5 in\n%s", len(rows), table)
	}
	disks := regexp.MustCompile(`(?m)^\| disk per ingester.*?\| (\d.*) \|$`).FindStringSubmatch(table)
	if disks == nil {
		t.Fatalf("no row for the disks in\n%s", table)
	}
	c := load(t)
	for i, size := range []string{"small", "medium", "large"} {
		objects, _, err := render(c, map[string]any{"size": size, "storage": map[string]any{"s3": map[string]any{"bucket": "traces"}}})
		if err != nil {
			t.Fatal(err)
		}
		replicas, requests := map[string]int32{}, map[string]corev1.ResourceList{}
		var disk, wal int64
		zones := map[int32]int{} // by their number of ingesters
		add := func(labels map[string]string, n int32, spec *corev1.PodSpec) {
			component := labels["app.kubernetes.io/component"]
			replicas[component] += n
			requests[component] = spec.Containers[0].Resources.Requests
		}
		for _, text := range objects {
			o, err := decode(text)
			if err != nil {
				t.Fatal(err)
			}
			switch o := o.(type) {
			case *appsv1.Deployment:
				add(o.Labels, *o.Spec.Replicas, &o.Spec.Template.Spec)
			case *appsv1.StatefulSet:
				add(o.Labels, *o.Spec.Replicas, &o.Spec.Template.Spec)
				zones[*o.Spec.Replicas]++
				disk = o.Spec.VolumeClaimTemplates[0].Spec.Resources.Requests.Storage().Value()
			case *corev1.ConfigMap:
				if text, ok := o.Data["ingester.yaml"]; ok {
					wal = walLimit(t, text)
				}
			}
		}
		if zones[replicas["ingester"]/3] != 3 {
			t.Errorf("size %s has no three zones with equally many ingesters: %v", size, zones)
		}
		// Of the bytes that an ingester writes, 300 of 349 are the WAL's.
		gb, err := strconv.ParseFloat(strings.TrimSuffix(strings.Split(disks[1], " | ")[i], " GB"), 64)
		if need := int64(gb * 1e9); err != nil || disk < need || wal < need*300/349 || wal > disk*9/10 {
			t.Errorf("size %s has disks of %d bytes and a WAL limit of %d, and the table asks for %v GB (%v)", size, disk, wal, gb, err)
		}
		for _, r := range rows {
			m := cell.FindStringSubmatch(strings.Split(r[2], " | ")[i])
			if m == nil {
				t.Fatalf("%s: what is %q?", r[1], r[2])
			}
			gib, _ := strconv.ParseFloat(m[3], 64)
			has := requests[r[1]]
			if strconv.Itoa(int(replicas[r[1]])) != m[1] || has.Cpu().Cmp(resource.MustParse(m[2])) != 0 || has.Memory().Value() != int64(gib*(1<<30)) {
				t.Errorf("size %s has %d × %v, %v of %s, the table %s", size, replicas[r[1]], has.Cpu(), has.Memory(), r[1], m[0])
			}
		}
	}
}

// walLimit returns ingester.log.max_bytes of a configuration.
func walLimit(t *testing.T, config string) int64 {
	t.Helper()
	values, err := chartutil.ReadValues([]byte(config))
	if err != nil {
		t.Fatal(err)
	}
	limit, _ := values.PathValue("ingester.log.max_bytes")
	text, _ := limit.(string)
	bytes, err := resource.ParseQuantity(strings.TrimSuffix(text, "B"))
	if err != nil {
		t.Fatalf("the WAL limit is %v: %v", limit, err)
	}
	return bytes.Value()
}

// TestSizeFiles checks that passing a file of the folder sizes as values equals choosing its preset, whose
// configuration TestBudgets validates.
func TestSizeFiles(t *testing.T) {
	t.Parallel()
	c := load(t)
	for _, size := range []string{"demo", "small", "medium", "large"} {
		file, err := chartutil.ReadValuesFile(source + "/sizes/" + size + ".yaml")
		if err != nil {
			t.Fatal(err)
		}
		var rendered [2][]string
		for i, values := range []map[string]any{file, {"size": size}} {
			values["storage"] = map[string]any{"s3": map[string]any{"bucket": "traces"}}
			if rendered[i], _, err = render(c, values); err != nil {
				t.Fatalf("%s: %v", size, err)
			}
		}
		if !slices.Equal(rendered[0], rendered[1]) {
			t.Errorf("sizes/%s.yaml as values differs from size: %[1]s", size)
		}
	}
}
