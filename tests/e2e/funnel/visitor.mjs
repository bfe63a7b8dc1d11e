// Fetches a page through replica 1 as a load balancer would: with a PROXY header that names the visitor. The hello is
// larger than a TCP segment. Usage: visitor.mjs SOURCE NAME PATH
import { connect, isIPv6 } from "node:net";
import { connect as connectTls } from "node:tls";

const [source, servername, path] = process.argv.slice(2);
const addresses = isIPv6(source) ? `TCP6 ${source} fd00::10` : `TCP4 ${source} 192.168.1.10`;
const socket = connect(443, "192.168.1.10");
socket.write(`PROXY ${addresses} 4000 443\r\n`, () => {
  const ALPNProtocols = ["http/1.1", ...Array(50).fill("x".repeat(200))];
  const tls = connectTls({ socket, servername, ALPNProtocols });
  tls.write(`GET ${path} HTTP/1.0\r\nHost: ${servername}\r\n\r\n`);
  tls.on("error", (error) => console.log(`failed: ${error.message}`)).pipe(process.stdout);
});
