package findings

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/traffic"
	"github.com/clewtrace/clew/storage/rollups"
)

// maxNamed is the maximum number of affected services that a summary names.
const maxNamed = 5

var partWords = map[string]string{"service.version": " in version ", "cloud.region": " in ", "k8s.pod.name": " on pod ", "host.name": " on host "}

func (p part) words() string { return partWords[p.key] + p.value }

func dependencyLabel(n rollups.Node) string {
	return traffic.Service{Name: n.Name, Namespace: n.Namespace}.String()
}

func operationWords(name string) string {
	if name == rollups.OtherOperations {
		return "its rare operations"
	}
	return name
}

func title(f *Finding) string {
	lead := f.group.lead()
	return headline(f, cmp.Or(dependencyLabel(lead.dependency), lead.service.String()))
}

// headline describes a finding in one clause, with who as its subject.
func headline(f *Finding, who string) string {
	is, fail, where := "is", "fail", f.group.lead().part.words()
	if f.Until != 0 {
		is, fail = "was", "failed"
	}
	if f.Kind == Errors {
		return fmt.Sprintf("%s of the calls to %s %s%s", percent(f.Now), who, fail, where)
	}
	factor := f.Now / f.Before
	switch {
	case f.Before == 0:
	case factor >= 2.95:
		return fmt.Sprintf("%s %s %.0f times slower%s", who, is, factor, where)
	case factor >= 1.15:
		return fmt.Sprintf("%s %s %g times slower%s", who, is, math.Round(10*factor)/10, where)
	}
	return fmt.Sprintf("%s %s slower at times%s", who, is, where)
}

// summary describes a finding in full sentences. Times include the date unless they are on the same day as
// now.
func summary(f *Finding, now time.Time) string {
	clock := func(ms int64) string {
		t := time.UnixMilli(ms).UTC()
		if t.Format(time.DateOnly) == now.UTC().Format(time.DateOnly) {
			return t.Format("15:04")
		}
		return t.Format("2006-01-02 15:04")
	}
	lead := f.group.lead()
	who, when, is := lead.service.String(), "since "+clock(f.Since), "is"
	switch {
	case f.Dependency != "":
		who = fmt.Sprintf("%s (%s of %s)", dependencyLabel(lead.dependency), roleOf(lead.dependency), who)
	case f.Operation != "":
		who = fmt.Sprintf("%s (%s)", who, operationWords(f.Operation))
	}
	if f.Until != 0 {
		when, is = "from "+clock(f.Since)+" to "+clock(f.Until), "was"
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s %s UTC", headline(f, who), when)
	bad := "slow"
	if f.Kind == Errors {
		bad = "failed"
		fmt.Fprintf(&b, ", of %d calls; before it was %s.", f.Calls, percent(f.Before))
	} else {
		fmt.Fprintf(&b, ": the %s of %d calls %s %s, and before it was %s.", f.Measure, f.Calls, is, durationText(f.Now), durationText(f.Before))
	}
	if f.EstimatedFrom > 0 {
		fmt.Fprintf(&b, " The traffic is sampled, so these are estimates from %d stored spans.", f.EstimatedFrom)
	}
	if f.Dependency != "" && lead.dependency.Kind == rollups.Service {
		fmt.Fprintf(&b, " There are no spans of %s for them: they may not have reached it.", f.Dependency)
	}
	if n := len(f.group.own()); n > 1 {
		fmt.Fprintf(&b, " It shows in %d operations, most clearly in %s.", n, operationWords(lead.operation))
	}
	b.WriteString(causeSentences(f, bad))
	if f.Message != "" {
		fmt.Fprintf(&b, " The most common error is %q.", f.Message)
	}
	if n := len(f.Suffering); n > 0 {
		fmt.Fprintf(&b, " Callers that suffer from it: %s", strings.Join(f.Suffering[:min(n, maxNamed)], ", "))
		if n > maxNamed {
			fmt.Fprintf(&b, " and %d more", n-maxNamed)
		}
		b.WriteString(".")
	}
	return b.String()
}

func roleOf(n rollups.Node) string {
	if n.Kind == rollups.Service || n.Kind == rollups.External {
		return "a dependency"
	}
	return "a " + n.Kind.String()
}

// percent formats a share. It gives 0 % and 100 % only for exactly none and all.
func percent(share float64) string {
	switch p := 100 * share; {
	case p > 0 && p < 0.1:
		return "under 0.1 %"
	case p > 99.5 && p < 100:
		return "over 99 %"
	case p < 3:
		return strconv.FormatFloat(math.Round(10*p)/10, 'f', -1, 64) + " %"
	default:
		return fmt.Sprintf("%.0f %%", p)
	}
}

// durationText formats a TraceQL duration with three significant digits.
func durationText(seconds float64) string {
	value, unit := seconds, "s"
	switch {
	case seconds < 1e-3:
		value, unit = seconds*1e6, "us"
	case seconds < 1:
		value, unit = seconds*1e3, "ms"
	}
	value, _ = strconv.ParseFloat(strconv.FormatFloat(value, 'g', 3, 64), 64) // cannot fail on FormatFloat's output
	return strconv.FormatFloat(value, 'f', -1, 64) + unit
}
