import { randomUUID } from 'node:crypto';
import { Agent } from 'node:http';
import type { Site } from '#deploy/demo/site.ts';
import { ask, successful, trusting } from '../https/site.ts';
import { type Client, PORTS } from './port-clients.ts';

/** The pauses differ, so that each task has an open POST at almost any moment. */
const PAUSES_MS = [700, 1_100, 1_700, 2_300];

/** Returns clients that send slow POSTs to one node: to its route, or else to its published port. Each body begins with an id. */
export function slowPosters(address: string, site: Site | undefined): Client[] {
  const target = site
    ? { address, host: site.host, agent: trusting(site.root) }
    : { address, host: 'load', port: PORTS.tcp, agent: new Agent() };
  return PAUSES_MS.map((pauseMs) => ({
    kind: 'slow-post',
    async ask() {
      const body = `${randomUUID()}.`;
      const answer = successful(await ask({ ...target, body, pauseMs }));
      if (answer.body !== body) throw new Error(`wrong body of ${answer.body.length} bytes`);
    },
  }));
}
