import { h } from 'preact';
import { useLayoutEffect, useMemo, useRef } from 'preact/hooks';
import { type ShownLine, shortTaskName, splitAtMatches } from '../../model/logs.ts';
import { type Content, html } from '../../parts/html.ts';

interface LinesProps {
  readonly label: string;
  readonly lines: readonly ShownLine[];
  /** The text to highlight. */
  readonly searched?: string;
}

/** Within this distance from the end, the list moves on with new lines. */
const NEAR_END_PIXELS = 40;
export const TIME = new Intl.DateTimeFormat('en-GB', {
  ...{ month: 'short', day: 'numeric' },
  ...{ hour: '2-digit', minute: '2-digit', second: '2-digit' },
});

/** Lines of tasks' output. It shows the newest, unless the user has scrolled up. */
export function LogLines({ label, lines, searched = '' }: LinesProps): Content {
  const box = useRef<HTMLDivElement>(null);
  const isAtEnd = useRef(true);
  useLayoutEffect(() => {
    if (isAtEnd.current) box.current?.scrollTo(0, box.current.scrollHeight);
  }, [lines]);
  const onScroll = ({ currentTarget }: Event): void => {
    const { scrollHeight, scrollTop, clientHeight } = currentTarget as HTMLDivElement;
    isAtEnd.current = scrollHeight - scrollTop - clientHeight < NEAR_END_PIXELS;
  };
  return html`
    <div ref=${box} class="log-lines" role="log" aria-live="off" aria-label=${label} tabindex="0" onScroll=${onScroll}>
      ${lines.map((line) => h(Line, { key: line.number, line, searched }))}
    </div>`;
}

function Line({ line, searched }: { readonly line: ShownLine; readonly searched: string }): Content {
  return useMemo(() => {
    const { time, task, node, stream, text } = line;
    const parts = splitAtMatches(text, searched).map((part, at) =>
      at % 2 ? html`<mark>${part}</mark>` : part,
    );
    return html`
      <div class="log-line ${stream}">
        <time datetime=${time} title=${time}>${TIME.format(new Date(time))}</time>
        <span class="log-task" title="${task} on ${node}, ${stream}">${shortTaskName(task)}</span>
        <span class="log-text">${parts}</span>
      </div>`;
  }, [line, searched]);
}
