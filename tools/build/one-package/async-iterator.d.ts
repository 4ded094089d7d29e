/** The built-in type of this name takes several arguments only since TypeScript 5.6. */
// biome-ignore lint/suspicious/noExplicitAny: the built-in type has this default
export interface AsyncIterableIterator<T, Return = any> extends AsyncIterator<T, Return> {
  [Symbol.asyncIterator](): AsyncIterableIterator<T, Return>;
}
