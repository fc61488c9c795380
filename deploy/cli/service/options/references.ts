import { InvalidArgumentError } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type { Json } from '#proto/api/docker.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { parseFields, parseFileMode } from '../../option-values.ts';
import { CONTAINER, collection, type Edit, type EditContext, itemsOf } from './edits.ts';
import type { CommandName } from './flags.ts';

/* The options for secrets and configs. */

type Kind = 'Secret' | 'Config';

/** A secret or config by name, and where the container gets it. */
interface Request {
  readonly source: string;
  readonly target: Json;
}

const FILE_MODE = 0o444;

export function references(kind: Kind): Edit {
  const name = kind.toLowerCase();
  const variable = kind === 'Secret' ? ', or source=NAME,env=VARIABLE' : '';
  return collection(
    `${CONTAINER}.${kind}s`,
    {
      name,
      what: `a ${name}: NAME, or source=NAME with target, uid, gid and mode${variable}`,
      add: [name, parseRequest],
      remove: ['name', String],
    },
    async (before, { added, removed }, { client }) => [
      ...itemsOf<Json>(before).filter((reference) => !removed.includes(String(reference[`${kind}Name`]))),
      ...(await Promise.all(added.map((request) => referenceOf(kind, request, client)))),
    ],
  );
}

/** For example `source=key,target=/etc/key,uid=33,mode=0400`, `source=key,env=KEY`, or just the name. */
function parseRequest(text: string, command: CommandName): Request {
  const fields = text.includes('=') ? parseFields(text) : [['source', text] as const];
  const {
    src,
    source = src,
    env,
    ...file
  } = Object.fromEntries(fields.map(([key, value]) => [key.toLowerCase(), value]));
  const { target, uid, gid, mode, ...others } = file;
  if (!source || Object.keys(env === undefined ? others : file).length > 0)
    throw new InvalidArgumentError(
      'NAME, or source=NAME with target, uid, gid and mode or with env is expected.',
    );
  if (env !== undefined) return { source, target: { Environment: { Name: env } } };
  const Mode = mode === undefined ? FILE_MODE : parseMode(mode, command);
  return { source, target: { File: { Name: target || source, UID: uid || '0', GID: gid || '0', Mode } } };
}

/** Without a leading 0, a mode is decimal for docker's client, but octal for `shoal service create`. */
function parseMode(text: string, command: CommandName): number {
  return command === 'update' && /^[1-9]\d*$/.test(text)
    ? Number(text)
    : parseFileMode(text.replace(/^0o/, ''));
}

/** Services refer to secrets and configs by id and name. */
async function referenceOf(
  kind: Kind,
  { source, target }: Request,
  client: EditContext['client'],
): Promise<Json> {
  const query = { filters: { name: [source] } };
  const objects = await callApi(client, kind === 'Secret' ? 'GET /secrets' : 'GET /configs', { query });
  const found = objects.find(({ Spec }) => Spec.Name === source);
  if (found === undefined) throw new ShoalError('NOT_FOUND', `${kind.toLowerCase()} not found: ${source}`);
  return { [`${kind}ID`]: found.ID, [`${kind}Name`]: source, ...target };
}
