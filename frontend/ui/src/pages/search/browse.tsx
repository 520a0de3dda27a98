import { useRef } from 'preact/hooks';
import type { Answer } from '../../api/http';
import { useCached } from '../../api/use-cached';
import { useShortcuts } from '../../state/keyboard';
import { setQuery, useLocation } from '../../state/router';
import { Answered } from '../../components/answered';
import { Estimated } from '../../components/estimated';
import { Icon } from '../../components/icon';
import { removable, withoutCommonStart } from '../../model/browse';
import { clockRange } from '../../model/figures';
import { groupDigits, plural } from '../../model/format';
import type { FrequentValues } from '../../model/summaries';
import { conditionWords, shortField } from '../../model/traceql-query';

/** Further attributes are shown only on request. */
const mostShown = 8;

/** With less room the panel stands above the list, and starts folded. search.css has the same width. */
const beside = matchMedia('(min-width: 1200px)');

interface Props {
  /** The TraceQL whose conditions can be taken back, and the address of the list with another one. */
  q: string;
  linkOf: (q: string) => string;
  /** The address of the list with only a value, or without it. */
  only: (condition: string) => string;
  except: (condition: string) => string;
  /** Identifies the spans that get counts. */
  request: string;
  get: (signal: AbortSignal) => Promise<Answer<FrequentValues | undefined>>;
  /** The counts are read again when this changes. It is empty while the list is unfinished, which goes first. */
  version: string;
  /** Whether the list is an earlier one. */
  isStale?: boolean;
}

/** Shows the frequent values of the spans behind a list of traces. A click keeps or excludes one. */
export function Browse({ q, linkOf, isStale, ...counted }: Props) {
  const view = useLocation().query.get('values');
  const head = useRef<HTMLButtonElement>(null);
  const focus = () => head.current?.focus();
  useShortcuts('Frequent values', [{ keys: ['v'], what: 'Go to the frequent values', run: focus }]);
  const isOpen = view ? view !== 'off' : beside.matches;
  const chosen = removable(q);
  // The clicked link is about to go away, and must not take the focus with it.
  const keepFocus = (e: Event) => (e.target as Element).closest('a') && focus();
  return (
    <aside class={`browse ${isOpen ? 'open' : ''}`} aria-label="Frequent values" onClickCapture={keepFocus}>
      <h2>
        <button type="button" ref={head} aria-expanded={isOpen} onClick={() => setQuery({ values: isOpen ? 'off' : 'on' })}>
          Frequent values<Icon name={isOpen ? 'up' : 'down'} />
        </button>
      </h2>
      <div inert={isStale}>
        {chosen.length > 0 && (
          <ul class="browse-chosen" aria-label="Conditions">
            {chosen.map(({ condition, rest }) => (
              <li key={condition}>
                <a class="found-key" href={linkOf(rest)} title={`Remove ${condition}`}>
                  <span class="sr-only">Remove </span><bdi>{conditionWords(condition)}</bdi><Icon name="close" />
                </a>
              </li>
            ))}
          </ul>
        )}
        {isOpen && counted.version && <Counts {...counted} showsAll={view === 'all'} />}
      </div>
    </aside>
  );
}

function Counts({ request, get, version, only, except, showsAll }: Omit<Props, 'q' | 'linkOf'> & { showsAll: boolean }) {
  const answer = useCached(`frequent values ${request}`, version, get);
  return (
    <Answered of={answer} what="the values">
      {(counted) => counted && (
        <>
          <Basis of={counted} />
          <div class="browse-attributes">
            {counted.attributes.slice(0, showsAll ? undefined : mostShown).map((a) => (
              <Attribute key={a.attribute} of={a} spans={counted.spans} only={only} except={except} />
            ))}
          </div>
          {counted.attributes.length > mostShown && (
            <button type="button" class="button" aria-expanded={showsAll} onClick={() => setQuery({ values: showsAll ? 'on' : 'all' })}>
              {showsAll ? 'Show fewer' : `Show ${groupDigits(counted.attributes.length - mostShown)} more`}
            </button>
          )}
        </>
      )}
    </Answered>
  );
}

/** Says which spans were counted. */
function Basis({ of }: { of: FrequentValues }) {
  const spans = plural(of.spans, 'matching span');
  return (
    <p class="browse-basis">
      {of.sample ? <><span class="estimated">Sample</span> Only the {spans} from {clockRange(of.start, of.end)}.</> : `In ${spans}.`}
      {of.failed > 0 && ' Failed ones are red.'}
      {of.attributes.length === 0 && of.spans > 1 && ' No attribute tells them apart.'}
      {' '}<Estimated from={of.stored} />
    </p>
  );
}

interface AttributeProps extends Pick<Props, 'only' | 'except'> {
  of: FrequentValues['attributes'][number];
  spans: number;
}

function Attribute({ of, spans, only, except }: AttributeProps) {
  const name = shortField(of.attribute);
  // The number 200 and the text "200" are different values.
  const textOf = (v: (typeof of.values)[number]) =>
    (v.value && of.values.every((other) => other === v || other.value !== v.value) ? v.value : v.condition.slice(`${of.attribute} = `.length));
  const texts = withoutCommonStart(of.values.map(textOf));
  const width = (count: number) => ({ width: `${(100 * count) / spans}%` });
  return (
    <div>
      <h3 title={of.attribute}><bdi>{name}</bdi>{of.more && <small>and others</small>}</h3>
      <ul>
        {of.values.map((v, i) => (
          <li key={v.condition}>
            <a class="browse-value" href={only(v.condition)} title={`Only ${v.condition}${v.failed ? `\n${groupDigits(v.failed)} failed` : ''}`}>
              <span class="sr-only">Only {name} </span>
              <bdi>{texts[i]}</bdi>
              <span>{v.atLeast && '≥ '}{groupDigits(v.spans)}</span>
              <span class="sr-only"> spans{v.failed > 0 && `, ${v.failed} failed`}</span>
              <span class="browse-bar">
                {v.failed > 0 && <span class="of-failed" style={width(v.failed)} />}
                <span style={width(v.spans - v.failed)} />
              </span>
            </a>
            <a class="icon-button" href={except(v.condition)} title={`Without the traces that have ${v.condition}`}>
              <span class="sr-only">Without {name} {textOf(v)}</span><Icon name="minus" />
            </a>
          </li>
        ))}
      </ul>
    </div>
  );
}
