const ignore = async () => undefined;

/** Medusa creates this client only to pass it to connect-redis. */
exports.createClient = () => ({ on: ignore, connect: ignore, destroy: ignore });
