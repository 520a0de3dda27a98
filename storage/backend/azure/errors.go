package azure

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"

	"github.com/clewtrace/clew/storage/backend/bucket"
)

const credentialsRemedy = "set storage.azure.account_key or connection_string, or give this pod or machine an identity: see docs/storage.md"

var (
	kindCredentials = &bucket.Kind{Name: "credentials", Remedy: credentialsRemedy}
	kindNoToken     = &bucket.Kind{Name: "credentials", Remedy: "the identity service does not answer. If this persists, " + credentialsRemedy, Temporary: true, Unprocessed: true}
	kindSignature   = &bucket.Kind{Name: "credentials", Remedy: "check storage.azure.account_name and the key or signature, and that this machine's clock is within 15 minutes of the true time"}
	kindContainer   = &bucket.Kind{Name: "bucket", Remedy: "create the container, or correct storage.azure.container"}
	kindFirewall    = &bucket.Kind{Name: "denied", Remedy: "allow this machine in the storage account's network settings"}
	kindForeign     = &bucket.Kind{Name: "endpoint", Remedy: "the response is not from Azure Blob Storage: check storage.azure.endpoint and the proxy"}
	// The metadata service answers 404 or 410 while it is updated, which Azure says takes up to 70 seconds.
	kindUpdating = &bucket.Kind{Name: kindNoToken.Name, Remedy: kindNoToken.Remedy, Temporary: true, Unprocessed: true, Lasts: 70 * time.Second}

	errConnectionString = errors.New("want AccountName=…;AccountKey=…, or BlobEndpoint=…;SharedAccessSignature=…, as the Azure portal shows them")
)

// byCode maps the error codes that are more specific than their HTTP status. Any other 409, such as that of
// a leased or immutable blob, is no race between writers.
var byCode = map[string]*bucket.Kind{
	"BlobNotFound": bucket.NotFound, "BlobAlreadyExists": bucket.Condition, "ConditionNotMet": bucket.Condition,
	"ContainerNotFound": kindContainer, "ContainerBeingDeleted": kindContainer, "ContainerDisabled": kindContainer, "AccountIsDisabled": kindContainer,
	"AuthenticationFailed": kindSignature, "InvalidAuthenticationInfo": kindCredentials, "NoAuthenticationInformation": kindCredentials,
	"KeyBasedAuthenticationNotPermitted": kindCredentials, "AuthorizationFailure": kindFirewall, "AuthorizationSourceIPMismatch": kindFirewall,
	"Md5Mismatch": bucket.Damaged, "Crc64Mismatch": bucket.Damaged, "OperationTimedOut": bucket.Timeout, "AccountRequiresHttps": bucket.Plain,
}

func kindOfResponse(res *http.Response) *bucket.Kind {
	code, k := res.Header.Get("X-Ms-Error-Code"), bucket.KindOfStatus(res.StatusCode)
	switch {
	case k == nil, res.StatusCode == http.StatusNotModified:
		return k
	case byCode[code] != nil:
		return byCode[code]
	case k == bucket.NotFound && code == "": // a proxy's 404 does not mean that the blob is missing
		return kindForeign
	case k == bucket.NotFound, k == bucket.Conflict, k == bucket.Condition && code != "":
		return bucket.Refused
	case res.StatusCode == http.StatusTooManyRequests:
		return bucket.TooSoon
	}
	return k
}

// classified gives an error of the SDK its kind, and a text of one line without the request's URL.
func classified(err error) error {
	var answer *azcore.ResponseError
	if !errors.As(err, &answer) || answer.RawResponse == nil {
		return err
	}
	text := fmt.Sprintf("status %d", answer.StatusCode)
	if answer.ErrorCode != "" {
		text = fmt.Sprintf("%s (%s)", text, answer.ErrorCode)
	}
	if message := messageOf(answer.RawResponse); message != "" {
		text += ": " + message
	}
	k := kindOfResponse(answer.RawResponse)
	if k == nil { // a success that the SDK did not expect for this request
		k = kindForeign
	}
	return bucket.WithKind(errors.New(text), k)
}

// operation is bucket.Protocol.Operation.
func operation(r *http.Request) string {
	switch r.URL.Query().Get("comp") {
	case "list":
		return "list"
	case "block":
		return "upload_part"
	case "blocklist":
		return "upload_end"
	case "properties":
		return "settings"
	}
	return strings.ToLower(r.Method)
}

// inspect is bucket.Protocol.Inspect.
func inspect(op string, r *http.Request, res *http.Response) (*bucket.Kind, error) {
	if err := bucket.RefuseRedirect(res); err != nil {
		return nil, err
	}
	if res.StatusCode < http.StatusMultipleChoices && res.Header.Get("X-Ms-Request-Id") == "" {
		return nil, bucket.WithKind(fmt.Errorf("status %d without x-ms-request-id", res.StatusCode), kindForeign)
	}
	// The SDK does not spell its headers in Go's canonical form.
	if asked := r.Header["x-ms-range"]; op == "get" && res.StatusCode == http.StatusOK && len(asked) > 0 && !bucket.Fits(asked[0], res.ContentLength) { //nolint:staticcheck // see above
		return nil, bucket.ErrWhole
	}
	return kindOfResponse(res), nil
}
