package terraform

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"tailscale.com/client/tailscale/v2"
)

// The client's own timeout limits each request.
var ctx = context.Background()

// basePolicy defines the tags of the tests. OAuth clients have tag:terraform, and can therefore assign the others.
const basePolicy = `{
	"tagOwners": {"tag:terraform": [], "tag:db": ["tag:terraform"], "tag:web": ["tag:terraform"]},
	"grants": [{"src": ["*"], "dst": ["*"], "ip": ["*"]}],
}`

func newClient(tailnetName string, auth tailscale.Auth) *tailscale.Client {
	address := &url.URL{Scheme: "https", Host: tailnet.balancer.Listener.Addr().String()}
	agent := "Terraform/1.9.0 (+https://www.terraform.io) terraform-provider-tailscale/0.29.0"
	return &tailscale.Client{BaseURL: address, Tailnet: tailnetName, Auth: auth, UserAgent: agent}
}

func admin() *tailscale.Client {
	client := newClient("-", nil)
	client.APIKey = tailnet.apiKey
	return client
}

// withEachCredential runs a test with an API key, with an OAuth client that has only the given space-separated scopes,
// and with one that has the scope "all". Each of them names the tailnet differently.
func withEachCredential(t *testing.T, scopes string, test func(*testing.T, *tailscale.Client)) {
	run := func(name string, client func(*testing.T) *tailscale.Client) {
		t.Run(name, func(t *testing.T) {
			setPolicy(t, basePolicy)
			test(t, client(t))
		})
	}
	run("APIKey", func(*testing.T) *tailscale.Client { return admin() })
	run("OAuth", func(t *testing.T) *tailscale.Client {
		return newClient(baseDomain, oauthClient(t, strings.Fields(scopes), "tag:terraform"))
	})
	run("OAuthAll", func(t *testing.T) *tailscale.Client { return newClient("1", oauthClient(t, []string{"all"})) })
}

func oauthClient(t *testing.T, scopes []string, tags ...string) *tailscale.OAuth {
	t.Helper()
	key, err := admin().Keys().CreateOAuthClient(ctx, tailscale.CreateOAuthClientRequest{Scopes: scopes, Tags: tags})
	check(t, err)
	t.Cleanup(func() { check(t, admin().Keys().Delete(ctx, key.ID)) })
	return &tailscale.OAuth{ClientID: key.ID, ClientSecret: key.Key}
}

func setPolicy(t *testing.T, policy string) {
	t.Helper()
	check(t, admin().PolicyFile().Set(ctx, policy, ""))
}

// call sends a request for which the client has no method, using the client's credential.
func call(client *tailscale.Client, method, path string, body, result any) error {
	// Getting a resource initializes client.HTTP.
	client.Users()
	var content []byte
	if body != nil {
		content, _ = json.Marshal(body)
	}
	request, err := http.NewRequest(method, client.BaseURL.String()+"/api/v2"+path, bytes.NewReader(content))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	if client.APIKey != "" {
		request.SetBasicAuth(client.APIKey, "")
	}
	response, err := client.HTTP.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	switch {
	case err != nil:
		return err
	case response.StatusCode >= 300:
		return tailscale.APIError{Status: response.StatusCode, Message: string(text)}
	case result == nil:
		return nil
	}
	return json.Unmarshal(text, result)
}

// apply writes each value in turn, and checks that Terraform's next plan would be empty.
func apply[T any](t *testing.T, write func(T) error, read func() (T, error), values ...T) {
	t.Helper()
	for _, value := range values {
		if err := write(value); err != nil {
			t.Fatalf("writing %+v: %v", value, err)
		}
		readsBack(t, read, value)
	}
}

// readsBack checks that every replica returns the value.
func readsBack[T any](t *testing.T, read func() (T, error), want T) {
	t.Helper()
	for range replicaCount {
		got, err := read()
		check(t, err)
		equal(t, got, want)
	}
}

// field returns a function that reads an object and selects part of it.
func field[Object, T any](get func() (*Object, error), selectPart func(*Object) T) func() (T, error) {
	return func() (part T, err error) {
		object, err := get()
		if err != nil {
			return part, err
		}
		return selectPart(object), nil
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// equal compares values by their text, because the provider treats nil and empty collections alike.
func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if got, want := fmt.Sprintf("%+v", got), fmt.Sprintf("%+v", want); got != want {
		t.Fatalf("\n got: %s\nwant: %s", got, want)
	}
}

func failsWith(t *testing.T, status int, err error) {
	t.Helper()
	if failure, ok := errors.AsType[tailscale.APIError](err); !ok || failure.Status != status || failure.Message == "" {
		t.Fatalf("got %v, want an error with status %d", err, status)
	}
}

// set sorts a list that the provider compares as a set.
func set[T ~string](items []T) []T {
	return slices.Sorted(slices.Values(items))
}

var names atomic.Int64

func uniqueName(prefix string) string {
	return fmt.Sprint(prefix, "-", names.Add(1))
}

// createUser returns the ID and name of a new user.
func createUser(t *testing.T) (id, name string) {
	t.Helper()
	var user struct{ ID, Name string }
	check(t, tailnet.cliJSON(&user, "users", "create", uniqueName("user")))
	return user.ID, user.Name
}

// join starts a real node that belongs to alice, and removes it when the test ends.
func join(t *testing.T) tailscale.Device {
	t.Helper()
	key, err := admin().Keys().CreateAuthKey(ctx, tailscale.CreateKeyRequest{})
	check(t, err)
	return joinWith(t, key.Key)
}

func joinWith(t *testing.T, authKey string) (device tailscale.Device) {
	t.Helper()
	name := uniqueName("node")
	check(t, tailnet.tsclient(map[string]any{
		"cmd": "up", "node": name, "control": tailnet.next().url().String(), "auth_key": authKey,
		"dir": filepath.Join(tailnet.dir, name),
	}))
	check(t, poll(func() error {
		devices, err := admin().Devices().List(ctx, tailscale.WithFilter("hostname", []string{name}))
		if err != nil || len(devices) != 1 || !devices[0].ConnectedToControl {
			return fmt.Errorf("%s has not connected: %+v, %v", name, devices, err)
		}
		device = devices[0]
		return nil
	}))
	t.Cleanup(func() {
		check(t, tailnet.tsclient(map[string]any{"cmd": "close", "node": name}))
		if err := admin().Devices().Delete(ctx, device.NodeID); !tailscale.IsNotFound(err) {
			check(t, err)
		}
	})
	return device
}
