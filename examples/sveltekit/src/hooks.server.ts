// SvelteKit loads this file when a server starts, so jobs run even before the first request.
import "./shop.server";
