// Package terraform tests API v2 with Tailscale's Go client, by sending the requests that Tailscale's Terraform
// provider sends for each resource and data source. It also tests gitops-pusher. Run it with tests/clients/terraform/run.
//
// The tests share one cluster of three replicas and run one at a time.
package terraform

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"
)

const baseDomain = "ts.example.net"

// The tailnet that all tests use.
var tailnet *cluster

func TestMain(m *testing.M) {
	if err := run(m); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

func run(m *testing.M) error {
	if err := requireLoopbackOnly(); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "quorumscale-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	// The replicas, gitops-pusher and this process all read SSL_CERT_FILE.
	roots := filepath.Join(dir, "ca.pem")
	if err := createCertificate(roots); err != nil {
		return err
	}
	os.Setenv("SSL_CERT_FILE", roots)

	tailnet = newCluster(dir)
	defer tailnet.stop()
	if err := tailnet.start(); err != nil {
		return fmt.Errorf("starting the cluster: %w\n%s", err, tailnet.logTails())
	}
	if m.Run() != 0 {
		return fmt.Errorf("tests failed\n%s", tailnet.logTails())
	}
	return tailnet.verify()
}

// requireLoopbackOnly keeps a mistake in a test from reaching Tailscale's service, which the clients use by default.
func requireLoopbackOnly() error {
	interfaces, err := net.Interfaces()
	if err != nil {
		return err
	}
	for _, link := range interfaces {
		if link.Flags&net.FlagUp != 0 && link.Flags&net.FlagLoopback == 0 {
			return errors.New("these tests need a network namespace with only loopback: run tests/clients/terraform/run")
		}
	}
	return nil
}

// program returns the path of a program that tests/clients/terraform/run built.
func program(name string) string {
	return filepath.Join(os.Getenv("TERRAFORM_TEST_PROGRAMS"), name)
}
