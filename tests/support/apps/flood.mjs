// Floods the replica on this host with anonymous requests from 16 loopback addresses. It exits after the given time, and
// prints the number of responses with each status.
//
// Usage: node flood.mjs DOMAIN PATH SECONDS
import { connect } from "node:http2";
import { connect as connectTls } from "node:tls";

const [domain, path, seconds] = process.argv.slice(2);
const [ADDRESSES, CONNECTIONS, STREAMS] = [16, 4, 64];
const statuses = {};

function flood(localAddress) {
  const options = { host: "127.0.0.1", port: 443, localAddress, servername: domain, ALPNProtocols: ["h2"] };
  const session = connect(`https://${domain}`, { createConnection: () => connectTls(options) });
  const send = () => {
    if (session.closed || session.destroyed) return;
    const stream = session.request({ ":path": path }).on("error", () => {});
    stream.on("response", ({ ":status": status }) => (statuses[status] = (statuses[status] ?? 0) + 1));
    stream.on("close", () => setImmediate(send)).resume();
  };
  session.on("error", () => {}).on("close", () => setTimeout(flood, 10, localAddress));
  session.on("connect", () => Array.from({ length: STREAMS }, send));
}

setTimeout(() => {
  console.log(JSON.stringify(statuses));
  process.exit(0);
}, Number(seconds) * 1000);
for (let index = 0; index < ADDRESSES * CONNECTIONS; index++) flood(`127.0.0.${100 + (index % ADDRESSES)}`);
