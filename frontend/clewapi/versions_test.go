package clewapi

import (
	"testing"
	"time"
)

// The start page reads no minutes of services that have only one version.
func TestDeploymentsOfUnchangedServices(t *testing.T) {
	s := newSite(t, []siteCall{{second: 1, service: "pay", name: "get", took: time.Second}, {second: 900, service: "stock", name: "get", took: time.Second}})
	got := askSite[deploymentsAnswer](s, "deployments")
	if r := s.requests; got.Marks == nil || len(got.Marks) > 0 || len(r) != 1 || r[0].Step != uint32(r[0].To-r[0].From) {
		t.Errorf("%+v from the requests %+v", got, r)
	}
}
