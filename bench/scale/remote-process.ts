/** The child process that calls the measured store over the network. */
import { answerRequests } from "../asked-process.ts";
import { RemoteCallers, type RemoteRequest } from "./remote-callers.ts";

const callers = new RemoteCallers();

answerRequests<RemoteRequest, undefined>((request) => callers.ask(request));
