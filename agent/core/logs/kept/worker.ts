import { getPriority, setPriority } from 'node:os';
import { parentPort } from 'node:worker_threads';
import { assert } from '#proto/base/assert.ts';
import { compress } from './compress.ts';
import { LogSearch } from './search/search.ts';
import type { ThreadCalls } from './thread.ts';

/* Entry point of a `LogThread`. An error ends the thread, and its caller gets it. */

/** On Linux, this applies to the calling thread alone. */
const SEARCH_NICENESS = 5;

let search: LogSearch | undefined;

const CALLS: ThreadCalls = {
  compress,
  search({ start, ...facts }) {
    if (start) {
      setPriority(Math.min(19, getPriority() + SEARCH_NICENESS));
      search = new LogSearch(start.folder, start.query, start.spans);
    }
    assert(search, 'the first step starts the search');
    return search.step(facts);
  },
};

parentPort?.on('message', ({ kind, request }: { kind: keyof ThreadCalls; request: never }) =>
  parentPort?.postMessage(CALLS[kind](request)),
);
