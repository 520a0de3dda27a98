import { createStore } from './store';

/**
 * True if the spans of the time range name more than one environment. Those without one do not count, because a proxy
 * or Clew's own spans often name none. The picker in the shell keeps it up to date.
 */
export const severalEnvironments = createStore(false);
