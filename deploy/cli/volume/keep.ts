import { callApi } from '#proto/api/client.ts';
import { acceptanceOf } from '#proto/types/acceptance.ts';
import { type AcceptOpts, askAboutDangers, mayAsk } from '../confirm.ts';
import { type Client, readVolume } from './requests.ts';

/** Continues with the older data with which a volume's node has returned. */
export async function keep(client: Client, name: string, opts: AcceptOpts): Promise<void> {
  const acceptance = acceptanceOf('old-data', name);
  const accept = [...(opts.accept ?? [])];
  const { State, Message } = await readVolume(client, name);
  if (State === 'outdated' && !accept.includes(acceptance) && mayAsk(opts)) {
    console.error(`DANGER (${acceptance}): ${Message}`);
    if (await askAboutDangers(client, [acceptance], opts)) accept.push(acceptance);
  }
  const query = { accept: accept.join() };
  const { Volumes } = await callApi(client, 'POST /shoal/volumes/{name}/keep', { name, query });
  for (const each of Volumes) console.log(`Volume ${each} continues with the older data.`);
}
