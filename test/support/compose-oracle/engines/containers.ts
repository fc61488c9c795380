import { buffer } from 'node:stream/consumers';
import type { Machine } from './engine.ts';

export interface Container {
  readonly id: string;
  readonly machine: Machine;
  readonly service: string;
  /** It runs, and is healthy if it has a check. */
  readonly isUp: boolean;
}

interface ContainerJson {
  readonly Id: string;
  readonly State: string;
  readonly Status: string;
  readonly Labels: Readonly<Record<string, string>>;
}

/** Returns the containers of a project that have not ended. */
export async function containersOf(machines: readonly Machine[], project: string): Promise<Container[]> {
  const query = { filters: JSON.stringify({ label: [`test.project=${project}`] }) };
  const on = async (machine: Machine): Promise<Container[]> => {
    const list = await machine.client.call<ContainerJson[]>('GET', '/containers/json', { query });
    return list.map(({ Id, State, Status, Labels }) => ({
      id: Id,
      machine,
      service: Labels['test.service'] ?? '',
      isUp: State === 'running' && !/starting|unhealthy/.test(Status),
    }));
  };
  return (await Promise.all(machines.map(on))).flat();
}

/** Runs a command in a container, and returns its output. */
export async function execute({ id, machine }: Container, command: readonly string[]): Promise<string> {
  const body = { Cmd: command, AttachStdout: true, AttachStderr: true };
  const { Id } = await machine.client.call<{ Id: string }>('POST', `/containers/${id}/exec`, { body });
  return withoutFrames(await buffer(await machine.client.open('POST', `/exec/${Id}/start`, { body: {} })));
}

/** Each frame of Docker's stream has a header of 8 bytes, which ends with the length. */
function withoutFrames(stream: Buffer): string {
  if (stream.length === 0) return '';
  const end = 8 + stream.readUInt32BE(4);
  return stream.toString('utf8', 8, end) + withoutFrames(stream.subarray(end));
}
