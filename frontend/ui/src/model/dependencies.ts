import type { GraphNode } from '../api/graph';

/** Whether a node of the map has a dependency page. */
export const isDependency = (n: GraphNode): boolean => n.kind !== 'service' && n.kind !== 'user';

/** Returns the URL parameters of a dependency's page. They do not depend on which other nodes the map has. */
export const dependencyParams = (n: GraphNode): Record<string, string> => ({ name: n.peer ?? n.name, kind: n.kind });
