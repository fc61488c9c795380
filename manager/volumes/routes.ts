import type { IncomingMessage } from 'node:http';
import type { MergeReply, SentFiles } from '#proto/api/node.ts';
import { implement } from '#proto/api/routes.ts';
import type { MergedView, StartedView, VolumeView } from '#proto/api/volumes.ts';
import { invalid, refused } from '#proto/base/errors.ts';
import { isJsonObject, maybeParseJson } from '#proto/base/json.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import type { Route } from '#proto/http/router.ts';
import { type ApiRequest, boolQuery, json } from '#proto/http/types.ts';
import type { Node } from '#proto/types/objects.ts';
import { BYTE_RATE } from '#proto/types/settings/value-types.ts';
import type { Handlers } from '../api/handlers.ts';
import type { ClusterApiModules, ManagerApiModules } from '../api/manager.ts';
import type { NodeCallModules, NodeRequest } from '../api/node-call.ts';
import { callNode, nameOf, wholeBody } from '../api/node-call.ts';
import { acceptedBy } from '../control/acceptance.ts';
import { nodeNameOf } from '../orchestrator/slots.ts';
import { mergeOf } from '../orchestrator/volumes/merge.ts';
import { type ForceRequest, findVolume, type Started } from '../orchestrator/volumes/operations/requests.ts';
import { type StoreView, wholeOf } from '../store/view.ts';
import type { Volumes } from './control.ts';
import { requireNoPlainWriters, surveyedWriters } from './plain-writers.ts';
import { volumeViews } from './view.ts';

export type VolumeManager = ManagerApiModules & { readonly control: { readonly volumes: Volumes } };

/** Returns the routes for the volumes of the whole cluster. */
export function volumeRoutes(
  handlers: Handlers<VolumeManager>,
  { clock }: Pick<ClusterApiModules<VolumeManager>, 'clock'>,
): Route[] {
  const { reads } = handlers;
  return [
    implement(
      'GET /shoal/volumes',
      reads(async (view) => json(await volumeViews(view, [...view.volumes.all()], clock.wallMs()))),
    ),
    implement(
      'GET /shoal/volumes/{name}',
      reads(async (view, { ref }) => {
        const [only] = await volumeViews(view, [findVolume(view, ref)], clock.wallMs());
        return json(only as VolumeView);
      }),
    ),
    implement(
      'POST /shoal/volumes/{name}/merge',
      reads(async (view, request, { dialer }) => json(await mergeFolders(view, request, { dialer, clock }))),
    ),
    implement(
      'GET /shoal/volumes/{name}/sent-files',
      reads(async (view, request, { dialer }) => json(await sentFilesOf(view, request, { dialer, clock }))),
    ),
    ...operationRoutes(handlers, clock),
  ];
}

type Begin = (volumes: Volumes, request: ApiRequest) => Promise<Started>;

function operationRoutes({ writes }: Handlers<VolumeManager>, clock: NodeCallModules['clock']): Route[] {
  const begins = (begin: Begin) =>
    writes(async ({ control, store }, request) => {
      const started = await begin(control.volumes, request);
      return json(startedView(store.view(), started, request.ref));
    });
  return [
    implement('POST /shoal/volumes/{name}/move', begins(move)),
    implement(
      'POST /shoal/volumes/{name}/backup',
      begins((volumes, request) => volumes.backUp(request.ref, forceQuery(request))),
    ),
    implement(
      'POST /shoal/volumes/{name}/failover',
      begins((volumes, request) =>
        volumes.failOver(request.ref, { ...forceQuery(request), accepted: acceptedBy(request.query) }),
      ),
    ),
    implement(
      'POST /shoal/volumes/{name}/keep',
      writes(async ({ control }, { ref, query }) =>
        json({ Volumes: await control.volumes.keep(ref, { accepted: acceptedBy(query) }) }),
      ),
    ),
    implement(
      'POST /shoal/volumes/{name}/reset',
      writes(async ({ control, store, dialer }, request) => {
        const { ref, signal } = request;
        await requireNoPlainWriters(store.view(), [ref], surveyedWriters(signal, { dialer, clock }));
        const started = await control.volumes.reset(ref, nodeQuery(request));
        return json(startedView(store.view(), started, ref));
      }),
    ),
    implement(
      'POST /shoal/volumes/{name}/cancel',
      begins((volumes, { ref }) => volumes.cancel(ref)),
    ),
    implement(
      'POST /shoal/volumes/{name}/acknowledge',
      writes(async ({ control }, request) =>
        json({ Losses: await control.volumes.acknowledge(request.ref, lossQuery(request)) }),
      ),
    ),
    implement('DELETE /shoal/volumes/{name}', begins(remove)),
  ];
}

function move(volumes: Volumes, request: ApiRequest): Promise<Started> {
  const rate = textQuery(request, 'rate');
  const bytesPerSecondMax = rate === undefined ? undefined : BYTE_RATE.parse(rate);
  if (rate !== undefined && bytesPerSecondMax === undefined)
    throw invalid(`invalid rate ${JSON.stringify(rate)}: expected ${BYTE_RATE.expected}`);
  return volumes.move(request.ref, { ...nodeQuery(request), ...forceQuery(request), bytesPerSecondMax });
}

function remove(volumes: Volumes, request: ApiRequest): Promise<Started> {
  return volumes.remove(request.ref, { ...nodeQuery(request), ...forceQuery(request) });
}

function lossQuery(request: ApiRequest): number | undefined {
  const text = textQuery(request, 'loss');
  if (text === undefined) return undefined;
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw invalid(`invalid loss ${JSON.stringify(text)}: expected the ID of one of the volume's Losses`);
}

function forceQuery({ query }: ApiRequest): ForceRequest {
  return { force: boolQuery(query, 'force') };
}

function nodeQuery(request: ApiRequest): { readonly node: string | undefined } {
  return { node: textQuery(request, 'node') };
}

/** An empty value is refused: an unset variable in a script must not turn `?as=` into a restore over the live data. */
export function textQuery({ query }: ApiRequest, name: string): string | undefined {
  const text = query.get(name) ?? undefined;
  if (text === '') throw invalid(`${name} is empty: give it a value, or leave it out`);
  return text;
}

export function startedView(
  view: StoreView,
  { operationId, nodeId, changes }: Started,
  name: string,
): StartedView {
  const rows = changes.map(({ volume }) => volume);
  // The named volume takes no part in a restore under another name, or in a move of others to its node.
  const own = rows.find(({ id }) => id === name) ?? rows[0];
  const isDone = own?.operation === undefined && own?.outcomes.at(-1)?.kind === 'remove';
  return {
    Volume: own?.id ?? name,
    ...(!isDone && { OperationID: operationId, Node: nodeNameOf(view.nodes, nodeId) }),
    Together: rows.filter((row) => row !== own).map(({ id }) => id),
  };
}

/**
 * Adds the files of a volume's other folders to one, and sets those aside. No file is replaced or deleted, so the request can
 * be repeated after any failure, and needs no record in the store.
 */
async function mergeFolders(
  view: StoreView,
  request: ApiRequest,
  modules: NodeCallModules,
): Promise<MergedView> {
  const { ref, caller, signal } = request;
  const { target, sources } = mergeOf(view, ref);
  const call = async (
    node: Node,
    method: string,
    path: string,
    body?: IncomingMessage,
  ): Promise<IncomingMessage> => {
    const asked = { caller, signal, method, target: `/shoal/folders/${ref}${path}`, ...(body && { body }) };
    return await callOrThrow(node, asked, modules);
  };
  const Merged: MergedView['Merged'][number][] = [];
  for (const source of sources) {
    const archive = await call(source, 'GET', '');
    const merged = await call(target, 'PUT', '', archive).finally(() => archive.destroy());
    const { Conflicts, Examples } = JSON.parse((await wholeBody(target, merged)).toString()) as MergeReply;
    await wholeBody(source, await call(source, 'POST', '/set-aside'));
    Merged.push({ Node: nameOf(source), Conflicts, Examples });
  }
  return { Node: nameOf(target), Merged };
}

/** The caller's view has only the volumes of its projects, so the node is asked with the manager's rights. */
async function sentFilesOf(
  view: StoreView,
  { ref, signal }: ApiRequest,
  modules: NodeCallModules,
): Promise<SentFiles> {
  const { id, data, copies } = findVolume(view, ref);
  const nodeId = data?.nodeId ?? copies.find(({ folder }) => folder)?.nodeId;
  const node = nodeId && wholeOf(view).nodes.get(nodeId);
  if (!node) return { Tracked: [], Untracked: [], Left: [] };
  const asked = {
    caller: ADMINISTRATOR,
    signal,
    method: 'GET',
    target: `/shoal/folders/${encodeURIComponent(id)}/sent-files`,
  };
  return JSON.parse((await wholeBody(node, await callOrThrow(node, asked, modules))).toString());
}

async function callOrThrow(
  node: Node,
  request: NodeRequest,
  modules: NodeCallModules,
): Promise<IncomingMessage> {
  const { head } = await callNode(node, request, modules);
  if ((head.statusCode ?? 500) < 300) return head;
  const reply = maybeParseJson((await wholeBody(node, head)).toString());
  const reason = isJsonObject(reply) ? reply['message'] : head.statusMessage;
  throw refused(`node ${nameOf(node)}: ${reason}`);
}
