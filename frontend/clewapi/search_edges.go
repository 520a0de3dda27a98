package clewapi

import (
	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/storage/rollups"
)

// edgeConditions removes the tags that select a service graph edge from tags, and returns them as TraceQL.
// With such tags, error=true means that the call failed at either end.
func edgeConditions(tags map[string]string) ([]string, error) {
	f := rollups.EdgeFilter{Client: tags[rollups.TagClient], Server: tags[rollups.TagServer], Connection: tags[rollups.TagConnection]}
	if f == (rollups.EdgeFilter{}) {
		return nil, nil
	}
	for _, key := range []string{rollups.TagClient, rollups.TagServer, rollups.TagConnection} {
		delete(tags, key)
	}
	if f.Failed = tags["error"] == "true"; f.Failed {
		delete(tags, "error")
	}
	condition, err := f.Condition()
	if err != nil {
		return nil, frontend.BadParam("tags", "%v", err)
	}
	return []string{condition}, nil
}
