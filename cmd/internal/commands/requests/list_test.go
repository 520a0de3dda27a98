package requests

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
)

func TestIncidentsAndServices(t *testing.T) {
	t.Setenv("COLUMNS", "")
	const services = `{"services":[{"name":"web","now":{"calls":2000,"errors":1,"p95":0.00762}},{"name":"auth"},{"name":"cart"},{"name":"clew"},
		{"name":"mail","trouble":["failing","slower"],"ended":[{"trouble":"failing","since":60000,"until":240000}]}]}`
	const incidents = `{"incidents":[
		{"since":60000,"until":180000,"finding":{"kind":"slow","service":"auth","severity":"critical","title":"over","lines":{"impact":"past","cause":"A bug."}}},
		{"since":60000,"review":{"status":"dismissed"},"finding":{"service":"auth","severity":"major","title":"harmless"}},
		{"since":1,"finding":{"service":"cart","dependency":"db","severity":"minor","whyMinor":{"text":"Too brief.\u001b[2J"},"title":"slow\u001b[2J","suffering":["web"]}},
		{"since":1,"finding":{"service":"cart","severity":"major","title":"fails",
			"lines":{"impact":"9 requests failed.","cause":"A release.\u001b[2J","evidence":"0 % → 9 %."}}}]}`
	address := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/api/clew/services":
			fmt.Fprint(w, services)
		case r.URL.Path == "/api/clew/notifications":
			fmt.Fprint(w, `{"mutes":[{"name":"ClewFinding","service":"db","until":7},{"name":"a rule","until":8},{"service":"auth","severity":"critical","until":9}]}`)
		case r.FormValue("environment") == "gateway":
			http.Error(w, `{"error":"not found: tenants are below /api/traces/v1/"}`, http.StatusNotFound)
		case r.FormValue("environment") == "unreadable":
			w.WriteHeader(http.StatusServiceUnavailable)
		default:
			fmt.Fprint(w, incidents)
		}
	}))
	expect := func(out, pattern string, ok bool) {
		t.Helper()
		if !ok || !regexp.MustCompile(pattern).MatchString(out) {
			t.Errorf("want %s, and the status is right: %v\n%s", pattern, ok, out)
		}
	}
	out, err := execute(t, NewIncidentsCommand(), "--url", address)
	expect(out, `INCIDENT.*\nopen +major +1970.*\n +A release\.[^\x1b]*\nopen,muted +minor\[1\] .*\nended .* over +2m .*\n +A bug\.\ndismissed .*\n\[1\] Not paged: Too brief\.[^\x1b]*\n$`, err == nil)
	expect(out, `\n\nfails \(major\)\n  Impact +9 requests failed\.\n  Cause +A release\..*\n  Evidence +0 % → 9 %\.\n$`, !strings.Contains(out, "past"))
	out, err = execute(t, NewIncidentsCommand(), "--url", address, "-o", "json")
	expect(out, `"mutedUntil": 7`, err == nil)
	_, err = execute(t, NewIncidentsCommand(), "--url", address, "--environment", "gateway")
	expect(fmt.Sprint(err), `--url \S+:\d+/api/traces/v1/TENANT$`, err != nil)
	out, err = execute(t, NewServicesCommand(), "--url", address, "--since", "1m")
	expect(out, `\ncart .* major \(\+1\): fails\ndb .* minor: slow.*\nweb +2,000 +0.05 % +7.62ms +affected: slow.*\nauth .*but was slow \S+ 00:01 to \S+ 00:03\)\nmail .*but failed \S+ 00:01 to \S+ 00:04, slower\)\n$`, err == nil)
	out, err = execute(t, NewServicesCommand(), "--url", address, "-o", "json")
	expect(out, `(?s)"name": "web".*"affected": true.*"name": "clew"`, err == nil)
	out, err = execute(t, NewServicesCommand(), "--url", address, "--environment", "unreadable")
	expect(out, `\ncart .* \?\n`, errors.Is(err, ErrNotExact))
}
