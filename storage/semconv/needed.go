package semconv

import (
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/dialect"
)

// Purposes say what Clew shows with an attribute. Each completes the sentence "Clew needs it for …".
const (
	ForStatements = "the statements on the pages of databases, in Breakdown and in incidents"
	ForErrors     = "error rates, the Errors page and incidents"
	ForPeers      = "the Map and the pages of dependencies"
	ForModels     = "the Models page and conversations"
	ForPlaces     = "versions, environments, and the places that incidents name"
	ForCalls      = "telling calls apart in operations, Breakdown and incidents"
	ForFlags      = "the feature flags that incidents name"
	ForLogs       = "the logs of a trace"
)

// needed has every attribute of this package, and those of language models. Of several purposes, the first is the main one.
var needed = []struct {
	purpose string
	facts   []Fact
}{
	{ForStatements, []Fact{DBQuery, DBSummary, DBOperation, DBCollection}},
	{ForErrors, []Fact{HTTPStatus, RPCStatus, Outcome, ErrorTags, {
		ErrorType, ExceptionType, ExceptionMessage, ExceptionStack, CodeFunction, CodeFile, OldCodeNamespace, OldCodeFunction, OldCodeFile,
		OpenTracingErrorKind, OpenTracingErrorObject,
	}}},
	{ForPeers, []Fact{DBSystem, RPCSystem, MessagingSystem, PeerService, Callee, CalledHost, CalledPort, ServedHost, ServedPort, Component, {DestinationName}}},
	{ForCalls, []Fact{HTTPMethod, URL, Path, Target, UserAgent, ResendCount, Procedure, MessageID, {
		OldJobID, GraphQLOperationType, GraphQLOperationName, GraphQLFieldPath,
	}}},
	{ForPlaces, []Fact{{
		ServiceName, ServiceNamespace, ServiceVersion, Environment, OldEnvironment, ImageName, ImageTag, ImageTags, CloudRegion, CloudZone,
		K8sCluster, K8sNamespace, K8sDeployment, K8sReplicaSet, K8sPod, K8sNode, HostName, HostID, ServiceInstance,
	}}},
	{ForFlags, []Fact{{FlagKey}, FlagVariant}},
	{ForLogs, []Fact{{LogBody, LogOriginal, LogSeverity, LogSeverityText, LogCopiedFrom, EventName, LogKind, LogScope, LogSpanID, LogService}}},
	{ForModels, dialect.ModelFacts},
}

// NeededFor returns the purpose of an attribute, or "" if this package does not name it.
func NeededFor(key string) string {
	holds := func(name string) bool {
		name, _, _ = strings.Cut(name, "#")
		rest, ok := strings.CutPrefix(key, name)
		isNumbered := len(rest) > 1 && rest[0] == '.' && rest[1] >= '0' && rest[1] <= '9' // a flattened list
		return ok && (rest == "" || isNumbered)
	}
	for _, n := range needed {
		if slices.ContainsFunc(slices.Concat(n.facts...), holds) {
			return n.purpose
		}
	}
	return ""
}
