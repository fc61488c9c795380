import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { dialStdio } from './dial-stdio.ts';
import { NO_SHOAL, openRelay, type Relay, relayCommand } from './relay.ts';
import { sshArguments, sshFailure, startSsh } from './ssh.ts';
import { parseSshTarget } from './target.ts';

/* The one SSH connection of this process to each `ssh://` address of a Shoal daemon. */

const relays = new Map<string, Promise<Relay>>();

export async function connectBySsh(address: string): Promise<Duplex> {
  const relay = relays.getOrInsertComputed(address, () => relayTo(address));
  return await (await relay).connect();
}

async function relayTo(address: string): Promise<Relay> {
  const target = parseSshTarget(address);
  const ssh = startSsh(sshArguments(target, relayCommand(target.socket)));
  const opened = await openRelay(ssh, target.host);
  // The server may be back later, as after a reboot.
  if ('connect' in opened) void ssh.ended.then(() => relays.delete(address));
  if ('connect' in opened) return opened;
  // A daemon in a container is reached through the server's docker client.
  if (opened.code === NO_SHOAL) return { connect: () => Promise.resolve(dialStdio(target)) };
  relays.delete(address);
  throw sshFailure(target, opened);
}

/** Gets the cause of a failed connection, of which the other program sees only the end. */
export type OnDialFailure = (error: unknown) => void;

/** Returns an address for other programs, such as buildx: for `ssh://`, a socket of this process that shares its connection. */
export async function addressForPrograms(address: string, onFailure: OnDialFailure): Promise<string> {
  return address.startsWith('ssh://') ? await socketFor(() => connectBySsh(address), onFailure) : address;
}

/** Returns the address of a private socket that joins each connection to one of `dial`, for as long as this process runs. */
export async function socketFor(dial: () => Promise<Duplex>, onFailure: OnDialFailure): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-'));
  process.on('exit', () => rmSync(folder, { recursive: true, force: true }));
  const server = process.getBuiltinModule('node:net').createServer({ allowHalfOpen: true }, (socket) => {
    socket.on('error', () => undefined);
    dial().then(
      (stream) => {
        socket.on('close', () => stream.destroy());
        stream.on('error', () => socket.destroy());
        socket.pipe(stream).pipe(socket);
      },
      (error: unknown) => {
        onFailure(error);
        socket.destroy();
      },
    );
  });
  const path = join(folder, 'socket');
  await once(server.listen(path).unref(), 'listening');
  return `unix://${path}`;
}
