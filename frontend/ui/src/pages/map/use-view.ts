import type { RefObject } from 'preact';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { currentLocation, setQuery } from '../../state/router';

const leastZoom = 0.05;
const mostZoom = 2;

/** The minimum initial zoom, even if the map then does not fit. Names are unreadable below it. */
export const readable = 0.75;

interface Size {
  width: number;
  height: number;
}

/** A zoom, and the point of the drawing that is in the middle. */
interface View {
  zoom: number;
  x: number;
  y: number;
}

function viewOfAddress(): View | null {
  const [zoom, x, y] = (currentLocation().query.get('view') ?? '').split(',').map(Number);
  return zoom >= leastZoom && zoom <= mostZoom && Number.isFinite(x + y) ? { zoom, x, y } : null;
}

/** Manages zoom and pan in a scrolling frame, and stores them in the URL's view parameter. Without that parameter,
 * the drawing opens at the point `first`. */
export function useView(frame: RefObject<HTMLElement | null>, room: Size, drawing: Size, first: { x: number; y: number }) {
  const [chosen, setChosen] = useState(viewOfAddress);
  const fit = Math.max(leastZoom, Math.min(1, (room.width - 1) / drawing.width, (room.height - 1) / drawing.height));
  const view = chosen ?? { zoom: Math.max(fit, readable), ...first };
  const { zoom } = view;
  const middle = (): View => {
    const el = frame.current!;
    const along = (scrolled: number, seen: number, all: number): number => (all * zoom <= seen ? all / 2 : (scrolled + seen / 2) / zoom);
    return { zoom, x: along(el.scrollLeft, el.clientWidth, drawing.width), y: along(el.scrollTop, el.clientHeight, drawing.height) };
  };

  // Distinguishes this hook's own scrolling from the user's.
  const placed = useRef('');
  const position = (): string => `${frame.current!.scrollLeft} ${frame.current!.scrollTop}`;
  useLayoutEffect(() => {
    if (room.width === 0) return;
    const el = frame.current!;
    el.scrollTo(view.x * zoom - el.clientWidth / 2, view.y * zoom - el.clientHeight / 2);
    placed.current = position();
  }, [view.zoom, view.x, view.y, room.width]);

  const timer = useRef(0);
  useEffect(() => () => clearTimeout(timer.current), []);
  const keep = (v: View): void => {
    clearTimeout(timer.current);
    timer.current = window.setTimeout(() => {
      setChosen(v);
      if (currentLocation().path === '/map') setQuery({ view: `${Number(v.zoom.toFixed(3))},${Math.round(v.x)},${Math.round(v.y)}` });
    }, 250);
  };
  /** dx and dy are the offset from the frame's centre to the fixed point of the zoom. */
  const zoomTo = (wanted: number, dx = 0, dy = 0): void => {
    const next = Math.max(leastZoom, Math.min(mostZoom, wanted));
    const { x, y } = middle();
    const v = { zoom: next, x: x + dx / zoom - dx / next, y: y + dy / zoom - dy / next };
    setChosen(v);
    keep(v);
  };

  return {
    zoom,
    zoomBy: (factor: number) => zoomTo(zoom * factor),
    showAll: () => zoomTo(fit),
    /** Event handlers for the frame. Touch and wheel scroll it natively, and the mouse drags it. */
    events: {
      onScroll: () => {
        if (position() === placed.current) return;
        placed.current = '';
        keep(middle());
      },
      onWheel: (e: WheelEvent) => {
        if (!e.ctrlKey && !e.metaKey) return; // a touchpad pinch also sets ctrlKey
        e.preventDefault();
        const box = frame.current!.getBoundingClientRect();
        zoomTo(zoom * Math.exp(-Math.max(-30, Math.min(30, e.deltaY)) / 150), e.clientX - box.left - box.width / 2, e.clientY - box.top - box.height / 2);
      },
      onPointerDown: (e: PointerEvent) => {
        const target = e.target as Element;
        const onScrollbar = target === frame.current && (e.offsetX >= target.clientWidth || e.offsetY >= target.clientHeight);
        if (e.pointerType === 'mouse' && e.button === 0 && !onScrollbar && !target.closest('a')) frame.current!.setPointerCapture(e.pointerId);
      },
      onPointerMove: (e: PointerEvent) => {
        if (frame.current!.hasPointerCapture(e.pointerId) && e.pointerType === 'mouse') frame.current!.scrollBy(-e.movementX, -e.movementY);
      },
    },
  };
}
