import { readFileSync, statSync } from 'node:fs';
import { runCommand } from '#deploy/local/lan.ts';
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

/** Returns the id that the container's first process has on this machine. */
export async function pidOf({ id, machine }: Container): Promise<number> {
  const { State } = await machine.client.call<{ State: { Pid: number } }>('GET', `/containers/${id}/json`);
  if (State.Pid === 0) throw new Error(`container ${id} does not run`);
  return State.Pid;
}

/**
 * Runs image/program with the files, network, host name, user and variables of the container's first process, and returns its
 * output. By `docker exec`, these calls would need half of a project's processor time.
 */
export async function runProgram(container: Container, args: readonly string[]): Promise<string> {
  const pid = await pidOf(container);
  const { uid, gid } = statSync(`/proc/${pid}`);
  const variables = readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0').slice(0, -1);
  const user = [`--setuid=${uid}`, `--setgid=${gid}`];
  const enter = [`--target=${pid}`, '--mount', '--net', '--uts', '--root', ...user];
  return runCommand(['nsenter', ...enter, '/bin/env', '-i', ...variables, '/bin/program', ...args]);
}
