import type { EngineClient } from "../client/api/engine-client.ts";

/**
 * Returns a function that gives each store its own instance of some in-process state. All clients
 * of one engine count as one store, and so does each remote client.
 */
export function storeLocal<State>(create: () => State): (client: EngineClient) => State {
  const states = new WeakMap<object, State>();
  return (client) => {
    const { storeKey = client } = client as { readonly storeKey?: object };
    const state = states.get(storeKey) ?? create();
    states.set(storeKey, state);
    return state;
  };
}
