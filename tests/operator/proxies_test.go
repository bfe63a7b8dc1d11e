package operator

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func TestService(t *testing.T) {
	expectNothingLeft(t)
	apply(t, guideBlock("tailscale.com/hostname: wiki"))
	expectField(t, "service/wiki", ".status.loadBalancer.ingress[0].hostname", dnsName("wiki"))
	pod := expectProxy(t, "http://"+dnsName("wiki"), "ts-wiki-")

	proxy, err := tailnet.node("wiki")
	must(t, err)
	if proxy.User.Name != "tagged-devices" {
		t.Errorf("nodes list shows the user %q", proxy.User.Name)
	}
	whois, err := laptop.exec("tailscale", "whois", "--json", proxy.IPAddresses[0])
	must(t, err)
	if !strings.Contains(whois, `"tagged-devices"`) {
		t.Errorf("peers don't see tagged-devices: %s", whois)
	}
	expectSavedLoginName(t, pod, dnsName("wiki"))

	cli(t, "nodes", "rename", "--identifier", proxy.ID, "notes")
	expectSavedLoginName(t, pod, dnsName("notes"))
	expectField(t, "service/wiki", ".status.loadBalancer.ingress[0].hostname", dnsName("notes"))

	cli(t, "dns", "set-domain", "--force", "other.example.com")
	defer cli(t, "dns", "set-domain", "--force", baseDomain)
	expectSavedLoginName(t, pod, "notes.other.example.com")
	expectProxy(t, "http://notes.other.example.com", pod)
}

// expectSavedLoginName waits until a proxy's state Secret has this login name, which the operator reads.
func expectSavedLoginName(t *testing.T, pod, want string) {
	t.Helper()
	eventually(t, func() error {
		var secret struct{ Data map[string][]byte }
		must(t, json.Unmarshal([]byte(kubectl(t, "get", "secret", pod, "--namespace", namespace, "-o", "json")), &secret))
		var prefs struct {
			Config struct{ UserProfile struct{ LoginName string } }
		}
		if err := json.Unmarshal(secret.Data[string(secret.Data["_current-profile"])], &prefs); err != nil {
			return err
		}
		if got := prefs.Config.UserProfile.LoginName; got != want {
			return fmt.Errorf("login name of %s: got %q, want %q", pod, got, want)
		}
		return nil
	})
}

func TestIngress(t *testing.T) {
	expectNothingLeft(t)
	apply(t, backend, `
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: blog}
spec:
  ingressClassName: tailscale
  defaultBackend: {service: {name: shop, port: {number: 80}}}
  tls: [{hosts: [blog]}]`)
	expectField(t, "ingress/blog", ".status.loadBalancer.ingress[0].hostname", dnsName("blog"))
	expectProxy(t, "https://"+dnsName("blog"), "ts-blog-")
}

func TestConnector(t *testing.T) {
	expectNothingLeft(t)
	apply(t, backend, `
apiVersion: tailscale.com/v1alpha1
kind: Connector
metadata: {name: router}
spec: {hostname: router, subnetRouter: {advertiseRoutes: [`+serviceRange+`]}}`)
	expectField(t, "connector/router", ".status.devices[0].hostname", dnsName("router"))
	router, err := tailnet.node("router")
	must(t, err)
	extendPolicy(t, `"grants": [`, `{"src": ["autogroup:member"], "dst": ["`+serviceRange+`"], "ip": ["80"]},`)
	cli(t, "nodes", "approve-routes", "--identifier", router.ID, "--routes", serviceRange)
	expectProxy(t, "http://"+kubectl(t, "get", "service/shop", "-o", "jsonpath={.spec.clusterIP}"), "ts-router-")
}

// extendPolicy inserts text into the guide's policy until the end of the test.
func extendPolicy(t *testing.T, after, text string) {
	t.Helper()
	extended := strings.Replace(guideBlock(`"tagOwners"`), after, after+text, 1)
	must(t, writeFile(workPath("extended.hujson"), extended))
	cli(t, "policy", "set", "-f", workPath("extended.hujson"))
	t.Cleanup(func() { cli(t, "policy", "set", "-f", workPath("policy.hujson")) })
}
