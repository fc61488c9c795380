import type { BuilderQuery, BuilderView } from '#proto/api/builds.ts';
import { callApi, requestOf } from '#proto/api/client.ts';
import { messageOf } from '#proto/base/errors.ts';
import { type Dial, EngineClient } from '../../engine-client.ts';
import { addressForPrograms, type OnDialFailure, socketFor } from '../../ssh/daemon-line.ts';
import type { StackClient } from '../stack-client.ts';

/** The node that builds the images of a stack, or receives them. */
export interface Builder {
  readonly view: BuilderView;
  readonly client: EngineClient;
  /** Returns its address for buildx. */
  address(onFailure: OnDialFailure): Promise<string>;
}

/** The manager that the client talks to. */
export interface Connected {
  readonly stack: Pick<StackClient, 'ask'>;
  readonly client: EngineClient;
  readonly address: string;
}

/** Longer than a manager waits for another one to accept a connection. */
const PROBE_MS_MAX = 10_000;

/** Asks for the builder, and again if that one does not answer: the managers notice its loss only later. */
export async function findBuilder(connected: Connected, query: BuilderQuery): Promise<Builder> {
  const view = await connected.stack.ask('GET /shoal/stacks/{name}/builder', { query });
  if (view.IsLocal)
    return {
      view,
      client: connected.client,
      address: (onFailure) => addressForPrograms(connected.address, onFailure),
    };
  const dial: Dial = () =>
    connected.client.hijack(...requestOf('POST /shoal/builders/{id}/connect', { id: view.NodeID }));
  const client = new EngineClient(dial);
  try {
    await probe(client);
    return { view, client, address: (onFailure) => socketFor(dial, onFailure) };
  } catch (error) {
    const next = await findBuilder(connected, { ...query, without: [...(query.without ?? []), view.NodeID] });
    const warning = `node ${view.Hostname} is left out: ${messageOf(error)}`;
    return { ...next, view: { ...next.view, Warnings: [warning, ...next.view.Warnings] } };
  }
}

/** Rejects if the node does not answer. */
export async function probe(client: EngineClient): Promise<void> {
  await callApi(client, 'GET /version', { signal: AbortSignal.timeout(PROBE_MS_MAX) });
}
