import { Banner } from '../components/banner';
import { namespaceWords } from '../model/hidden';
import { useNamespaces } from '../state/namespaces';
import { useEnvironment, useLocation } from '../state/router';
import type { Route } from './routes';

/** Reports whether a page applies the picker of namespaces. One that has opened a service or a namespace shows all of it. */
export const appliesNamespaces = (route: Partial<Route>, query: URLSearchParams): boolean =>
  Boolean(route.byNamespace) && !query.get('service') && !query.get('namespace');

/** Says which of the selected environment and namespaces a page does not apply. */
export function ScopeNote({ route }: { route: Partial<Route> }) {
  const environment = useEnvironment();
  const namespaces = useNamespaces();
  const { query } = useLocation();
  const ofEnvironment = environment && route.coversAll;
  const ignoresNamespaces = namespaces && !route.single && !appliesNamespaces(route, query);
  if (!ofEnvironment && !ignoresNamespaces) return null;
  return (
    <div class="covers-all">
      <Banner>{ofEnvironment} {ignoresNamespaces && <>This page is not filtered by <bdi>{namespaceWords(namespaces.split(','))}</bdi>.</>}</Banner>
    </div>
  );
}
