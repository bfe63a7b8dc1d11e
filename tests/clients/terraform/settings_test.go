package terraform

import (
	"net/http"
	"testing"

	"tailscale.com/client/tailscale/v2"
)

func TestTailnetSettings(t *testing.T) {
	withEachCredential(t, "feature_settings", func(t *testing.T, client *tailscale.Client) {
		settings := client.TailnetSettings()
		get := func() (*tailscale.TailnetSettings, error) { return settings.Get(ctx) }
		read := field(get, func(s *tailscale.TailnetSettings) tailscale.TailnetSettings { return *s })
		original, err := read()
		check(t, err)

		// Creating the resource sends every attribute in the configuration, including those that already match.
		create := func(s tailscale.TailnetSettings) error {
			return settings.Update(ctx, tailscale.UpdateTailnetSettingsRequest{
				ACLsExternallyManagedOn:                &s.ACLsExternallyManagedOn,
				ACLsExternalLink:                       &s.ACLsExternalLink,
				DevicesApprovalOn:                      &s.DevicesApprovalOn,
				DevicesAutoUpdatesOn:                   &s.DevicesAutoUpdatesOn,
				DevicesKeyDurationDays:                 &s.DevicesKeyDurationDays,
				UsersApprovalOn:                        &s.UsersApprovalOn,
				UsersRoleAllowedToJoinExternalTailnets: &s.UsersRoleAllowedToJoinExternalTailnets,
				NetworkFlowLoggingOn:                   &s.NetworkFlowLoggingOn,
				RegionalRoutingOn:                      &s.RegionalRoutingOn,
				PostureIdentityCollectionOn:            &s.PostureIdentityCollectionOn,
				HTTPSEnabled:                           &s.HTTPSEnabled,
			})
		}
		t.Cleanup(func() { apply(t, create, read, original) })
		want := original
		want.DevicesApprovalOn, want.DevicesAutoUpdatesOn, want.DevicesKeyDurationDays = true, true, 5
		want.RegionalRoutingOn, want.RouteSelection = true, tailscale.RouteSelectionRegionalRouting
		apply(t, create, read, want)

		// An update sends only the changes.
		want.DevicesKeyDurationDays = 90
		check(t, settings.Update(ctx, tailscale.UpdateTailnetSettingsRequest{DevicesKeyDurationDays: new(90)}))
		readsBack(t, read, want)

		unsupported := tailscale.UpdateTailnetSettingsRequest{DevicesApprovalOn: new(false), NetworkFlowLoggingOn: new(true)}
		failsWith(t, http.StatusConflict, settings.Update(ctx, unsupported))
		readsBack(t, read, want)
	})
}

// The provider would treat 404 as a deleted contacts, posture_integration or aws_external_id resource.
func TestUnsupportedResources(t *testing.T) {
	withEachCredential(t, "all:read", func(t *testing.T, client *tailscale.Client) {
		_, contacts := client.Contacts().Get(ctx)
		_, integration := client.DevicePosture().GetIntegration(ctx, "1")
		_, externalID := client.Logging().CreateOrGetAwsExternalId(ctx, false)
		for _, err := range []error{contacts, integration, externalID} {
			failsWith(t, http.StatusNotImplemented, err)
		}
	})
}
