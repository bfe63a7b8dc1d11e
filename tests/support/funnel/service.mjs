// The local service that the Funnel tests publish.
import { createServer } from "node:http";
import { Readable } from "node:stream";

const MEBIBYTE = Buffer.alloc(1 << 20);

createServer((request, response) => {
  const [, page, count] = String(request.url).split("/");
  if (page === "stream") {
    const timer = setInterval(() => response.write("tick\n"), 100);
    response.on("close", () => clearInterval(timer));
  } else if (page === "silent") {
    response.write("tick\n");
  } else if (page === "mebibytes") {
    Readable.from(Array(Number(count)).fill(MEBIBYTE)).pipe(response);
  } else {
    request.resume().on("end", () => response.end(`hello ${request.headers["x-forwarded-for"]}`));
  }
}).listen(3000, "127.0.0.1", () => console.log("listening"));
