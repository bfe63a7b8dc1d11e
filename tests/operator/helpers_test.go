package operator

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
)

// backend is the Service "shop" in the guide. It has no pods, because this process serves its address.
var backend = endpoints("shop") + `
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec: {ports: [{port: 80}]}`

// endpoints returns a manifest that gives a Service a ready endpoint, without which the operator doesn't advertise it.
func endpoints(service string) string {
	return fmt.Sprintf(`
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: %s, labels: {kubernetes.io/service-name: %[1]s}}
addressType: IPv4
endpoints: [{addresses: [%s], conditions: {ready: true}}]`, service, gateway)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func eventually(t *testing.T, check func() error) {
	t.Helper()
	must(t, poll(check))
}

// step runs a subtest, and skips the remaining steps if it fails.
func step(t *testing.T, name string, test func(t *testing.T)) {
	if !t.Run(name, test) {
		t.FailNow()
	}
}

func cli(t *testing.T, arguments ...string) {
	t.Helper()
	_, err := tailnet.cli(arguments...)
	must(t, err)
}

func kubectl(t *testing.T, arguments ...string) string {
	t.Helper()
	text, err := run("kubectl", arguments...)
	must(t, err)
	return text
}

func withManifests(manifests []string, arguments ...string) error {
	command := exec.Command("kubectl", append(arguments, "-f", "-")...)
	command.Stdin = strings.NewReader(strings.Join(manifests, "\n---\n"))
	_, err := output(command)
	return err
}

// apply creates resources, and deletes them at the end of the test.
func apply(t *testing.T, manifests ...string) {
	t.Helper()
	must(t, withManifests(manifests, "apply"))
	t.Cleanup(func() { remove(t, manifests...) })
}

// remove deletes resources, and waits until the operator has removed its finalizers.
func remove(t *testing.T, manifests ...string) {
	t.Helper()
	must(t, withManifests(manifests, "delete", "--ignore-not-found", "--timeout", timeout.String()))
}

// expectNothingLeft checks that deleting the test's resources also deletes their nodes and services. Call it first.
func expectNothingLeft(t *testing.T) {
	t.Cleanup(func() {
		must(t, tailnet.hasNodes("laptop", "tailscale-operator"))
		must(t, tailnet.hasServices())
	})
}

// expectField waits until a field of a resource has this value.
func expectField(t *testing.T, resource, path, want string) {
	t.Helper()
	eventually(t, func() error {
		got, err := run("kubectl", "get", resource, "-o", "jsonpath={"+path+"}")
		if err == nil && got != want {
			return fmt.Errorf("%s of %s: got %q, want %q", path, resource, got, want)
		}
		return err
	})
}

func expectCondition(t *testing.T, resource, condition string) {
	t.Helper()
	expectField(t, resource, fmt.Sprintf(".status.conditions[?(@.type==%q)].status", condition), "True")
}

// expectProxy waits until the laptop's requests reach the backend through a pod whose name starts with this prefix, and
// returns the pod's name.
func expectProxy(t *testing.T, url, prefix string) (pod string) {
	t.Helper()
	eventually(t, func() (err error) {
		if pod, err = laptop.get(url); err == nil && !strings.HasPrefix(pod, prefix) {
			return fmt.Errorf("%s is served through %q, want %s*", url, pod, prefix)
		}
		return err
	})
	return pod
}

func dnsName(label string) string {
	return label + "." + baseDomain
}
