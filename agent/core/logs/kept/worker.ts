import { getPriority, setPriority } from 'node:os';
import { parentPort } from 'node:worker_threads';
import { assert } from '#proto/base/assert.ts';
import { compress } from './compress.ts';
import { LogSearch } from './search/search.ts';
import type { ThreadCalls } from './thread.ts';

/* Entry point of a `LogThread`. An error ends the thread, and its caller gets it. */

/** On Linux, this applies to the calling thread alone. */
const SEARCH_PRIORITY = Math.min(19, getPriority() + 5);

let search: LogSearch | undefined;
let follows = false;

const CALLS: ThreadCalls = {
  compress,
  search({ start, ...facts }) {
    if (start) {
      setPriority(SEARCH_PRIORITY);
      follows = start.query.follow;
      search = new LogSearch(start.folder, start.query, start.spans);
    }
    assert(search, 'the first step starts the search');
    const result = search.step(facts);
    if (result.isAtEnd && !follows) {
      // The thread may wait for another search, and must not keep the store open meanwhile.
      search[Symbol.dispose]();
      search = undefined;
    }
    return result;
  },
};

parentPort?.on('message', ({ kind, request }: { kind: keyof ThreadCalls; request: never }) =>
  parentPort?.postMessage(CALLS[kind](request)),
);
