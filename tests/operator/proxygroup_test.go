package operator

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestProxyGroup(t *testing.T) {
	group, ingress, database := guideBlock("type: ingress"), guideBlock("kind: Ingress"), guideBlock("tailscale.com/hostname: db")
	urls := []string{"https://" + dnsName("shop"), "http://" + dnsName("db")}
	other := map[string]string{"ingress-0": "ingress-1", "ingress-1": "ingress-0"}
	expectBothHosts := func(t *testing.T) {
		for _, name := range []string{"svc:shop", "svc:db"} {
			eventually(t, func() error { return tailnet.hasHosts(name, "ingress-0", "ingress-1") })
		}
	}

	expectNothingLeft(t)
	apply(t, group, backend, endpoints("db"))
	expectCondition(t, "proxygroup/ingress", "ProxyGroupReady")
	apply(t, ingress, database)

	step(t, "Service", func(t *testing.T) {
		expectField(t, "service/db", ".status.loadBalancer.ingress[0].hostname", dnsName("db"))
		var db service
		must(t, tailnet.cliJSON(&db, "services", "get", "svc:db"))
		expectField(t, "service/db", ".status.loadBalancer.ingress[0].ip", db.Addresses[0])
		expectProxy(t, urls[1], "ingress-")
	})

	step(t, "Ingress", func(t *testing.T) {
		expectField(t, "ingress/shop", ".status.loadBalancer.ingress[0].hostname", dnsName("shop"))
		expectProxy(t, urls[0], "ingress-")
		expectBothHosts(t)
	})

	step(t, "IngressWithHTTP", func(t *testing.T) {
		kubectl(t, "annotate", "ingress/shop", "tailscale.com/http-endpoint=enabled")
		expectProxy(t, "http://"+dnsName("shop"), "ingress-")
		expectBothHosts(t)
	})

	step(t, "Egress", func(t *testing.T) {
		extendPolicy(t, `"grants": [`, `{"src": ["tag:k8s"], "dst": ["svc:db"], "ip": ["80"]},`)
		var db service
		must(t, tailnet.cliJSON(&db, "services", "get", "svc:db"))
		apply(t, `
apiVersion: v1
kind: Service
metadata: {name: egress, annotations: {tailscale.com/tailnet-ip: `+db.Addresses[0]+`}}
spec: {type: ExternalName, externalName: placeholder}`)
		eventually(t, func() error {
			egress, err := pods.find("ts-egress-")
			if err != nil {
				return err
			}
			return expectBody("http://"+egress.address(), "ingress-")
		})
	})

	step(t, "DeletedPod", func(t *testing.T) {
		pod := expectProxy(t, urls[0], "ingress-")
		kubectl(t, "delete", "pod", pod, "--namespace", namespace, "--wait=false")
		// The proxy drains for 20 seconds before it exits, so the service stays available. The move can break the one
		// connection that is open at that moment, but then the very next request must reach the other proxy.
		for deadline, through := time.Now().Add(timeout), pod; through == pod; {
			var err error
			if through, err = laptop.get(urls[0]); err != nil {
				t.Logf("a request failed: %v", err)
				through, err = laptop.get(urls[0])
				must(t, err)
				if through != other[pod] {
					t.Fatalf("a request failed although the client is still using %s", through)
				}
			}
			if time.Now().After(deadline) {
				t.Fatalf("%s is still serving", pod)
			}
		}
		expectBothHosts(t)
		must(t, tailnet.hasNodes("laptop", "tailscale-operator", "ingress-0", "ingress-1"))
	})

	step(t, "KilledPodAndLeader", func(t *testing.T) {
		pod := expectProxy(t, urls[1], "ingress-")
		leader, err := tailnet.leader()
		must(t, err)
		leader.kill()
		defer func() {
			must(t, leader.start())
			eventually(t, tailnet.healthy)
		}()
		must(t, pods.kill(pod))
		killed := time.Now()
		for _, url := range urls {
			expectProxy(t, url, other[pod])
		}
		t.Logf("both services moved to %s after %v", other[pod], time.Since(killed).Round(time.Second/10))

		// The operator keeps working while the replica is down.
		kubectl(t, "delete", "pod", pod, "--namespace", namespace)
		expectBothHosts(t)
		kubectl(t, "annotate", "--overwrite", "service/db", "tailscale.com/hostname=orders")
		expectProxy(t, "http://"+dnsName("orders"), "ingress-")
		must(t, tailnet.hasServices("svc:orders", "svc:shop"))
	})

	step(t, "Delete", func(t *testing.T) {
		remove(t, ingress, database)
		must(t, tailnet.hasServices())
		eventually(t, func() error {
			if _, err := laptop.exec("getent", "hosts", dnsName("shop")); err == nil {
				return fmt.Errorf("%s still resolves", dnsName("shop"))
			}
			return nil
		})
	})

	// A service cannot have the name of a node. The operator must still be able to delete the resource.
	step(t, "NameOfNode", func(t *testing.T) {
		apply(t, strings.Replace(ingress, "hosts: [shop]", "hosts: [laptop]", 1))
		eventually(t, func() error {
			operator, err := pods.find("operator-")
			if err == nil && !strings.Contains(readLog(operator.name), "error creating Tailscale Service") {
				return fmt.Errorf("the operator has not reported the conflict")
			}
			return err
		})
		must(t, tailnet.hasServices())
	})
}

// expectBody requests a URL from inside the Kubernetes cluster.
func expectBody(url, prefix string) error {
	response, err := (&http.Client{Timeout: 3 * time.Second}).Get(url)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && !strings.HasPrefix(string(body), prefix) {
		return fmt.Errorf("%s returned %q, want %s*", url, body, prefix)
	}
	return err
}

// The operator also tries to delete the nodes of proxies that never registered, using an empty ID.
func TestProxyGroupThatNeverStarted(t *testing.T) {
	expectNothingLeft(t)
	apply(t, `
apiVersion: v1
kind: ResourceQuota
metadata: {name: no-pods, namespace: `+namespace+`}
spec: {hard: {pods: 0}}`)
	apply(t, guideBlock("type: ingress"))
	kubectl(t, "wait", "--for=create", "statefulset/ingress", "--namespace", namespace, "--timeout", timeout.String())
}

func TestAPIServerProxy(t *testing.T) {
	expectNothingLeft(t)
	extendPolicy(t, `"grants": [`, `{"src": ["autogroup:member"], "dst": ["tag:k8s"],
		"app": {"tailscale.com/cap/kubernetes": [{"impersonate": {"groups": ["viewers"]}}]}},`)
	apply(t, `
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: viewers}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
subjects: [{kind: Group, name: viewers}]`, `
apiVersion: tailscale.com/v1alpha1
kind: ProxyGroup
metadata: {name: kube}
spec: {type: kube-apiserver, replicas: 2, kubeAPIServer: {mode: auth}}`)
	url := "https://" + dnsName("kube")
	expectField(t, "proxygroup/kube", ".status.url", url)
	eventually(t, func() error {
		_, err := laptop.get(url + "/api/v1/namespaces/default/services")
		return err
	})
	if _, err := laptop.get(url + "/api/v1/namespaces/default/secrets"); err == nil || !strings.Contains(err.Error(), `User \"alice\"`) {
		t.Errorf("want alice to be denied access to Secrets, got %v", err)
	}
}
