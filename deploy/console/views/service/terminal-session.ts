import { FitAddon } from '@xterm/addon-fit';
import { Unicode11Addon } from '@xterm/addon-unicode11';
import { Terminal } from '@xterm/xterm';
import { prepared } from '#proto/api/client.ts';
import { asApiError, request } from '../../client/api.ts';
import { socketUrl } from '../../client/session.ts';

interface TerminalOpts {
  readonly element: HTMLElement;
  readonly taskId: string;
  readonly words: readonly string[];
  readonly hasScreenReader: boolean;
  readonly onOpen: () => void;
}

/** A browser cannot slow a WebSocket down, so output beyond this backlog is dropped. */
const BACKLOG_BYTES_MAX = 4 * 2 ** 20;
/** Below the limit of the node for one message. */
const MESSAGE_BYTES_MAX = 64 * 2 ** 10;

/** Runs a command in a task, and returns its exit status. The signal hangs up, and removes the terminal. */
export async function runInTerminal(
  { element, taskId, words, hasScreenReader, onOpen }: TerminalOpts,
  signal: AbortSignal,
): Promise<number> {
  signal.throwIfAborted();
  const terminal = openTerminal(element, hasScreenReader, signal);
  const body = {
    ...{ Cmd: words, Env: ['TERM=xterm-256color'], Tty: true, ConsoleSize: [terminal.rows, terminal.cols] },
    ...{ AttachStdin: true, AttachStdout: true, AttachStderr: true },
  };
  const { Id } = await request('POST /containers/{id}/exec', { id: taskId, body, signal });
  const socket = new WebSocket(socketUrl(prepared('GET /shoal/exec/{id}/ws', { id: Id }).path));
  signal.addEventListener('abort', () => socket.close());
  showOutput(socket, terminal);
  socket.addEventListener('open', () => {
    sendInput(terminal, socket);
    sendSizes(terminal, Id);
    terminal.focus();
    onOpen();
  });
  await new Promise((resolve) => socket.addEventListener('close', resolve));
  signal.throwIfAborted();
  terminal.options.disableStdin = true;
  return await exitCodeOf(Id, signal);
}

async function exitCodeOf(id: string, signal: AbortSignal): Promise<number> {
  const lost = (cause: string): Error =>
    new Error(`The connection was lost (${cause}). Close this terminal, and open another.`);
  const { ExitCode } = await request('GET /exec/{id}/json', { id, signal }).catch((error: unknown) => {
    throw lost(asApiError(error).message);
  });
  if (ExitCode === null) throw lost('the command had not ended');
  return ExitCode;
}

function openTerminal(element: HTMLElement, screenReaderMode: boolean, signal: AbortSignal): Terminal {
  const { fontFamily, backgroundColor: background, color: foreground } = getComputedStyle(element);
  const terminal = new Terminal({
    allowProposedApi: true,
    fontFamily,
    fontSize: 13,
    minimumContrastRatio: 4.5,
    screenReaderMode,
    theme: { background, foreground },
  });
  const fit = new FitAddon();
  terminal.loadAddon(fit);
  // By its own table, of Unicode 6, an emoji gets one cell and covers the next character.
  terminal.loadAddon(new Unicode11Addon());
  terminal.unicode.activeVersion = '11';
  // A key that the terminal declines does what it does elsewhere: this one moves the focus.
  terminal.attachCustomKeyEventHandler(({ key, shiftKey }) => !(key === 'Tab' && shiftKey));
  terminal.open(element);
  fit.fit();
  const resizes = new ResizeObserver(() => fit.fit());
  resizes.observe(element);
  signal.addEventListener('abort', () => {
    resizes.disconnect();
    terminal.dispose();
  });
  return terminal;
}

function showOutput(socket: WebSocket, terminal: Terminal): void {
  let backlog = 0;
  let isDropping = false;
  socket.binaryType = 'arraybuffer';
  socket.addEventListener('message', ({ data }: MessageEvent<ArrayBuffer>) => {
    const wasDropping = isDropping;
    isDropping = backlog > BACKLOG_BYTES_MAX;
    if (isDropping)
      return void (wasDropping || terminal.write('\r\n[Some output was too fast to be shown.]\r\n'));
    backlog += data.byteLength;
    terminal.write(new Uint8Array(data), () => (backlog -= data.byteLength));
  });
}

function sendInput(terminal: Terminal, socket: WebSocket): void {
  const send = (bytes: Uint8Array<ArrayBuffer>): void => {
    for (let at = 0; at < bytes.length; at += MESSAGE_BYTES_MAX)
      socket.send(bytes.subarray(at, at + MESSAGE_BYTES_MAX));
  };
  terminal.onData((text) => send(new TextEncoder().encode(text)));
  terminal.onBinary((text) => send(Uint8Array.from(text, (char) => char.charCodeAt(0))));
}

/** Sends one size after the other, so that the last one stays. A command that has ended refuses it. */
function sendSizes(terminal: Terminal, id: string): void {
  let sent: Promise<unknown> = Promise.resolve();
  const send = (): Promise<unknown> =>
    request('POST /exec/{id}/resize', { id, query: { h: terminal.rows, w: terminal.cols } });
  terminal.onResize(() => {
    sent = sent.then(send).catch(() => undefined);
  });
}
