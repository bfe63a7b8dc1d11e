// Package operator tests Tailscale's Kubernetes operator, installed with its own Helm chart, against a real API server
// and three replicas. Run it with tests/operator/run.
//
// The tests share one cluster and run one at a time. The policy and most manifests come from
// docs/guides/kubernetes-operator.md.
package operator

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"
)

var (
	tailnet *cluster
	pods    *kubelet
	// laptop runs a stock client that belongs to a user.
	laptop *container
	// credentials are the operator's OAuth client.
	credentials struct {
		ID     string
		Secret string `json:"key"`
	}
)

func TestMain(m *testing.M) {
	err := runAll(m)
	if dir := os.Getenv("OPERATOR_TEST_LOGS"); dir != "" {
		err = errors.Join(err, os.CopyFS(dir, os.DirFS(workPath("logs"))))
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "%serror: %v\n", logTails(), err)
		os.Exit(1)
	}
}

// runAll leaves its processes running. They exit with the PID namespace of tests/operator/run.
func runAll(m *testing.M) error {
	steps := []func() error{
		requireLoopbackOnly, createNetwork, startCA, startTailnet, startKubelet, startBackend, installOperator, startLaptop,
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	if m.Run() != 0 {
		return errors.New("tests failed")
	}
	return errors.Join(pods.failure(), tailnet.verify())
}

// requireLoopbackOnly keeps a mistake in a test from reaching Tailscale's service, which its programs use by default.
func requireLoopbackOnly() error {
	interfaces, err := net.Interfaces()
	if err != nil {
		return err
	}
	for _, link := range interfaces {
		if link.Flags&net.FlagUp != 0 && link.Flags&net.FlagLoopback == 0 {
			return errors.New("these tests need a network namespace with only loopback: run tests/operator/run")
		}
	}
	if os.Getenv("OPERATOR_TEST_DIR") == "" {
		return errors.New("OPERATOR_TEST_DIR is not set: run tests/operator/run")
	}
	return os.Mkdir(workPath("logs"), 0o700)
}

// installOperator follows the guide.
func installOperator() error {
	if err := writeFile(workPath("policy.hujson"), guideBlock(`"tagOwners"`)); err != nil {
		return err
	}
	if _, err := tailnet.cli("policy", "set", "-f", workPath("policy.hujson")); err != nil {
		return err
	}
	if err := tailnet.cliJSON(&credentials, guideArguments("quorumscale oauth-clients create")...); err != nil {
		return err
	}
	// The published chart contains the CRDs, but the chart in the Go module doesn't.
	if _, err := run("kubectl", "create", "-f", program("deploy/crds")); err != nil {
		return err
	}
	if err := useOAuthClient(); err != nil {
		return err
	}
	return poll(func() error { return tailnet.hasNodes("tailscale-operator") })
}

func useOAuthClient() error {
	return helmUpgrade("oauth.clientId="+credentials.ID, "oauth.clientSecret="+credentials.Secret)
}

// helmUpgrade installs or reconfigures the operator, and waits until its pod is running.
func helmUpgrade(values ...string) error {
	arguments := []string{"upgrade", "--install", "tailscale-operator", program("deploy/chart"),
		"--namespace", namespace, "--create-namespace", "--set-string", "loginServer=" + serverURL,
		"--set-string", "apiServerProxyConfig.allowImpersonation=true"}
	for _, value := range values {
		arguments = append(arguments, "--set-string", value)
	}
	if _, err := run("helm", arguments...); err != nil {
		return err
	}
	_, err := run("kubectl", "rollout", "status", "deployment/operator", "--namespace", namespace, "--timeout", timeout.String())
	return err
}

func startLaptop() error {
	if _, err := tailnet.cli("users", "create", "alice"); err != nil {
		return err
	}
	key, err := tailnet.cli("preauthkeys", "create", "--user", "alice")
	if err != nil {
		return err
	}
	if laptop, err = newContainer("laptop"); err != nil {
		return err
	}
	if err := laptop.start(nil, "tailscaled", "--state=mem:"); err != nil {
		return err
	}
	return poll(func() error {
		_, err := laptop.exec("tailscale", "up", "--login-server="+serverURL, "--auth-key="+key, "--hostname=laptop",
			"--accept-routes", "--timeout=30s")
		return err
	})
}

// program returns the path of a file that tests/operator/run built.
func program(name string) string {
	return filepath.Join(os.Getenv("OPERATOR_TEST_PROGRAMS"), name)
}

// workPath returns a path in the temporary directory.
func workPath(elements ...string) string {
	return filepath.Join(os.Getenv("OPERATOR_TEST_DIR"), filepath.Join(elements...))
}
