// The application that the tests publish.
//
// Usage: node target.mjs NAME PORT
import { createServer } from "node:http";
import { Readable } from "node:stream";

const [name, port] = process.argv.slice(2);
const MEBIBYTE = Buffer.alloc(1 << 20);

const server = createServer((request, response) => {
  const [, page, count] = String(request.url).split("/");
  if (page === "events") {
    response.setHeader("content-type", "text/event-stream");
    const timer = setInterval(() => response.write("data: tick\n\n"), 100);
    response.on("close", () => clearInterval(timer));
  } else if (page === "mebibytes") {
    Readable.from(Array(Number(count)).fill(MEBIBYTE)).pipe(response);
  } else {
    let received = 0;
    request.on("data", (chunk) => (received += chunk.length));
    request.on("end", () => response.end(JSON.stringify({ name, received, headers: request.headers })));
  }
});
server.on("upgrade", (_, socket) => {
  socket.write("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n");
  socket.on("error", () => {}).pipe(socket);
});
server.listen(Number(port), "0.0.0.0", () => console.log("listening"));
