import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { AccountMenu } from './account';
import { announcement } from '../state/announce';
import { ChosenTenant } from './choose-tenant';
import { useHasModels } from '../components/has-models';
import { Help } from './help';
import { useShortcuts } from '../state/keyboard';
import { namespaces as visibleNamespaces } from '../state/login';
import { PasteBox } from './paste-box';
import { rangeHref, refresh, useRange } from '../state/range';
import { href, navigate, useLocation } from '../state/router';
import { match, routes, type Route } from './routes';
import { appliesNamespaces, ScopeNote } from './scope-note';
import { useStore } from '../state/store';
import { toggleTheme, useTheme } from '../state/theme';
import { EmptyRange, FailedRefresh } from './time-notes';
import { EnvironmentPicker } from '../components/environment-picker';
import { Icon } from '../components/icon';
import { Menu, MenuButton } from '../components/menu';
import { NamespacePicker } from '../components/namespace-picker';
import { RangePicker } from '../components/range-picker';
import { zoneName } from '../model/local-time';
import { manual } from '../model/manual';

/** The layout around every page: navigation, environment, time range, search box, theme and help. */
export function Shell({ children }: { children: ComponentChildren }) {
  const { path, query } = useLocation();
  const theme = useTheme();
  const [help, setHelp] = useState(false);
  const route: Partial<Route> = routes.find((r) => match(r.pattern, path)) ?? {};
  const { timed = false, whole, within, coversAll } = route;
  const models = useHasModels();
  const listed = routes.filter((r) => r.nav && (!r.needsModels || models) && !(r.needsAllNamespaces && visibleNamespaces));
  useShortcuts('Everywhere', [
    ...listed.map((r) => ({ keys: [`g ${r.key}`], what: `Go to ${r.nav}`, run: () => navigate(rangeHref(r.pattern)) })),
    { keys: ['g r'], what: 'Refresh', run: refresh, when: () => timed },
    { keys: ['t'], what: 'Switch between the light and dark themes', run: toggleTheme },
    { keys: ['?'], what: 'Show this help', run: () => setHelp(true) },
  ]);
  return (
    <>
      <a class="skip" href="#main" onClick={toMain}>Skip to content</a>
      <header class="topbar">
        <a class="brand" href={href('/services', new URLSearchParams({ environment: '' }))} aria-label="Clew: start page">
          <Icon name="clew" />
          <span>Clew</span>
        </a>
        <nav aria-label="Main">
          {listed.map((r) => (
            <a key={r.pattern} class={r.yields ? 'yields' : undefined} href={rangeHref(r.pattern)} aria-current={match(r.pattern, path) ? 'page' : r.pattern === within || undefined}>{r.nav}</a>
          ))}
        </nav>
        <div class="scope">
          <Zone />
          {path !== '/upload' && <EnvironmentPicker /> /* the page for files promises to make no requests */}
          {appliesNamespaces(route, query) && <NamespacePicker />}
          {timed && <RangePicker whole={whole} />}
        </div>
        <PasteBox />
        <Menu label="More pages, theme and help" head={<Icon name="more" />}>
          <MenuButton icon={theme === 'dark' ? 'sun' : 'moon'} label={theme === 'dark' ? 'Light theme' : 'Dark theme'} onClick={toggleTheme} />
          <MenuButton icon="help" label="Keyboard shortcuts" onClick={() => setHelp(true)} />
          <a href={`${manual}#readme`} target="_blank" rel="noreferrer"><Icon name="book" />Manual</a>
          <div class="menu-pages">
            {listed.filter((r) => r.yields).map((r) => <a key={r.pattern} href={href(r.pattern)}>{r.nav}</a>)}
            <a href={href('/compare')}>Compare two traces</a>
            <a href={href('/upload')}>Open a trace file</a>
          </div>
        </Menu>
        <AccountMenu />
        <ChosenTenant />
      </header>
      <main id="main" tabIndex={-1}>
        <FailedRefresh />
        {timed && <EmptyRange whole={whole} coversAll={coversAll} />}
        <ScopeNote route={route} />
        {children}
      </main>
      {help && <Help close={() => setHelp(false)} />}
      <Announcer />
    </>
  );
}

/** Names the time zone of all times on the page. It has two offsets if the clocks change within the time range. */
function Zone() {
  const { from, to } = useRange();
  return <span class="zone" title="All times are in your local time zone"><span class="sr-only">Time zone: </span>{[...new Set([from, to].map((at) => zoneName(new Date(at))))].join(' / ')}</span>;
}

// A plain "#main" would be resolved against <base>, not the page.
function toMain(e: Event) {
  e.preventDefault();
  document.getElementById('main')!.focus();
}

function Announcer() {
  return <div class="sr-only" role="status">{useStore(announcement)}</div>;
}
