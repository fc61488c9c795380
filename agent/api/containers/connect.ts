import { invalid, ShoalError } from '#proto/base/errors.ts';
import { skipBody } from '#proto/http/body.ts';
import { splice } from '#proto/http/splice.ts';
import type { ApiRequest, Reply } from '#proto/http/types.ts';
import { notRunning } from '../../core/containers/container.ts';
import { connectToOwnPort } from '../../core/linux/net/own-port.ts';
import type { Engine } from '../../core/open-engine.ts';

const PORT_MAX = 65_535;

/** Handles POST /shoal/containers/{id}/connect: the connection then carries that to a TCP port of the container. */
export async function connect({ containers }: Engine, request: ApiRequest): Promise<Reply> {
  const { id, name, spec, run, hasProcess } = containers.find(request.ref);
  const port = portOf(request.query.get('port') ?? '');
  const mode = spec.hostConfig.NetworkMode ?? '';
  if (/^(host$|container:)/.test(mode))
    throw invalid(`container ${name} has no ports of its own: it uses the network ${mode}. Connect to that`);
  if (!hasProcess || run.init === undefined) throw notRunning(id);
  await skipBody(request);
  const server = await connectToOwnPort(run.init, port);
  if (server === undefined)
    throw new ShoalError('CONFLICT', `nothing in container ${name} accepts connections on TCP port ${port}`);
  try {
    splice(request.hijack('application/octet-stream'), server);
  } catch (error) {
    server.destroy();
    throw error;
  }
  return { kind: 'hijacked' };
}

function portOf(text: string): number {
  if (/^[1-9]\d*$/.test(text) && Number(text) <= PORT_MAX) return Number(text);
  throw invalid(`invalid port ${JSON.stringify(text)}: expected a number from 1 to ${PORT_MAX}`);
}
