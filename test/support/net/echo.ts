import { connect, createServer, type Server, type Socket } from 'node:net';

/* Calls of a probe (probe.ts) for servers and clients that use plain TCP. */

let server: Server | undefined;

/** Sends back everything that a connection receives, then `name` when the client has ended its half. */
export async function serveEcho(name: string, port: number): Promise<void> {
  const answer = (socket: Socket): void => {
    socket.on('error', () => socket.destroy());
    socket.pipe(socket, { end: false });
    socket.on('end', () => socket.end(name));
  };
  const listening = createServer({ allowHalfOpen: true }, answer);
  server = listening;
  await new Promise<void>((resolve) => listening.listen(port, resolve));
}

/** Refuses new connections. */
export function stopEcho(): void {
  server?.close();
}

/** Sends `text` and ends the own half. Returns the whole answer, with one character for each byte, or the error's code. */
export function exchange(host: string, port: number, text: string): Promise<string> {
  return new Promise((resolve) => {
    const chunks: Buffer[] = [];
    const socket = connect({ host, port, allowHalfOpen: true }, () => socket.end(text));
    socket.on('data', (chunk: Buffer) => chunks.push(chunk));
    socket.on('end', () => resolve(Buffer.concat(chunks).toString('latin1')));
    socket.on('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
  });
}

let kept: Socket | undefined;

/** Opens a connection for `say`, and closes the one before. */
export async function open(host: string, port: number): Promise<void> {
  hangUp();
  const socket = connect({ host, port });
  kept = socket;
  socket.on('error', () => socket.destroy());
  await new Promise<void>((resolve) => socket.once('connect', () => resolve()));
}

/** Sends a text through the open connection, and resolves when its end came back. Returns `closed` if that fails. */
export function say(text: string): Promise<string> {
  const socket = kept;
  if (socket === undefined || socket.destroyed) return Promise.resolve('closed');
  return new Promise((resolve) => {
    let answer = '';
    const receive = (chunk: Buffer): void => {
      answer += chunk.toString('latin1');
      if (!answer.endsWith(text)) return;
      socket.off('data', receive);
      resolve(answer);
    };
    socket.on('data', receive);
    socket.once('close', () => resolve('closed'));
    socket.write(text);
  });
}

export function hangUp(): void {
  kept?.destroy();
}

/** Accepts connections, and neither answers nor closes them. */
export async function serveSilence(port: number): Promise<void> {
  const silent = createServer({ allowHalfOpen: true }, (socket) =>
    socket.on('error', () => undefined).resume(),
  );
  await new Promise<void>((resolve) => silent.listen(port, resolve));
}

/** Sends a request and closes the sending half. The connection stays open for the answer. */
export function halfClose(host: string, port: number): Promise<void> {
  return new Promise((resolve, reject) => void connect(port, host).on('error', reject).end('?', resolve));
}

const held = new Map<string, string>();

/** Opens a connection that sends nothing, apart from its FIN if it `closesHalf`. */
export function hold(name: string, host: string, port: number, closesHalf = false): void {
  held.set(name, 'connecting');
  const socket = connect(port, host, () => held.set(name, 'open')).resume();
  socket.on('error', ({ code = '' }: NodeJS.ErrnoException) => held.set(name, code));
  if (closesHalf) socket.end();
}

/** Returns `connecting`, `open` or the error's code. */
export function stateOfHeld(name: string): string | undefined {
  return held.get(name);
}
