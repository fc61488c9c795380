import type { Client } from '#deploy/cli/volume/requests.ts';
import type { OutcomeView, VolumeView } from '#proto/api/volumes.ts';

export const AT = '2026-01-01T00:00:00.000Z';

/** Returns the volume `data` of the service `db`, ready on w1. */
export function volumeView(changes: Partial<VolumeView> = {}): VolumeView {
  return {
    Name: 'data',
    State: 'ready',
    Followed: true,
    Node: 'w1',
    NodeID: 'id-w1',
    Generation: 1,
    Users: [{ Service: 'db', ServiceID: 'db', Bound: true }],
    Labels: {},
    Settings: {},
    Outcomes: [],
    Copies: [],
    Losses: [],
    CreatedAt: AT,
    ...changes,
  };
}

export function outcome(Kind: OutcomeView['Kind'], error?: string): OutcomeView {
  return {
    ID: 7,
    Kind,
    Node: 'w2',
    StartedAt: AT,
    EndedAt: AT,
    Failures: error ? 1 : 0,
    ...(error && { Error: error }),
  };
}

/** Returns a client that gives these replies in turn, and then the last one. It throws those that are errors. */
export function replying(...replies: readonly unknown[]): Client {
  let asked = 0;
  return {
    call<T>(): Promise<T> {
      const reply = replies[Math.min(asked++, replies.length - 1)];
      return reply instanceof Error ? Promise.reject(reply) : Promise.resolve(reply as T);
    },
  };
}
