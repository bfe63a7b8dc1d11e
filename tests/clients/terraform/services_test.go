package terraform

import (
	"fmt"
	"net/http"
	"net/netip"
	"testing"

	"tailscale.com/client/tailscale/v2"
)

// readService returns a function that reads a service, as both the resource and the data source do.
func readService(client *tailscale.Client, name string) func() (tailscale.Service, error) {
	get := func() (*tailscale.Service, error) { return client.Services().Get(ctx, name) }
	return field(get, func(service *tailscale.Service) tailscale.Service { return *service })
}

func TestService(t *testing.T) {
	withEachCredential(t, "services", func(t *testing.T, client *tailscale.Client) {
		services, name := client.Services(), uniqueName("svc:web")
		read := readService(client, name)
		write := func(service tailscale.Service) error { return services.CreateOrUpdate(ctx, service) }
		_, err := read()
		equal(t, tailscale.IsNotFound(err), true)

		// After creating a service, the provider reads its addresses, and sends them with every update.
		want := tailscale.Service{Name: name, Comment: "a test", Ports: []string{"tcp:443"}, Tags: []string{"tag:web"}}
		check(t, write(want))
		created, err := read()
		check(t, err)
		want.Addrs = created.Addrs
		if len(want.Addrs) != 2 || !netip.MustParseAddr(want.Addrs[0]).Is4() || !netip.MustParseAddr(want.Addrs[1]).Is6() {
			t.Fatalf("got the addresses %v, want an IPv4 and an IPv6 address", want.Addrs)
		}
		readsBack(t, read, want)
		apply(t, write, read,
			tailscale.Service{Name: name, Addrs: want.Addrs, Ports: []string{"tcp:8080", "tcp:443"}, Tags: []string{"tag:web", "tag:db"}},
			tailscale.Service{Name: name, Addrs: want.Addrs, Ports: []string{"do-not-validate"}},
			want,
		)

		failsWith(t, http.StatusBadRequest, write(tailscale.Service{Name: name, Ports: []string{"https"}}))
		readsBack(t, func() ([]tailscale.Service, error) { return services.List(ctx) }, []tailscale.Service{want})

		check(t, services.Delete(ctx, name))
		_, err = read()
		equal(t, tailscale.IsNotFound(err), true)
		equal(t, tailscale.IsNotFound(services.Delete(ctx, name)), true)
	})
}

func TestServiceDataSource(t *testing.T) {
	withEachCredential(t, "services:read", func(t *testing.T, client *tailscale.Client) {
		want := tailscale.Service{
			Name: uniqueName("svc:db"), DisplayName: "Orders", Addrs: []string{"100.90.0.7"}, Ports: []string{"tcp:5432"},
			Tags: []string{"tag:db"}, Annotations: map[string]string{"tailscale.com/owner-references": `{"ownerRefs":[]}`},
		}
		check(t, admin().Services().CreateOrUpdate(ctx, want))
		t.Cleanup(func() { check(t, admin().Services().Delete(ctx, want.Name)) })
		got, err := readService(client, want.Name)()
		check(t, err)
		got.Addrs = got.Addrs[:1]
		equal(t, got, want)
	})
}

func TestServiceHostApproval(t *testing.T) {
	withEachCredential(t, "services devices:core", func(t *testing.T, client *tailscale.Client) {
		name, id := uniqueName("svc:web"), join(t).NodeID
		check(t, client.Services().CreateOrUpdate(ctx, tailscale.Service{Name: name}))
		t.Cleanup(func() { check(t, admin().Services().Delete(ctx, name)) })
		path := fmt.Sprintf("/tailnet/-/services/%s/device/%s/approved", name, id)
		write := func(approved bool) error {
			return call(client, "POST", path, map[string]bool{"approved": approved}, nil)
		}
		read := func() (bool, error) {
			var result struct{ Approved bool }
			err := call(client, "GET", path, nil, &result)
			return result.Approved, err
		}
		failsWith(t, http.StatusConflict, write(true))
		check(t, client.Devices().SetTags(ctx, id, []string{"tag:web"}))
		apply(t, write, read, true, false, true)

		var list struct {
			Hosts []struct{ StableNodeID, ApprovalLevel string }
		}
		check(t, call(client, "GET", "/tailnet/-/services/"+name+"/devices", nil, &list))
		equal(t, fmt.Sprint(list.Hosts), fmt.Sprintf("[{%s approved:manual}]", id))
	})
}
