// The instructions that replace a page while the cluster's status is unknown.

import { reachability } from "../../core/connection.js";
import { isHosted, isVisiting } from "../../core/tailnet.js";
import { linkButton } from "../../ui/buttons.js";
import { copyable } from "../../ui/copy.js";
import { h } from "../../ui/dom.js";
import { card } from "../../ui/layout.js";
import { recoverySteps } from "./recovery.js";

/** Returns the troubleshooting steps to show while the status cannot be loaded. The banner is the only alert. */
export function unknownStatus() {
  const { state } = reachability();
  if (isHosted()) {
    return card({
      title: "The server is having an outage",
      description: "Machines keep their existing connections. This page retries automatically.",
      actions: isVisiting() && linkButton("Show the cluster", "/console/#/cluster"),
    });
  }
  if (state === "no-quorum") {
    return [
      card(
        {
          title: "Open a read-only session",
          description:
            "This replica cannot reach a majority of the cluster, so it cannot verify your session. Machines keep their existing connections.",
          manual: "guides/outages#open-the-console",
        },
        h("p", {}, "Run this on a surviving replica, and open the link that it prints. In a container, omit sudo."),
        copyable("sudo quorumscale console"),
      ),
      recoverySteps(null),
    ];
  }
  return card(
    {
      title: "The status of the cluster is unknown",
      description: "It could not be loaded from the server. This page retries automatically.",
      manual: "guides/outages#the-quorum-is-lost",
    },
    h("p", {}, "To check it from the command line, run this on any replica that is up. In a container, omit sudo."),
    copyable("sudo quorumscale cluster status"),
  );
}
