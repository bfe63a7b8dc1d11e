// Completes a WebSocket handshake with target.mjs, sends a line every 100 ms, and prints its echo. It exits when the
// connection closes. The proxy does not parse frames, so there are none.
//
// Usage: node websocket.mjs ADDRESS DOMAIN TOKEN
import { request } from "node:https";

const [address, domain, token] = process.argv.slice(2);
const headers = { host: domain, authorization: `Bearer ${token}`, connection: "Upgrade", upgrade: "websocket" };

request({ host: address, servername: domain, headers })
  .on("response", (response) => {
    console.log(`the upgrade failed with ${response.statusCode}`);
    process.exit(1);
  })
  .on("upgrade", (_, socket) => {
    setInterval(() => socket.write("data: tick\n\n"), 100);
    socket.on("data", (bytes) => process.stdout.write(bytes));
    for (const event of ["end", "error", "close"]) socket.on(event, () => process.exit(0));
  })
  .end();
