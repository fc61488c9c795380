import { h } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import type { Box, Graph } from '../../model/stack/graph.ts';
import { type Layout, layOut, pathText } from '../../model/stack/layout.ts';
import { Badge } from '../../parts/badge.ts';
import { type Content, html } from '../../parts/html.ts';
import { icon } from '../../parts/icon.ts';

/** The part of a column that a box fills. The rest is for the edges. */
const BOX_WIDTH = 0.8;
/** More lines are too many to follow. Such a stack is shown as on a phone: each box says what it needs. */
const EDGES_MAX = 120;

/** Boxes that are links, joined by lines. Those without a line stand below. Screen readers get the lines as words. */
export function StackGraph({ graph: { boxes, needs } }: { readonly graph: Graph }): Content {
  const [pointed, setPointed] = useState<string>();
  const isDrawn = needs.length <= EDGES_MAX;
  const entries = new Set(boxes.filter(({ kind }) => kind === 'route').map(({ id }) => id));
  const layout = useMemo(() => layOut(isDrawn ? needs : [], entries), [JSON.stringify(needs)]);
  const textsOf = Map.groupBy(needs, ({ from }) => from);
  const targets = new Set(layout.paths.map(({ to }) => to));
  const itemOf = (box: Box, style?: object): Content => {
    const [enter, leave] = [() => setPointed(box.id), () => setPointed(undefined)];
    return html`
      <li key=${box.id} style=${style} class=${targets.has(box.id) ? 'needed' : ''}
        onMouseEnter=${enter} onMouseLeave=${leave} onFocusIn=${enter} onFocusOut=${leave}>
        ${boxLink(
          box,
          (textsOf.get(box.id) ?? []).map(({ text }) => text),
        )}
      </li>`;
  };
  const placed = [...layout.places].map(([id, { column, y }]) =>
    itemOf(boxes.find((box) => box.id === id) as Box, { '--column': column, '--y': y }),
  );
  const loose = boxes.filter(({ id }) => !layout.places.has(id)).map((box) => itemOf(box));
  const size = { '--columns': layout.columns - 1 + BOX_WIDTH, '--rows': layout.height, '--box': BOX_WIDTH };
  const drawing = html`
    <div class="graph-drawing" style=${size}>${lines(layout, pointed)}<ul aria-label="Connected parts">${placed}</ul></div>`;
  return html`
    <div class="graph">
      ${placed.length > 0 && drawing}
      ${loose.length > 0 && html`<ul class="graph-loose" aria-label="Parts">${loose}</ul>`}
    </div>`;
}

function boxLink({ kind, name, href, state, detail }: Box, needs: readonly string[]): Content {
  return html`
    <a class="graph-box graph-${kind} tone-${state.tone}" href=${href} title=${[name, ...needs].join('\n')}>
      <span class="graph-name">${icon(kind)}<span class="unseen">${kind} </span><b>${name}</b></span>
      <span class="graph-state">${h(Badge, state)}<span class="muted small">${detail}</span></span>
      ${needs.map((text) => html`<span class="graph-need muted small">${text}</span>`)}
    </a>`;
}

function lines({ columns, height, paths }: Layout, pointed: string | undefined): Content {
  const drawn = paths.map(
    ({ from, to, places }) =>
      html`<path class=${from === pointed || to === pointed ? 'pointed' : ''} d=${pathText(places, BOX_WIDTH)} />`,
  );
  return html`<svg viewBox="0 0 ${columns - 1 + BOX_WIDTH} ${height}" preserveAspectRatio="none" aria-hidden="true">${drawn}</svg>`;
}
