import { setTimeout as sleep } from 'node:timers/promises';
import { callApi } from '#proto/api/client.ts';
import { printable } from '../printable.ts';
import { withProgress } from '../progress/waiting.ts';
import { patient } from '../stack/retry.ts';
import { POLL_MS } from './follow.ts';
import { type Client, readVolume } from './requests.ts';

const REPORT_POLLS_MAX = 30_000 / POLL_MS;

export async function merge(client: Client, name: string): Promise<void> {
  const { Node, Merged } = await withProgress(
    `volume ${name}: merging its folders`,
    callApi(client, 'POST /shoal/volumes/{name}/merge', { name }),
  );
  await untilReported(patient(client), name, Node);
  for (const { Node: source, Conflicts, Examples } of Merged) {
    console.log(
      `The files of ${source} are now on ${Node}. To delete its former folder: shoal volume rm --node ${source} ${name}`,
    );
    if (Conflicts > 0)
      console.error(
        `WARNING: ${Conflicts} of them differ from those on ${Node}, and are only in that folder: ${printable(Examples.join(', '))}`,
      );
  }
  console.log('"shoal deploy" starts the services again.');
}

/** Tasks that start before the managers know that the other folders are gone could be spread again. */
async function untilReported(client: Client, name: string, target: string): Promise<void> {
  for (let polls = 0; polls < REPORT_POLLS_MAX; polls++, await sleep(POLL_MS)) {
    const { Copies } = await readVolume(client, name);
    if (Copies.every(({ Kind, Node }) => Kind === 'aside' || Node === target)) return;
  }
  throw new Error(
    `volume ${name} is merged, but other nodes still report a folder: see "shoal volume ls" before you deploy`,
  );
}
