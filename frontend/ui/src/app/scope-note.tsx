import { Banner } from '../components/banner';
import { hiddenWords, namespaceWords } from '../model/hidden';
import { namespaces as visible } from '../state/login';
import { useNamespaces } from '../state/namespaces';
import { useEnvironment, useLocation } from '../state/router';
import type { Route } from './routes';

/** Reports whether a page applies the picker of namespaces. One that has opened a service or a namespace shows all of it. */
export const appliesNamespaces = (route: Partial<Route>, query: URLSearchParams): boolean =>
  Boolean(route.byNamespace) && !query.get('service') && !query.get('namespace');

/** Says which of the selected environment and namespaces a page does not apply, and what it hides from the user. */
export function ScopeNote({ route }: { route: Partial<Route> }) {
  const environment = useEnvironment();
  const namespaces = useNamespaces();
  const { query } = useLocation();
  const ofEnvironment = environment && route.coversAll;
  const ignoresNamespaces = namespaces && !route.single && !appliesNamespaces(route, query);
  const hidden = visible && route.hides && hiddenWords(route.hides, visible);
  if (!ofEnvironment && !ignoresNamespaces && !hidden) return null;
  return (
    <div class="covers-all">
      <Banner>{ofEnvironment} {ignoresNamespaces && <>This page is not filtered by <bdi>{namespaceWords(namespaces.split(','))}</bdi>.</>} {hidden}</Banner>
    </div>
  );
}
