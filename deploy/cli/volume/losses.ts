import { InvalidArgumentError, Option } from 'commander';
import { callApi } from '#proto/api/client.ts';
import { lostWritesText } from '#proto/text/losses.ts';
import type { Client } from './requests.ts';

export function lossOption(help: string): Option {
  return new Option('--loss <id>', help).argParser((text) => {
    if (/^[1-9]\d{0,14}$/.test(text)) return Number(text);
    throw new InvalidArgumentError('Expected an ID that "shoal volume inspect" lists under Losses.');
  });
}

export async function acknowledge(
  client: Client,
  name: string,
  { loss }: { readonly loss?: number },
): Promise<void> {
  const query = loss === undefined ? {} : { loss: String(loss) };
  const { Losses } = await callApi(client, 'POST /shoal/volumes/{name}/acknowledge', { name, query });
  if (Losses.length === 0) console.log(`Volume ${name} has nothing to acknowledge.`);
  for (const each of Losses) {
    console.log(`Acknowledged: volume ${name} may lack ${lostWritesText(each)}.`);
    if (each.Path)
      console.log(`The old data stays until you run: shoal volume rm --node ${each.Node} ${name}`);
  }
}
