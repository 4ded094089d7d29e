/** A process of `socket-io.test.ts`: a chat server, which serves its own page. */
import { once } from "node:events";
import { createServer } from "node:http";
import { SharedEngine } from "d-engine";
import { createAdapter } from "d-engine/adapters/socket.io";
import { Server } from "socket.io";

const page = `<!doctype html>
<meta charset="utf-8"><title>Chat</title>
<form><input aria-label="Message"></form><ul></ul>
<script src="/socket.io/socket.io.js"></script>
<script>
  const socket = io();
  const show = (textContent) =>
    document.querySelector("ul").append(Object.assign(document.createElement("li"), { textContent }));
  socket.on("connect", () => show("connected"));
  socket.on("gap", () => show("gap"));
  socket.on("line", (bytes) => show(new TextDecoder().decode(bytes)));
  document.forms[0].onsubmit = (event) => {
    event.preventDefault();
    socket.emit("line", new TextEncoder().encode(event.target[0].value));
  };
</script>`;

const [dataDir = "", port] = process.argv.slice(2);
const client = SharedEngine.start(dataDir).then((engine) => engine.client());
const http = createServer((_, response) =>
  response.setHeader("content-type", "text/html").end(page),
);
const onMissed = () => void io.local.emit("gap");
/** @type {Server} */
const io = new Server(http, { adapter: createAdapter(client, { onMissed }) });
io.on("connection", (socket) => {
  socket.join("lobby");
  socket.on("line", (bytes) => socket.to("lobby").emit("line", bytes));
});
await io.sockets.adapter.init();
await once(http.listen(Number(port), "127.0.0.1"), "listening");
console.log("listening");
