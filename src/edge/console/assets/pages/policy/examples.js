// Examples to insert. Each one defines the names that it uses, so that it is valid on any tailnet.

/** @typedef {import("./types").Addition} Addition */

const ADMINS = "autogroup:admin";
const MEMBERS = "autogroup:member";

/**
 * Defines a tag that admins can assign.
 * @param {string} tag
 * @returns {Addition}
 */
export const defineTag = (tag) => ({ path: ["tagOwners"], key: tag, value: [ADMINS] });

/** @type {(comment: string, src: string, dst: string, ip: string[], rest?: object) => Addition} */
const grant = (comment, src, dst, ip, rest) => ({
  path: ["grants"],
  comment,
  value: { src: [src], dst: [dst], ip, ...rest },
});

/** @type {(comment: string, action: string, login: string) => Addition} */
const serverSsh = (comment, action, login) => ({
  path: ["ssh"],
  comment,
  value: { action, src: [ADMINS], dst: ["tag:server"], users: [login] },
});

/** @type {import("./types").Example[]} */
export const EXAMPLES = [
  {
    title: "Own machines",
    description: "Lets each user connect to their own machines.",
    additions: [grant("Users can reach their own machines.", MEMBERS, "autogroup:self", ["*"])],
  },
  {
    title: "Admin access",
    description: "Lets users with the admin role connect to every machine, subnet and service.",
    additions: [grant("Admins can reach everything.", ADMINS, "*", ["*"])],
  },
  {
    title: "Group and web servers",
    description: "Lets a group connect to tagged web servers. Add users to the group afterward.",
    additions: [
      { path: ["groups"], key: "group:engineering", value: [] },
      defineTag("tag:web"),
      grant("Engineers can reach the web servers.", "group:engineering", "tag:web", ["tcp:80", "tcp:443"]),
    ],
  },
  {
    title: "Tailscale SSH",
    description: "Lets admins use SSH on tagged servers. Logging in as root requires a check.",
    additions: [
      defineTag("tag:server"),
      grant("Tailscale SSH also needs network access.", ADMINS, "tag:server", ["tcp:22"]),
      serverSsh("Admins can log in to servers.", "accept", "autogroup:nonroot"),
      serverSsh("Logging in as root requires a check.", "check", "root"),
    ],
  },
  {
    title: "Recorded SSH sessions",
    description: "Records SSH sessions on production servers. Sessions are refused unless a recorder is running.",
    additions: [
      defineTag("tag:production"),
      defineTag("tag:recorder"),
      grant("Admins can reach SSH on production servers.", ADMINS, "tag:production", ["tcp:22"]),
      {
        path: ["ssh"],
        comment: "Sessions on production servers must be recorded.",
        value: {
          action: "accept",
          src: [ADMINS],
          dst: ["tag:production"],
          users: ["root", "autogroup:nonroot"],
          recorder: ["tag:recorder"],
          enforceRecorder: true,
        },
      },
    ],
  },
  {
    title: "Subnet router",
    description: "Auto-approves a subnet and opens it to all users. Replace the subnet with your own.",
    additions: [
      defineTag("tag:router"),
      { path: ["autoApprovers", "routes", "192.168.1.0/24"], value: "tag:router" },
      grant("Users can reach the office network.", MEMBERS, "192.168.1.0/24", ["*"]),
    ],
  },
  {
    title: "Exit nodes",
    description: "Auto-approves tagged exit nodes, and lets all users use any exit node.",
    additions: [
      defineTag("tag:exit"),
      { path: ["autoApprovers", "exitNode"], value: "tag:exit" },
      grant("Users can use exit nodes.", MEMBERS, "autogroup:internet", ["*"]),
    ],
  },
  {
    title: "Funnel",
    description: "Lets tagged machines publish services on the internet while Funnel is enabled.",
    additions: [
      defineTag("tag:public"),
      {
        path: ["nodeAttrs"],
        comment: "These machines can publish services on the internet.",
        value: { target: ["tag:public"], attr: ["funnel"] },
      },
    ],
  },
  {
    title: "Device posture",
    description: "Lets users connect to production from machines that run a recent client.",
    additions: [
      defineTag("tag:production"),
      { path: ["postures"], key: "posture:recent", value: ["node:tsVersion >= '1.80'"] },
      grant("Recent clients can reach production.", MEMBERS, "tag:production", ["tcp:443"], {
        srcPosture: ["posture:recent"],
      }),
    ],
  },
  {
    title: "CI access with a test",
    description: "Lets CI runners deploy to servers, and rejects any later change that removes this access.",
    additions: [
      defineTag("tag:ci"),
      defineTag("tag:server"),
      grant("CI runners can deploy.", "tag:ci", "tag:server", ["tcp:22"]),
      {
        path: ["tests"],
        comment: "Deployments must keep working.",
        value: { src: "tag:ci", accept: ["tag:server:22"] },
      },
    ],
  },
];
