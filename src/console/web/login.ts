import type { LoginAnswer } from "../api-types.ts";
import { ApiError, call, NoAnswer, token } from "./api.ts";
import { element, emptyState, update } from "./element.ts";
import type { View } from "./page.ts";

export interface LoginView extends View {
  /** Shows why a login is needed, unless the form already shows a message. */
  explain(reason: string): void;
}

/** The login form. Credentials are sent only to the node. */
export function loginView(loggedIn: () => Promise<void>): LoginView {
  const user = element("input", { name: "user", autocomplete: "username", required: true });
  const password = element("input", {
    name: "password",
    type: "password",
    autocomplete: "current-password",
    required: true,
  });
  const problem = element("p", { class: "problem", role: "alert" });
  const submit = element("button", { class: "primary" }, "Log in");
  const form = element(
    "form",
    { class: "login" },
    element("h2", {}, "Log in"),
    element(
      "p",
      {},
      "This cluster requires a login. You will see only the keys that you have permission to read.",
    ),
    element("label", {}, "User", user),
    element("label", {}, "Password", password),
    isSecureContext ? "" : element("p", { class: "warning" }, plaintextWarning),
    problem,
    submit,
  );
  const logIn = async (): Promise<void> => {
    submit.disabled = true;
    try {
      const fields = { user: user.value, password: password.value };
      const answer = await call<LoginAnswer>("login", fields);
      token.set(answer.token);
      await loggedIn();
    } catch (error) {
      if (!(error instanceof ApiError || error instanceof NoAnswer)) throw error;
      update(problem, `${error.message}.`);
      password.select();
    } finally {
      submit.disabled = false;
    }
  };
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    void logIn();
  });
  const explain = (reason: string): void => {
    if (problem.textContent === "") update(problem, reason);
  };
  return { root: form, explain };
}

const plaintextWarning =
  "This connection is not encrypted, so others on the network could read your password. Use a tunnel " +
  "such as ssh -L, or a proxy with TLS.";

/** The placeholder shown instead of key-related views when keys are hidden. */
export function closedState(closed: string | null): HTMLElement {
  if (closed !== null) {
    return emptyState("Keys are not shown on this connection", element("p", {}, `${closed}.`));
  }
  return emptyState(
    "Keys are not shown",
    element(
      "p",
      {},
      "This console only shows the state of the cluster. To see keys, locks and leases, start " +
        "the node with ",
      element("code", {}, "--console read-only"),
      ", or ",
      element("code", {}, "full"),
      " to change them here too.",
    ),
    element(
      "p",
      {},
      "If authentication is on, users have to log in first. If it is off, anyone who can " +
        "reach this port will see every key.",
    ),
  );
}
