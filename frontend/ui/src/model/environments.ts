/** The parameter that selects an environment, in the app's URLs and in the API. */
export const environmentParam = 'environment';

/** The value that selects the spans without an environment. */
export const noEnvironment = '<none>';

export const environmentWords = (name: string): string => (name === noEnvironment ? 'No environment' : name);

// These routes of Clew's API are not about spans, cover all environments, or take the environment from a trace.
const coversAll = /^api\/clew\/(environments|usage|archive|notifications|rules|queries|links|compare)(\/|$)/;

/** Reports whether requests to an API route carry the selected environment. */
export const takesEnvironment = (route: string): boolean => /^(api\/clew|tempo\/api)\//.test(route) && !coversAll.test(route);
