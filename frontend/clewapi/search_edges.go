package clewapi

import (
	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/frontend"
)

// edgeConditions removes the tags that select a service graph edge from tags, and returns them as TraceQL.
// With such tags, error=true means that the call failed at either end.
func edgeConditions(tags map[string]string) ([]string, error) {
	f := minutes.EdgeFilter{Client: tags[minutes.TagClient], Server: tags[minutes.TagServer], Connection: tags[minutes.TagConnection]}
	if f == (minutes.EdgeFilter{}) {
		return nil, nil
	}
	for _, key := range []string{minutes.TagClient, minutes.TagServer, minutes.TagConnection} {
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
