/** The child process that calls the measured store over the network. */
import { answerRequests } from "../asked-process.js";
import { RemoteCallers, type RemoteRequest } from "./remote-callers.js";

const callers = new RemoteCallers();

answerRequests<RemoteRequest, undefined>((request) => callers.ask(request));
