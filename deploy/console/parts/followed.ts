import { h } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { asApiError, isPassing } from '../client/api.ts';
import type { Follow } from '../client/following.ts';
import type { Loading } from '../client/use-api.ts';
import type { Verdict } from '../model/verdicts.ts';
import { type Content, html } from './html.ts';
import { Notice, Skeleton } from './states.ts';

type Verdicts = Loading<readonly Verdict[]>;

const PAUSE_MS = 1_000;
const DETAILS_MAX = 10;

/** Returns the result of an action that the managers have stored, and go on to carry out. It shows their verdicts. */
export function followed(follow: Follow, warnings: readonly string[] = []): Content {
  return [h(Followed, { follow }), warnings.map((warning) => h(Notice, { tone: 'warning' }, warning))];
}

function Followed({ follow }: { readonly follow: Follow }): Content {
  const [{ data, error }, setVerdicts] = useState<Verdicts>({});
  useEffect(() => {
    const ended = new AbortController();
    void keepAsking(follow, setVerdicts, ended.signal);
    return () => ended.abort();
  }, [follow]);
  if (data === undefined && error === undefined) return h(Skeleton, {});
  return html`
    ${data?.map(verdictNotice)}
    ${error && h(Notice, { tone: 'warning' }, `The result is not known: ${error.message}`)}
    ${!data?.every(({ isOver }) => isOver) && html`<p class="muted">The cluster goes on if you close this dialog.</p>`}`;
}

function verdictNotice({ tone, text, details }: Verdict): Content {
  const more = details.length > DETAILS_MAX ? [`and ${details.length - DETAILS_MAX} more`] : [];
  const lines = [...details.slice(0, DETAILS_MAX), ...more].map(
    (line) => html`<p class="small list-sentence">${line}</p>`,
  );
  return h(Notice, { tone }, html`<p>${text}</p>`, lines);
}

async function keepAsking(
  follow: Follow,
  report: (verdicts: Verdicts) => void,
  signal: AbortSignal,
): Promise<void> {
  let data: Verdicts['data'];
  while (!signal.aborted) {
    try {
      data = await follow(signal);
      report({ data });
      if (data.every(({ isOver }) => isOver)) return;
    } catch (failure) {
      const error = asApiError(failure);
      report({ data, error });
      if (!isPassing(error)) return;
    }
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  }
}
