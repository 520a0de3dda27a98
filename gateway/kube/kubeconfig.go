package kube

import (
	"crypto/tls"
	"encoding/base64"
	"errors"
	"os"
	"strings"

	"github.com/clewtrace/clew/internal/configfile"
	"github.com/clewtrace/clew/internal/setting"
)

// kubeconfig has the fields that are used.
type kubeconfig struct {
	Current  string `yaml:"current-context"`
	Contexts []struct {
		Name    string
		Context struct{ Cluster, User string }
	}
	Clusters []struct {
		Name    string
		Cluster struct {
			Server string
			CA     string `yaml:"certificate-authority-data"`
			CAFile string `yaml:"certificate-authority"`
		}
	}
	Users []struct {
		Name string
		User struct {
			Token     string
			TokenFile string `yaml:"tokenFile"`
			Cert      string `yaml:"client-certificate-data"`
			Key       string `yaml:"client-key-data"`
			CertFile  string `yaml:"client-certificate"`
			KeyFile   string `yaml:"client-key"`
		}
	}
}

// resolvePaths makes the paths in a kubeconfig relative to its folder.
func (c *kubeconfig) resolvePaths(file string) error {
	for i := range c.Clusters {
		if err := setting.LocateAll(file, &c.Clusters[i].Cluster.CAFile); err != nil {
			return err
		}
	}
	for i := range c.Users {
		u := &c.Users[i].User
		if err := setting.LocateAll(file, &u.TokenFile, &u.CertFile, &u.KeyFile); err != nil {
			return err
		}
	}
	return nil
}

func readKubeconfig(file string) (*Server, error) {
	doc, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var c kubeconfig
	if err := configfile.DecodeForeign(doc, &c); err != nil {
		return nil, err
	}
	if err := c.resolvePaths(file); err != nil {
		return nil, err
	}
	s := &Server{}
	for _, at := range c.Contexts {
		if at.Name != c.Current {
			continue
		}
		var own []tls.Certificate
		for _, u := range c.Users {
			if u.Name != at.Context.User {
				continue
			}
			s.token, s.tokenFile = setting.Secret(u.User.Token), u.User.TokenFile
			cert, err := inlineOrFile(u.User.Cert, u.User.CertFile)
			if err != nil {
				return nil, err
			}
			key, err := inlineOrFile(u.User.Key, u.User.KeyFile)
			if err != nil {
				return nil, err
			}
			if cert != nil {
				pair, err := tls.X509KeyPair(cert, key)
				if err != nil {
					return nil, err
				}
				own = append(own, pair)
			}
		}
		for _, cl := range c.Clusters {
			if cl.Name == at.Context.Cluster {
				s.Address = strings.TrimRight(cl.Cluster.Server, "/")
				ca, err := inlineOrFile(cl.Cluster.CA, cl.Cluster.CAFile)
				if err != nil {
					return nil, err
				}
				return s, s.setTLS(ca, own)
			}
		}
	}
	return nil, errors.New("has no current-context with a cluster")
}

// inlineOrFile returns a value that is given in base64 or as a file; nil if neither is.
func inlineOrFile(text, file string) ([]byte, error) {
	if text == "" && file == "" {
		return nil, nil
	}
	if text != "" {
		return base64.StdEncoding.DecodeString(text)
	}
	return os.ReadFile(file)
}
