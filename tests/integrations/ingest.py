"""Runs Cartography's Tailscale module without Neo4j, and prints the devices that it can link to their users."""

import sys
from unittest.mock import MagicMock, patch

from cartography.config import Config
from cartography.intel import tailscale

url, key = sys.argv[1:]
config = Config("", update_tag=1, tailscale_org="-", tailscale_token=key, tailscale_base_url=f"{url}/api/v2")
with (
    patch("cartography.graph.statement.GraphStatement.run"),
    patch.object(tailscale.users, "load_users") as users,
    patch.object(tailscale.devices, "load_devices") as devices,
):
    tailscale.start_tailscale_ingestion(MagicMock(), config)
logins = {user["loginName"] for user in users.call_args.args[1]}
print(*[device["hostname"] for device in devices.call_args.args[1] if device["user"] in logins])
