import { h } from 'preact';
import { useLayoutEffect, useMemo, useRef } from 'preact/hooks';
import { counted, momentText } from '../../model/format.ts';
import { colourOfTask, foldTracebacks, type LineGroup, severityOf } from '../../model/log-looks.ts';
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
      ${searched === '' ? foldTracebacks(lines).map(groupOf) : lines.map((line) => h(Line, { key: line.number, line, searched }))}
    </div>`;
}

function groupOf({ line, folded }: LineGroup): Content {
  const show = (each: ShownLine): Content => h(Line, { key: each.number, line: each, searched: '' });
  if (folded.length === 0) return show(line);
  return html`
    <div key=${line.number}>
      ${show(line)}
      <details class="log-folded"><summary>${counted(folded.length, 'more line')}</summary>${folded.map(show)}</details>
    </div>`;
}

function Line({ line, searched }: { readonly line: ShownLine; readonly searched: string }): Content {
  return useMemo(() => {
    const { time, task, node, stream, text } = line;
    const parts = splitAtMatches(text, searched).map((part, at) =>
      at % 2 ? html`<mark>${part}</mark>` : part,
    );
    return html`
      <div class="log-line ${severityOf(text) ?? ''}">
        <time datetime=${time} title=${time}>${momentText(time)}</time>
        <span class="log-task colour-${colourOfTask(task)}" title="${task} on ${node}, ${stream}">${shortTaskName(task)}</span>
        <span class="log-text">${parts}</span>
      </div>`;
  }, [line, searched]);
}
