package access

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"os"

	"github.com/clewtrace/clew/gateway/authn"
	"github.com/clewtrace/clew/gateway/kube"
	"github.com/clewtrace/clew/gateway/tenants"
	"github.com/clewtrace/clew/internal/configfile"
	"github.com/clewtrace/clew/internal/setting"
)

// Config names the access control files and sets how they apply.
type Config struct {
	// TenantsFile is tenants.yaml. RBACFile is rbac.yaml; empty: there are no roles.
	TenantsFile, RBACFile string
	// SingleTenant is true if the components run without multitenancy.
	SingleTenant bool
	// QueryRBAC restricts readers to their projects in OpenShift, or to no namespace if a hook names none.
	QueryRBAC bool
	// BasePath is the gateway's path prefix as browsers see it.
	BasePath string
}

// parsedFiles are the files as they were read.
type parsedFiles struct {
	tenants  *tenants.File
	roles    *tenants.RBAC
	fileSums [][sha256.Size]byte // for each tenant, of the files that it names
	sum      [sha256.Size]byte   // of all files
}

// read parses the files.
func (c *Config) read() (*parsedFiles, error) {
	doc, err := os.ReadFile(c.TenantsFile)
	if err != nil {
		return nil, fmt.Errorf("gateway.tenants_file: %w", err)
	}
	d := &parsedFiles{roles: &tenants.RBAC{}}
	if d.tenants, err = tenants.Parse(doc, c.SingleTenant); err != nil {
		return nil, configfile.In("gateway.tenants_file: "+c.TenantsFile, err)
	}
	var roleDoc []byte
	if c.RBACFile != "" {
		if roleDoc, err = os.ReadFile(c.RBACFile); err != nil {
			return nil, fmt.Errorf("gateway.rbac_file: %w", err)
		}
		if d.roles, err = tenants.ParseRBAC(roleDoc); err != nil {
			return nil, configfile.In("gateway.rbac_file: "+c.RBACFile, err)
		}
	}
	all := fmt.Appendf(nil, "%d %s%s", len(doc), doc, roleDoc)
	for i := range d.tenants.Tenants {
		if err := resolvePaths(&d.tenants.Tenants[i], c.TenantsFile); err != nil {
			return nil, c.tenantError(d.tenants.Tenants[i].Name, err)
		}
		var contents []byte
		for _, file := range referencedFiles(&d.tenants.Tenants[i]) {
			text, err := os.ReadFile(file) // "" if none is configured; newTenantAuth reports errors
			contents = fmt.Appendf(contents, "%d %t %s", len(text), err == nil, text)
		}
		d.fileSums = append(d.fileSums, sha256.Sum256(contents))
		all = append(all, d.fileSums[i][:]...)
	}
	d.sum = sha256.Sum256(all)
	return d, nil
}

// resolvePaths makes the paths of a tenant relative to the folder of tenants.yaml.
func resolvePaths(t *tenants.Tenant, from string) error {
	var names []*string
	if t.OIDC != nil {
		names = append(names, &t.OIDC.IssuerCAPath)
	}
	if t.MTLS != nil {
		names = append(names, &t.MTLS.CAPath)
	}
	if t.TokenReview != nil {
		names = append(names, &t.TokenReview.Kubeconfig)
	}
	if t.OpenShift != nil {
		names = append(names, &t.OpenShift.Kubeconfig)
	}
	return setting.LocateAll(from, names...)
}

// referencedFiles returns the files with certificates and kubeconfigs that a tenant uses.
func referencedFiles(t *tenants.Tenant) (out []string) {
	if t.OIDC != nil {
		out = append(out, t.OIDC.IssuerCAPath)
	}
	if t.MTLS != nil {
		out = append(out, t.MTLS.CAPath)
	}
	if t.TokenReview != nil {
		out = append(out, kube.File(t.TokenReview.Kubeconfig))
	}
	if t.OpenShift != nil {
		out = append(out, kube.File(t.OpenShift.Kubeconfig))
	}
	return out
}

// Check validates the files and reports errors by configuration key. It makes no requests, and skips
// settings that work only inside a pod.
func (c *Config) Check() error {
	d, err := c.read()
	if err != nil {
		return err
	}
	errs := []error{c.missingRoles(d)}
	for i, t := range d.tenants.Tenants {
		if _, err := newTenantAuth(t, d.fileSums[i], nil, c.QueryRBAC, authn.LoginOptions{Log: slog.New(slog.DiscardHandler), Base: c.BasePath}); err != nil && !errors.Is(err, kube.ErrNotInPod) {
			errs = append(errs, c.tenantError(t.Name, err))
		}
	}
	return errors.Join(errs...)
}

// missingRoles is an error at the start. At a reload it is none, like TenantAuth.withdrawn.
func (c *Config) missingRoles(d *parsedFiles) error {
	if err := d.roles.MissingRoles(); err != nil {
		return fmt.Errorf("gateway.rbac_file: %s: %w", c.RBACFile, err)
	}
	return nil
}

// tenantError adds the file name and the tenant to err.
func (c *Config) tenantError(name string, err error) error {
	return fmt.Errorf("gateway.tenants_file: %s: tenant %q: %w", c.TenantsFile, name, err)
}
