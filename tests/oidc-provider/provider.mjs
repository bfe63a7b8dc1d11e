// An identity provider for the end-to-end tests, based on npm's oidc-provider. It accepts any login
// name and derives the user's claims from it.
//
// Usage: node provider.mjs PORT
//
// Prints the issuer URL once it is listening. Port 0 picks a free port.
import crypto from "node:crypto";
import http from "node:http";
import Provider from "oidc-provider";

// Account overrides, set with POST /people/ID?groups=a,b or ?disabled. POST /people/all?disabled
// disables every account.
const changes = new Map();

const server = http.createServer();
server.listen(Number(process.argv[2] ?? 0), "127.0.0.1", () => {
  const issuer = `http://127.0.0.1:${server.address().port}`;
  const provider = createProvider(issuer);
  const standard = provider.callback();
  server.on("request", (request, response) => {
    const { pathname, searchParams } = new URL(request.url, issuer);
    if (pathname.startsWith("/people/")) {
      changes.set(pathname.slice("/people/".length), searchParams);
      return response.end();
    }
    const uid = /^\/interaction\/([\w-]+)$/.exec(request.url)?.[1];
    if (!uid) return standard(request, response);
    const handled = request.method === "POST" ? logIn(provider, request, response) : renderLoginForm(uid, response);
    Promise.resolve(handled).catch((error) => response.writeHead(500).end(String(error)));
  });
  console.log(issuer);
});

function createProvider(issuer) {
  // Node.js can deadlock while it exports a generated key object as a JWK, so the key goes through PEM.
  const { privateKey } = crypto.generateKeyPairSync("rsa", {
    modulusLength: 2048,
    publicKeyEncoding: { type: "spki", format: "pem" },
    privateKeyEncoding: { type: "pkcs8", format: "pem" },
  });
  const key = { ...crypto.createPrivateKey(privateKey).export({ format: "jwk" }), alg: "RS256", use: "sig", kid: crypto.randomUUID() };
  const provider = new Provider(issuer, {
    clients: [{ client_id: "quorumscale", client_secret: "a secret: with + signs", grant_types: ["authorization_code", "refresh_token"], redirect_uris: ["http://127.0.0.1/oidc/callback"] }],
    claims: { openid: ["sub"], email: ["email", "email_verified"], profile: ["name", "preferred_username", "picture"], groups: ["groups"] },
    scopes: ["openid", "email", "profile", "groups", "offline_access"],
    issueRefreshToken: () => true,
    rotateRefreshToken: (ctx) => ctx.oidc.account.accountId.endsWith(".rotating"),
    jwks: { keys: [key] },
    cookies: { keys: [crypto.randomUUID()] },
    features: { devInteractions: { enabled: false } },
    interactions: { url: (_, interaction) => `/interaction/${interaction.uid}` },
    pkce: { required: () => false },
    findAccount: (_, id) => ([id, "all"].some((key) => changes.get(key)?.has("disabled")) ? undefined : { accountId: id, claims: () => claimsFor(id) }),
    loadExistingGrant: async (ctx) => {
      const grant = new ctx.oidc.provider.Grant({ clientId: ctx.oidc.client.clientId, accountId: ctx.oidc.session.accountId });
      grant.addOIDCScope("openid email profile groups");
      await grant.save();
      return grant;
    },
  });
  // The replicas' addresses are not known before they run.
  provider.Client.prototype.redirectUriAllowed = (uri) => /^\/oidc\/callback(\/\d+)?$/.test(new URL(uri).pathname);
  return provider;
}

// Returns an account's claims. Suffixes change the defaults: carol.unverified has an unverified
// email address, carol.guests is in the group guests, and carol.rotating gets single-use refresh
// tokens.
function claimsFor(id) {
  const [name, ...suffixes] = id.split(".");
  return {
    sub: id,
    name: `The ${name}`,
    preferred_username: name,
    email: `${name}@example.com`,
    email_verified: !suffixes.includes("unverified"),
    picture: `https://example.com/${name}.png`,
    groups: changes.get(id)?.get("groups")?.split(",") ?? [suffixes.includes("guests") ? "guests" : "staff"],
  };
}

function renderLoginForm(uid, response) {
  response.writeHead(200, { "content-type": "text/html" }).end(
    `<!DOCTYPE html><title>Log in</title><form method="post" action="/interaction/${uid}">
     <input name="login" autofocus><button type="submit">Log in</button></form>`,
  );
}

async function logIn(provider, request, response) {
  let body = "";
  for await (const chunk of request) body += chunk;
  const accountId = new URLSearchParams(body).get("login");
  await provider.interactionFinished(request, response, { login: { accountId } }, { mergeWithLastSubmission: false });
}
