package terraform

import (
	"net/http"
	"testing"
	"time"

	"tailscale.com/client/tailscale/v2"
)

func readKey[T any](client *tailscale.Client, id string, selectPart func(*tailscale.Key) T) func() (T, error) {
	return field(func() (*tailscale.Key, error) { return client.Keys().Get(ctx, id) }, selectPart)
}

// keepsComputedAttributes checks the attributes that the provider stores at creation and expects never to change.
func keepsComputedAttributes(t *testing.T, client *tailscale.Client, created *tailscale.Key) {
	t.Helper()
	computed := func(k *tailscale.Key) []any { return []any{k.ID, k.KeyType, k.UserID, k.Created, k.Expires} }
	readsBack(t, readKey(client, created.ID, computed), computed(created))
	readsBack(t, readKey(client, created.ID, func(k *tailscale.Key) string { return k.Key }), "")
}

func TestTailnetKey(t *testing.T) {
	withEachCredential(t, "auth_keys", func(t *testing.T, client *tailscale.Client) {
		plain := tailscale.CreateKeyRequest{}
		plain.Capabilities.Devices.Create.Tags = []string{"tag:db"}
		full := tailscale.CreateKeyRequest{ExpirySeconds: 3600, Description: "build runners"}
		create := &full.Capabilities.Devices.Create
		create.Reusable, create.Ephemeral, create.Preauthorized, create.Tags = true, true, true, []string{"tag:db", "tag:web"}

		// Any change to this resource replaces the key.
		for _, request := range []tailscale.CreateKeyRequest{plain, full} {
			key, err := client.Keys().CreateAuthKey(ctx, request)
			check(t, err)
			equal(t, key.KeyType, "auth")
			if request.ExpirySeconds == 0 {
				request.ExpirySeconds = 90 * 24 * 60 * 60
			}
			attributes := func(k *tailscale.Key) tailscale.CreateKeyRequest {
				// The field has a duration's type, but holds seconds.
				seconds := int64(*k.ExpirySeconds)
				return tailscale.CreateKeyRequest{Capabilities: k.Capabilities, ExpirySeconds: seconds, Description: k.Description}
			}
			equal(t, attributes(key), request)
			readsBack(t, readKey(client, key.ID, attributes), request)
			keepsComputedAttributes(t, client, key)

			isInvalid := readKey(client, key.ID, func(k *tailscale.Key) bool { return k.Invalid })
			readsBack(t, isInvalid, false)
			equal(t, set(joinWith(t, key.Key).Tags), request.Capabilities.Devices.Create.Tags)
			// recreate_if_invalid depends on this.
			readsBack(t, isInvalid, !request.Capabilities.Devices.Create.Reusable)
			check(t, client.Keys().Delete(ctx, key.ID))
			readsBack(t, isInvalid, true)
		}
	})
}

func TestOAuthClient(t *testing.T) {
	type attributes = tailscale.SetOAuthClientRequest
	withEachCredential(t, "oauth_keys auth_keys dns", func(t *testing.T, client *tailscale.Client) {
		want := attributes{Scopes: []string{"auth_keys", "dns:read"}, Tags: []string{"tag:db"}, Description: "runners"}
		key, err := client.Keys().CreateOAuthClient(ctx, tailscale.CreateOAuthClientRequest(want))
		check(t, err)
		read := readKey(client, key.ID, func(k *tailscale.Key) attributes {
			return attributes{Scopes: set(k.Scopes), Tags: set(k.Tags), Description: k.Description}
		})
		readsBack(t, read, want)
		signIn := func() *tailscale.Client {
			return newClient("-", &tailscale.OAuth{ClientID: key.ID, ClientSecret: key.Key})
		}
		failsWith(t, http.StatusForbidden, signIn().DNS().SetSearchPaths(ctx, []string{}))

		// Times have whole seconds.
		time.Sleep(time.Second)
		var updated time.Time
		update := func(request attributes) error {
			changed, err := client.Keys().SetOAuthClient(ctx, key.ID, request)
			if err == nil {
				updated = changed.Updated
			}
			return err
		}
		apply(t, update, read, attributes{Scopes: []string{"dns", "dns:read"}, Tags: []string{}})
		equal(t, updated.After(key.Updated), true)
		readsBack(t, readKey(client, key.ID, func(k *tailscale.Key) time.Time { return k.Updated }), updated)
		keepsComputedAttributes(t, client, key)
		// The original secret now has the new scopes.
		program := signIn()
		check(t, program.DNS().SetSearchPaths(ctx, []string{}))

		check(t, client.Keys().Delete(ctx, key.ID))
		_, err = read()
		failsWith(t, http.StatusNotFound, err)
		failsWith(t, http.StatusUnauthorized, program.DNS().SetSearchPaths(ctx, []string{}))
	})
}
