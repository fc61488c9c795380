import { createServer, type Server, type Socket } from 'node:net';

/* A task that reads the head of a request for /BEHAVIOUR/ID, counts that as an execution, and then misbehaves. */

const OK = 'HTTP/1.1 200 OK\r\ncontent-type: text/plain\r\n';
export const WHOLE_BODY = 'the whole answer';
const WHOLE = `${OK}content-length: ${WHOLE_BODY.length}\r\n\r\n${WHOLE_BODY}`;
const HINTS = 'HTTP/1.1 103 Early Hints\r\nlink: </a.css>; rel=preload\r\n\r\n';
const FIRST_CHUNK = `${OK}transfer-encoding: chunked\r\n\r\n3\r\nthe\r\n`;
const HALF = WHOLE.slice(0, -8);

type Behaviour = (socket: Socket) => void;

/** A reset may discard what was sent just before it, which is one of the cases that proxies meet. */
const resetAfter =
  (text: string): Behaviour =>
  (socket) =>
    socket.write(text, () => socket.resetAndDestroy());

export const BEHAVIOURS = {
  answers: (socket) => socket.write(WHOLE),
  'closes-before-head': (socket) => socket.end(),
  'resets-before-head': (socket) => socket.resetAndDestroy(),
  'closes-after-hints': (socket) => socket.end(HINTS),
  'closes-in-head': (socket) => socket.end(OK),
  'resets-in-head': resetAfter(OK),
  'closes-in-body': (socket) => socket.end(HALF),
  'resets-in-body': resetAfter(HALF),
  'closes-in-chunks': (socket) => socket.end(FIRST_CHUNK),
  'resets-in-unsized-body': resetAfter(`${OK}\r\nthe`),
  hangs: () => undefined,
  'hangs-in-body': (socket) => socket.write(HALF),
  'hangs-in-chunks': (socket) => socket.write(FIRST_CHUNK),
  'hangs-in-unsized-body': (socket) => socket.write(`${OK}\r\nthe`),
  'answers-in-chunks': (socket) => socket.write(`${FIRST_CHUNK}d\r\n whole answer\r\n0\r\n\r\n`),
  'answers-early': (socket) => socket.end(WHOLE.replace(OK, `${OK}connection: close\r\n`)),
  'sends-long-head': (socket) => socket.end(`${OK}long: ${'x'.repeat(300_000)}\r\n\r\n`),
  'sends-no-http': (socket) => socket.write('-ERR unknown command\r\n'),
  'sends-hints': (socket) => socket.write(HINTS, () => socket.write(WHOLE)),
  'sends-past-length': (socket) => socket.end(`${WHOLE} and more`),
} satisfies Record<string, Behaviour>;

export type BehaviourName = keyof typeof BEHAVIOURS;

export class Executions {
  readonly #open = new Map<string, Socket[]>();

  /** Returns a task. All tasks of one object count together. */
  task(): Server {
    return createServer((socket) =>
      socket.on('data', (bytes) => {
        // On a kept connection, a request may follow the rest of an earlier body.
        const [, name = '', id = ''] = /[A-Z]+ \/([a-z-]+)\/(\S*) HTTP/.exec(bytes.toString('latin1')) ?? [];
        if (bytes.includes('GET /favicon')) socket.write(WHOLE);
        if (!(name in BEHAVIOURS)) return;
        this.#open.set(id, [...(this.#open.get(id) ?? []), socket]);
        BEHAVIOURS[name as BehaviourName](socket);
      }),
    );
  }

  countOf(id: string): number {
    return this.#open.get(id)?.length ?? 0;
  }

  /** Whether a request has reached a task, and all its connections have ended there. */
  hasEnded(id: string): boolean {
    return this.#open.get(id)?.every(({ readableEnded, destroyed }) => readableEnded || destroyed) ?? false;
  }
}
