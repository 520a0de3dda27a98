package azure

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"os"
	"sync"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"

	"github.com/clewtrace/clew/storage/backend/bucket"
)

// identity gets tokens from Microsoft Entra ID. The environment selects one source, so an error is about that
// source alone, and a pod with a workload identity never asks the machine's metadata service.
type identity struct {
	source func() (azcore.TokenCredential, error)
}

func newIdentity(clientID string, transport http.RoundTripper) identity {
	opts := azcore.ClientOptions{Transport: &http.Client{Transport: transport}, Retry: policy.RetryOptions{MaxRetries: -1}}
	// This is a policy because the SDK must see the plain transport to pin Service Fabric's certificate.
	opts.PerRetryPolicies = []policy.Policy{policyFunc(func(r *policy.Request) (*http.Response, error) { return bucket.AfterHold(r.Raw(), r.Next) })}
	ownAuthority := os.Getenv("AZURE_AUTHORITY_HOST") != "" // it may be a private cloud, which the public one does not know
	return identity{sync.OnceValues(func() (azcore.TokenCredential, error) {
		switch {
		case os.Getenv("AZURE_FEDERATED_TOKEN_FILE") != "":
			return azidentity.NewWorkloadIdentityCredential(&azidentity.WorkloadIdentityCredentialOptions{ClientOptions: opts, ClientID: clientID, DisableInstanceDiscovery: ownAuthority})
		case os.Getenv("AZURE_CLIENT_SECRET") != "" || os.Getenv("AZURE_CLIENT_CERTIFICATE_PATH") != "":
			return azidentity.NewEnvironmentCredential(&azidentity.EnvironmentCredentialOptions{ClientOptions: opts, DisableInstanceDiscovery: ownAuthority})
		}
		managed := &azidentity.ManagedIdentityCredentialOptions{ClientOptions: opts}
		if id := cmp.Or(clientID, os.Getenv("AZURE_CLIENT_ID")); id != "" {
			managed.ID = azidentity.ClientID(id)
		}
		return azidentity.NewManagedIdentityCredential(managed)
	})}
}

// GetToken implements azcore.TokenCredential. The SDK caches the token, and renews it before it expires.
func (i identity) GetToken(ctx context.Context, opts policy.TokenRequestOptions) (azcore.AccessToken, error) {
	source, err := i.source()
	if err != nil {
		return azcore.AccessToken{}, bucket.WithKind(err, kindCredentials)
	}
	token, err := source.GetToken(ctx, opts)
	if err == nil || ctx.Err() != nil {
		return token, cmp.Or(ctx.Err(), err)
	}
	return token, bucket.WithKind(bucket.OneLine(err), kindOfTokenError(source, err))
}

func kindOfTokenError(source azcore.TokenCredential, err error) *bucket.Kind {
	var refused *azidentity.AuthenticationFailedError
	if !errors.As(err, &refused) || refused.RawResponse == nil {
		return kindNoToken
	}
	status := refused.RawResponse.StatusCode
	_, managed := source.(*azidentity.ManagedIdentityCredential)
	if managed && (status == http.StatusNotFound || status == http.StatusGone) {
		return kindUpdating
	}
	if k := bucket.KindOfStatus(status); k != nil && k.Temporary {
		return kindNoToken
	}
	return kindCredentials
}
