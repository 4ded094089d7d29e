/** Loaded into every Node.js process under Wine, to close two gaps between Wine 8 and Windows. */
const { closeSync, constants, openSync } = require("node:fs");
const { Server, Socket } = require("node:net");
const { join } = require("node:path");

// Wine rejects the keep-alive delay, which makes every outgoing connection with one fail.
const { connect } = Socket.prototype;
Socket.prototype.connect = function (...args) {
  const socket = connect.apply(this, args);
  const tcp = socket._handle && Object.getPrototypeOf(socket._handle);
  if (tcp?.setKeepAlive) tcp.setKeepAlive = () => 0;
  return socket;
};

// Windows gives a pipe's name to one server, but Wine to any number. The lock of 0.1.0 and 0.2.0
// relies on that, so each of their pipes also takes a file that is opened without sharing.
const lockPipe = /^\\\\\.\\pipe\\(d-engine-[0-9a-f]{32})$/;
const unshared = 0x1000_0000;
const { listen } = Server.prototype;
Server.prototype.listen = function (...args) {
  const [, name] = lockPipe.exec(args[0]?.path ?? args[0]) ?? [];
  if (name === undefined) return listen.apply(this, args);
  let fd;
  try {
    fd = openSync(join(__dirname, "pipes", name), constants.O_CREAT | constants.O_RDWR | unshared);
  } catch (error) {
    if (error.code !== "EBUSY") throw error;
    const inUse = Object.assign(new Error(`listen EADDRINUSE ${name}`), { code: "EADDRINUSE" });
    process.nextTick(() => this.emit("error", inUse));
    return this;
  }
  this.close = (...rest) => {
    delete this.close;
    closeSync(fd);
    return this.close(...rest);
  };
  return listen.apply(this, args);
};
